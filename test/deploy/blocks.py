"""The manual's blocks for containers, and what happens in a terminal when one of their commands fails."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from hosts import ROOT

MANUAL = [ROOT / f"docs/operations/{name}.md" for name in ("docker", "compose")]
BLOCK = re.compile(r"(?ms)^```sh\n(.*?)^```")
COMMAND = re.compile(r"(?m)(?:^ *|\$\(|&& (?:\{ )?|^\{ |; do )(?:[A-Z0-9_]+=\w+ )?(docker|kubectl|helm|openssl|cat|cd|grep|ls|sed|[\w./]+\.sh)(?=\s)")


def blocks(heading: str) -> list[str]:
    (section,) = re.findall(rf"(?ms)^##+ {heading}\n(.*?)^#+ ", "".join(page.read_text() for page in MANUAL) + "# The end")
    return BLOCK.findall(section)


def with_each_failure(block: str) -> Iterator[str]:
    """Yields the block once for each command, with `fail` before that command."""
    for command in COMMAND.finditer(block):
        yield f"{block[:command.start(1)]}fail {block[command.start(1):]}"


def paste_command(block: str, folder: Path) -> list[str]:
    """Pastes the block into an interactive shell, which goes on after a failure. `fail` makes the file `folder`/failed."""
    mark = shlex.quote(str(folder / "failed"))
    (folder / "failed").unlink(missing_ok=True)
    (folder / "pasted").write_text(f"""unset HISTFILE
fail() {{ : >{mark}; return 1; }}
{block}exit 0
""")
    return ["sh", "-c", 'exec setsid --wait bash --norc --noediting -i <"$0" 2>&1', str(folder / "pasted")]
