#!/usr/bin/env python3
"""Does what a page says, word by word, as a reader would; ends with "N passed, N failed".

usage: test/guides/guides.py FILE...        in the root of the repository, on a machine that may change

  ```sh    commands, in a shell of their own; they must succeed or, when output follows, may run on
  ```text  what they print, or what a program started earlier prints now; "…" is anything
  ```mermaid  a diagram, which is not checked
  others   the file that the text before links to, to the letter
Programs that still run at the end of a page get Ctrl-C.
"""
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time

SECONDS = 900                               # for a command or its output; the first build is one
# Commands that would run this very test, or for long; who runs them instead.
ELSEWHERE = {"make check": "make bare"}


class Wrong(Exception):
    pass


BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)


def blocks(text):
    """(line number, language, text, last link before it) of each code block."""
    if not BLOCK.search(text) or re.search(r"(\A|\n\n)    \S", BLOCK.sub("", text)):
        raise Wrong("has no block, or one without ```")
    for m in BLOCK.finditer(text):
        links = re.findall(r"\]\(([^)#:]+)\)", text[:m.start()])
        yield text[:m.start()].count("\n") + 2, m[1], m[2], links[-1] if links else None


def without_elsewhere(commands):
    kept = []
    for line in commands.splitlines():
        command = line.split("#")[0].strip()
        if command in ELSEWHERE:
            target = command.split()[1]
            makefiles = [pathlib.Path("Makefile"), *pathlib.Path("test").glob("*/targets.mk")]
            if not any(re.search(r"^%s:.* ## " % target, path.read_text(), re.M) for path in makefiles):
                raise Wrong("make knows no " + target)
            print("        %s: %s" % (command, ELSEWHERE[command]))
        else:
            kept.append(line)
    return "\n".join(kept)


class Reader:
    """Somebody with a page and as many terminals as it takes."""

    def __init__(self, page):
        self.page = page
        self.terminals = {}                 # {file: what it held when the latest commands began}
        self.running = []

    def output(self):
        """Of all terminals since then, one after the other: lines of two programs never mix."""
        return "\n".join(pathlib.Path(log.name).read_bytes()[seen:].decode("utf-8", "replace")
                         for log, seen in self.terminals.items())

    def start(self, commands):
        self.terminals = {log: os.path.getsize(log.name) for log in self.terminals}
        out = tempfile.NamedTemporaryFile("w+b")
        self.terminals[out] = 0
        # Background jobs ignore SIGINT, and the commands under test would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        self.running.append(subprocess.Popen(["bash", "-ec", commands], stdin=subprocess.PIPE, stdout=out,
                                             stderr=out, start_new_session=True))

    def look(self):
        """Forgets programs that have ended well."""
        for process in self.running:
            if process.poll():
                raise Wrong("ended with %d" % process.returncode)
        self.running = [p for p in self.running if p.returncode is None]

    def wait(self, done, what):
        end = time.monotonic() + SECONDS
        while not done():
            self.look()
            if time.monotonic() > end or not self.running and not done():
                raise Wrong("no " + what)
            time.sleep(0.1)

    def finish(self):
        latest = self.running[-1]
        self.wait(lambda: latest.poll() == 0, "end")

    def expect(self, text):
        for line in text.splitlines():
            pattern = ".*".join(map(re.escape, line.strip().split("…")))
            self.wait(lambda: re.search(pattern, self.output()), "line " + line)

    def leave(self):
        """Ctrl-C in every terminal, the latest first."""
        for process in reversed(self.running):
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGINT)
                try:
                    process.wait(60)
                except subprocess.TimeoutExpired:
                    os.killpg(process.pid, signal.SIGKILL)
                    raise Wrong("does not end by Ctrl-C: %s" % process.args[-1]) from None


def do(reader, language, text, link, output_follows):
    if language == "sh":
        commands = without_elsewhere(text)
        if commands.strip():
            reader.start(commands)
            if not output_follows:
                reader.finish()
    elif language == "text":
        reader.expect(text)
    elif not language:
        raise Wrong("a block without a language")
    elif language == "mermaid":
        pass
    elif link and link.endswith(".md"):
        if "```%s\n%s```" % (language, text) not in (reader.page.parent / link).read_text():
            raise Wrong("is no block of %s" % link)
    elif not link or (reader.page.parent / link).read_text() != text:
        raise Wrong("differs from %s" % link)


def read(page):
    """How many blocks hold, and whether all do."""
    reader, passed, number = Reader(page), 0, 0
    try:
        found = list(blocks(page.read_text()))
        for i, (number, language, text, link) in enumerate(found):
            do(reader, language, text, link, i + 1 < len(found) and found[i + 1][1] == "text")
            print("ok      %s:%d %s" % (page, number, text.splitlines()[0][:70]), flush=True)
            passed += 1
        reader.leave()
        return passed, False
    except (Wrong, OSError) as e:
        print("FAILED  %s:%d %s\n%s" % (page, number, e, reader.output()[-4000:]), flush=True)
        try:
            reader.leave()
        except Wrong as more:
            print(more)
        return passed, True


def main():
    results = [read(pathlib.Path(name)) for name in sys.argv[1:]]
    passed, failed = sum(r[0] for r in results), sum(r[1] for r in results)
    print("%d passed, %d failed" % (passed, failed))
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
