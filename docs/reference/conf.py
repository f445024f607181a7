"""Sphinx settings for the Python reference."""
import builtins
import re
from typing import Any

from sphinx.addnodes import pending_xref

project = "wkim"
extensions = ["sphinx.ext.autodoc"]
default_role = "code"
autodoc_default_options = {"members": True, "undoc-members": True, "inherited-members": "int,tuple,BaseException"}
autodoc_mock_imports = ["websockets"]
html_show_copyright = False


def convert(_app: Any, _what: str, _name: str, _object: Any, _options: Any, lines: list[str]) -> None:
    """The docstrings are plain text, in which an indented paragraph is code and WK_ is no link."""
    text = re.sub(r"^(\S.*\n\n)(?=    )", r"\1::\n\n", "\n".join(lines), flags=re.M)
    lines[:] = re.sub(r"(?<=[A-Z])_(?=\s)", r"\\_", text).split("\n")


def unlink_builtins(_app: Any, page: Any) -> None:
    """Sphinx would link the types list and bytes to attributes that have these names."""
    for link in list(page.findall(pending_xref)):
        if link["refdomain"] == "py" and hasattr(builtins, link["reftarget"]):
            link.replace_self(link.children)


def setup(app: Any) -> None:
    app.connect("autodoc-process-docstring", convert)
    app.connect("doctree-read", unlink_builtins)
