#!/usr/bin/env python3
"""Runs the commands of the manual, each page in an empty directory (make guides).

usage: sh test/network.sh python3 test/guides/manual.py BUILD_DIR [PAGE...]
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import guides
import machines

ROOT = Path(__file__).resolve().parents[2]
PAGES = [
    "start/go-live",
    "start/tutorial",
    "start/development",
    "guides/marketplace",
    "guides/community",
    "guides/live-stream",
    "guides/assistant",
    "guides/support-desk",
    "features/client-api",
    "operations/cluster",
    "operations/health",
    "operations/recovery",
    "operations/repair",
    "operations/troubleshooting",
    "operations/backup",
    "operations/restore",
    "operations/restic",
    "operations/security",
    "features/backend",
    "features/agent-groups",
    "features/streams",
    "operations/from-wukongim2",
    "operations/from-wukongim3",
    "operations/import-history",
    "features/embedding",
    "features/message-updates",
    "features/pins",
    "features/access",
    "features/groups",
    "features/people",
    "features/rooms",
]
STEP = re.compile(r"^<!-- (test|save|serve|instead|setup|interrupt|on|off|lose|commands): (.*?) -->$|^```(\w*)\n(.*?)^```$", re.M | re.S)
guides.SECONDS = 240


def run(reader, commands):
    reader.start(commands)
    reader.finish()


def run_fixture(reader, commands):
    run(reader, f'. "$REPOSITORY/test/guides/fixtures.sh"; {commands}')


def follow_steps(reader, page, text):
    """The directives are described in README.  `save`, `serve` and `instead` apply to the next block."""
    pending, value = None, ""
    for step in STEP.finditer(text):
        directive, argument, language, block = step.groups()
        if language == "sh":
            reader.count(block)
        try:
            if directive == "test":
                run_fixture(reader, argument)
            elif directive == "setup":
                other = page.parent / argument
                setup = other.read_text().split("<!-- end of setup -->")[0]
                follow_steps(reader, other, re.sub(r"(?s)<!-- pause setup -->.*?<!-- resume setup -->", "", setup))
            elif directive == "interrupt":
                reader.leave()
            elif directive == "on":
                reader.go_to([int(number) for number in argument.split()])
            elif directive == "off":
                reader.power_off([int(number) for number in argument.split()])
            elif directive == "lose":
                reader.lose([int(number) for number in argument.split()])
            elif directive == "commands":
                if not 0 < reader.typed <= int(argument):
                    raise guides.Wrong(f"it takes {reader.typed} commands, and {argument} are allowed")
                reader.typed = 0
            elif directive:
                pending, value = directive, argument
                continue
            elif pending == "save":
                Path(value).write_text(block)
            elif pending == "instead":
                run_fixture(reader, value)
            elif pending == "serve":
                reader.start(block)
                reader.expect(value)
            elif language == "sh":
                (run_fixture if page.is_relative_to(ROOT / "test") else run)(reader, block)
            elif language == "text":
                reader.expect(block)
            elif language not in ("mermaid", "json", "http", "ts"):
                link = re.findall(r"\]\(([^)#:]+)\)", text[: step.start()])[-1]
                guides.do(reader, language, block, link, False)
            if not directive:
                pending = None
        except guides.Wrong as error:
            line = text.count("\n", 0, step.start()) + 1
            raise guides.Wrong(f"{page.name}, line {line}: {error}") from None


def follow_page(reader):
    text = reader.page.read_text()
    if "```sh\n" not in text:
        raise guides.Wrong("the page has no commands")
    follow_steps(reader, reader.page, text)


def run_cluster(reader):
    """The launcher prints working links, stops on Ctrl-C and keeps the data."""
    launch = f'bash "{reader.page}" wkim-server "local cluster"'
    run(reader, "cp examples/three-nodes/node?.yaml .")  # The fixtures read the ports there.
    for fixture in ("write_messages", "has_messages 3"):
        reader.start("exec " + launch)
        reader.expect("cluster ready")
        pids = re.findall(r"\(pid (\d+)\)", reader.output())
        links = re.findall(r"(?:api|console): (http\S+)", reader.output())
        if len(pids) != 3 or len(links) != 6:
            raise guides.Wrong("expected three nodes with their links")
        run(reader, "\n".join(f"curl -fsS -o /dev/null {link}" for link in links))
        run_fixture(reader, fixture)
        run(reader, f"{launch} 2>&1 | grep 'already running'")
        run(reader, f"{launch}2 2>&1 | grep 'did not start'")
        reader.leave()
        if any(Path("/proc", pid).exists() for pid in pids):
            raise guides.Wrong("a node survived Ctrl-C")


def passes(name):
    reader, started = machines.Operator(ROOT / name), time.monotonic()
    with tempfile.TemporaryDirectory(prefix="wkim-guide-") as directory:
        os.chdir(directory)
        Path("examples").symlink_to(ROOT / "examples")
        try:
            (follow_page if name.endswith(".md") else run_cluster)(reader)
            print(f"ok      {name} ({time.monotonic() - started:.0f} s)", flush=True)
            return True
        except guides.Wrong as error:
            print(f"FAILED  {name}: {error}\n{reader.output()[-3000:]}{reader.journals()}", flush=True)
            return False
        finally:
            try:
                reader.leave()
            finally:
                reader.close()
                cleanup = '. "$REPOSITORY/test/guides/fixtures.sh"; stop_all'
                subprocess.run(["bash", "-c", cleanup], capture_output=True, check=True)
                os.chdir(ROOT)


def passes_in_own_network(name):
    command = ["sh", ROOT / "test/network.sh", sys.executable, __file__, sys.argv[1], name]
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    report, _, summary = result.stdout.rstrip().rpartition("\n")
    print(report, flush=True)
    return summary == "1 passed, 0 failed"


def main():
    build = Path(sys.argv[1]).resolve()
    for name in list(os.environ):
        if name.startswith("WK_"):
            del os.environ[name]
    os.environ.update(
        PATH=f"{build}:{ROOT}/test/guides/bin:{os.environ['PATH']}",
        PYTHONPATH=str(build / "python"),
        REPOSITORY=str(ROOT),
        BUILD=sys.argv[1],
        no_proxy="*",
        npm_config_offline="true",
    )
    names = sys.argv[2:] or ["server/run-cluster.sh", "examples/app/README.md", *(f"docs/{page}.md" for page in PAGES)]
    skipped = [name for name in names if "<!-- on: " in (ROOT / name).read_text() and not machines.can_start()]
    for name in skipped:
        print(f"skipped: {name} needs root and systemd-nspawn")
        names.remove(name)
    if len(names) == 1:
        passed = int(passes(names[0]))
    else:
        with ThreadPoolExecutor(2) as pool:
            passed = sum(pool.map(passes_in_own_network, names))
    print(f"{passed} passed, {len(names) - passed} failed" + (f", {len(skipped)} skipped" if skipped else ""))
    return int(passed != len(names))


if __name__ == "__main__":
    sys.exit(main())
