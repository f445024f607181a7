"""Makes compatibility.md from compatibility.toml.

usage: compatibility.py            fails if the page is stale
       compatibility.py --write    writes the page
"""
import sys
import tomllib

from generated import FOLDER, page, write_or_check


def main() -> bool:
    source = tomllib.loads((FOLDER / "compatibility.toml").read_text(encoding="utf-8"))
    parts = [source["introduction"]]
    for title, feature in source["feature"].items():
        facts = (f"- **{when}:** {' '.join(text.split())}" for when, text in feature["facts"].items())
        parts += [f"## {title}", feature["text"], "\n".join(facts)]
    return write_or_check({"compatibility.md": page("compatibility.toml", parts)})


if __name__ == "__main__":
    sys.exit(main())
