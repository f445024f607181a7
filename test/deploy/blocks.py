"""The manual's blocks for containers, and what happens in a terminal when one of their commands fails."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from hosts import ROOT

MANUAL = ROOT / "docs/operations/deployment.md"
BLOCK = re.compile(r"(?ms)^```sh\n(.*?)^```")
COMMAND = re.compile(r"(?m)(?:^ *(?:[A-Z0-9_]+=\w+ )?|\$\(|&& |until |; do )(docker|kubectl|helm|openssl|cat|cd|grep|ls)(?= )")


def blocks(heading: str) -> list[str]:
    return BLOCK.findall(re.findall(rf"(?ms)^##+ {heading}\n(.*?)^##", MANUAL.read_text())[0])


def with_each_failure(block: str) -> Iterator[str]:
    """Yields the block once for each command, with `fail` before that command."""
    for command in COMMAND.finditer(block):
        yield f"{block[:command.start(1)]}fail {block[command.start(1):]}"


def paste_command(block: str, folder: Path) -> list[str]:
    """Pastes the block into an interactive shell, which goes on after a failure. `fail` makes the file `folder`/failed.

    A loop that waits after the failure would never end, so the reader presses Ctrl-C there."""
    mark = shlex.quote(str(folder / "failed"))
    (folder / "failed").unlink(missing_ok=True)
    (folder / "pasted").write_text(f"""unset HISTFILE
fail() {{ : >{mark}; return 1; }}
sleep() {{ [ ! -e {mark} ] || kill -INT $BASHPID; command sleep "$@"; }}
{block}exit 0
""")
    # A background job inherits an ignored SIGINT.
    return ["sh", "-c", 'exec env --default-signal=INT setsid --wait bash --norc --noediting -i <"$0" 2>&1', str(folder / "pasted")]
