"""Crosses every writing call with each kind of outage, in four languages and on a remote node.

An outage must never be reported as a final refusal.  Each program in outages/ embeds one of three nodes, with arguments
KEY=VALUE, or is a remote node, with a URL.  It prints "ready", reads "COMMAND USER OTHER GROUP SPARE FIRST_ID FILE_ID", makes
all its calls at once, and prints "ROW CODE REASON OUTCOME [ACCESSOR...]" for each.  The command "stop" closes the node meanwhile.
A ROW is the name of a call, followed by "/" and a word if it acts for USER.

docs/reference/calls.txt says which calls write.  Needs network and mount namespaces of its own.
usage: outages.py [Outages.test_NAME...]
"""
import concurrent.futures
import contextlib
import fnmatch
import itertools
import json
import os
import pathlib
import queue
import subprocess
import sys
import tempfile
import threading
import unittest
from typing import NamedTuple

import wkim.sync
from wkim import ErrorCode, Outcome

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / folder) for folder in ("test/api", "test/cluster", "test/runner", "docs/reference")]
import calls  # noqa: E402
import results  # noqa: E402
import three  # noqa: E402
from receiver import Endpoint  # noqa: E402
from server import eventually, wait_for  # noqa: E402

SOURCES, BUILD, OUT = ROOT / "test/bindings/outages", ROOT / "build", ROOT / "build/outages"
PROGRAMS = {"c": [OUT / "c"], "cpp": [OUT / "cpp"], "go": [OUT / "go"], "python": [sys.executable, SOURCES / "caller.py"]}
CALLS = calls.read_calls()
# These rows cannot be done during the outage, which shows that it is real.
MODERATED = {"message_send/user", "message_send/direct", "message_edit/user", "event_put/user", "profile_set/user",
             "group_change/create"}
STORED = MODERATED - {"event_put/user"} | {"message_send", "store_put", "push_register"}
NUMBERS, PORTS = itertools.count(1), threading.Lock()
KEYS = {"cluster.slotCount": 4, "cluster.reqTimeout": "2s", "feed.on": True, "clients.newChatsPerHour": 1000,
        "limits.sendPerSecondPerUser": 1000, "limits.shards": 1, "webhook.before_send.enabled": True,
        "webhook.before_send.timeout": "60s", "files.s3.bucket": "files",
        "files.s3.accessKey": "key", "files.s3.secretKey": "secret"}


class Row(NamedTuple):
    code: ErrorCode
    reason: int
    outcome: Outcome
    accessors: set[str]


def build(language):
    link = ["-pthread", "-I", OUT, "-I", ROOT / "include", "-L", BUILD, "-lwkim", "-o", OUT / language]
    command = {"c": ["cc", "-D_GNU_SOURCE", SOURCES / "caller.c", *link], "python": ["true"],
               "cpp": ["c++", "-std=c++20", SOURCES / "cpp/caller.cpp", *link],
               "go": ["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; go build -buildvcs=false -o "$1"', ROOT, OUT / "go"]}
    subprocess.run(command[language], cwd=SOURCES / "go", check=True)


def nested(keys):
    out = {}
    for key, value in keys.items():
        *sections, name = key.split(".")
        at = out
        for section in sections:
            at = at.setdefault(section, {})
        at[name] = value
    return out


def required_calls(language, remote):
    """The writing calls that the language has."""
    unbound = (ROOT / f"bindings/{language}/unbound.txt").read_text().splitlines() if language != "c" else []
    return {name for name, call in CALLS.items() if call.kind == "write" and (name in calls.REMOTE or not remote)
            and not any(fnmatch.fnmatch("wkim_" + name, line.split()[0]) for line in unbound)}


class Program:
    def __init__(self, stack, language, arguments, log):
        self.language, self.lines = language, queue.Queue()
        self.process = stack.enter_context(subprocess.Popen(
            [*PROGRAMS[language], *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
            env={**os.environ, "LD_LIBRARY_PATH": str(BUILD)}))
        stack.callback(self.process.kill)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self):
        with contextlib.suppress(ValueError):  # closed at the end of the test
            for line in self.process.stdout:
                self.lines.put(line.split())
        self.lines.put(None)

    def tell(self, command, fixture):
        print(command, *fixture, file=self.process.stdin, flush=True)

    def rows(self):
        rows = {}
        while (words := self.lines.get(timeout=180)) != ["ready"]:
            if words is None:
                raise RuntimeError(f"the {self.language} program has ended")
            rows[words[0]] = Row(ErrorCode(int(words[1])), int(words[2]), Outcome(int(words[3])), set(words[4:]))
        return rows


class Scene:
    """Three nodes on one small disk, their moderator, and programs: one that embeds the third node, or remote ones."""

    def __init__(self, stack, languages, remote):
        self.remote, self.moderating = remote, True
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.disk, self.log = self.folder / "disk", self.folder / "log"
        self.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g", "tmpfs", self.disk], check=True)
        stack.callback(subprocess.run, ["umount", "-l", self.disk], check=True)
        moderator = Endpoint(lambda *_: (200, {}, b'{"allow":true}') if self.moderating else (502, {}, b""))
        stack.callback(moderator.close)
        # As a bucket it refuses every request. The answer to a deletion does not wait for the bucket.
        keys = {**KEYS, "webhook.before_send.http_addr": moderator.url, "files.s3.publicUrl": moderator.url, "files.deleteAfter": "0"}
        with PORTS:
            self.cluster = stack.enter_context(contextlib.closing(three.Cluster(nested(keys))))
        self.servers = self.cluster.nodes[:3 if remote else 2]
        for i, server in enumerate(self.servers):
            server.options["dataDir"] = str(self.disk / str(i))
            server.write_config()
            server.launch()
        own = {**keys, "dataDir": self.disk / "own", "cluster.initNodes": " ".join(self.cluster.listed()),
               **{f"cluster.{key}": self.cluster.nodes[2].options["cluster"][key] for key in ("nodeId", "addr", "joinToken")}}
        arguments = [f"{key}={'true' if value is True else value}" for key, value in own.items()]
        if remote:
            self.cluster.wait()
        log = stack.enter_context(self.log.open("w"))
        self.programs = [Program(stack, language, [self.servers[0].base] if remote else arguments, log) for language in languages]
        self.collect()
        self.backend = stack.enter_context(wkim.sync.RemoteNode(self.servers[1].base))

    def fixture(self):
        """A user who owns a group with three messages, two streams and two files, and a spare group with two messages."""
        number, node, group = next(NUMBERS), self.backend, {"channel_type": wkim.ChannelType.GROUP}
        user, spare, first = f"user{number}", f"spare{number}", number * 100
        team = node.groups.create("team", login_uid=user).channel_id
        node.channel_set(spare)
        carried, unused = (node.file_upload(team, 1, "image/png", login_uid=user, **group).file_id for _ in range(2))
        node.send_many([wkim.Outgoing(channel, carried, user, **group) for channel in (team, spare, spare)])
        for i in range(5):
            node.send(team, "text", from_uid=user, message_id=first + i, client_msg_no=str(i), enforce=True,
                      setting=wkim.Setting.STREAM if i >= 3 else 0, **group)
        node.send_command([user], "text")
        node.live_rooms.configure(user, open=True)
        node.live_rooms.set_role(user, user, wkim.Role.ADMIN)
        node.live_rooms.mute(user, spare)
        node.token_set(user, "text")
        node.push.register(user, "phone", "fcm", user + "phone")
        node.store.put(user, user, b"text")
        return user, f"other{number}", team, spare, first, unused

    def fixtures(self):
        """One for each program, made while the cluster works."""
        def attempt():
            try:
                return self.fixture()
            except wkim.Error as error:
                assert error.outcome() == Outcome.REFUSED, error
                raise
        return [eventually(attempt, 60) for _ in self.programs]

    def tell(self, command, fixtures):
        for program, fixture in zip(self.programs, fixtures, strict=True):
            program.tell(command, fixture)

    def collect(self):
        return {(program.language, name): row for program in self.programs for name, row in program.rows().items()}

    def run(self, fixtures, command="run"):
        self.tell(command, fixtures)
        return self.collect()

    @contextlib.contextmanager
    def full_disk(self):
        def resize(size):
            subprocess.run(["mount", "-o", f"remount,size={size}", self.disk], check=True)

        def all_refuse():
            return all(server.post("/channel", {"channel_id": f"probe{i}", "channel_type": 2})[0] == 503
                       for server in self.servers for i in range(8))
        space = os.statvfs(self.disk)
        resize((space.f_blocks - space.f_bfree) * space.f_frsize + (8 << 20))
        with contextlib.suppress(OSError), (self.disk / "filler").open("wb", buffering=0) as filler:
            while filler.write(bytes(1 << 16)):
                pass
        try:
            wait_for(all_refuse, 60, "the nodes to notice the full disk")
            yield
        finally:
            resize("4g")


def check(outage, rows, undone=()):
    """Raises an error that `eventually` does not take for a passing one."""
    wrong = {key: row for key, row in rows.items() if row.outcome == Outcome.REFUSED or row.code == ErrorCode.EDENIED
             or (key[1] in undone and row.outcome == Outcome.DONE)}
    if wrong:
        raise RuntimeError(f"{outage}:\n" + "\n".join(f"{key} {row}" for key, row in wrong.items()))


def wait_until_healthy(scene):
    """Every call succeeds, so a refusal in an outage would be the outage's doing."""
    def attempt():
        fixtures = scene.fixtures()
        rows = scene.run(fixtures)
        check("no outage", rows)
        assert not (failed := {key: row for key, row in rows.items() if row.outcome != Outcome.DONE}), failed
        return fixtures, rows
    return eventually(attempt, 90)


def check_healthy(scene):
    fixtures, rows = wait_until_healthy(scene)
    for program in scene.programs:
        made = {name.split("/")[0] for language, name in rows if language == program.language}
        assert not (missing := required_calls(program.language, scene.remote) - made), f"{program.language} lacks {missing}"
        assert made <= CALLS.keys() and all((program.language, name) in rows for name in MODERATED | STORED), made
    listed = {name: {"wkim_reply_" + part for part in CALLS[name.split("/")[0]].accessors} for _, name in rows}
    listed["updates_sync/user"] = listed.get("updates_sync/user", set()) - {"wkim_reply_message"}  # a first page has none
    stale = {name: row.accessors for (language, name), row in rows.items()
             if language == "c" and not (listed[name] <= row.accessors and bool(listed[name]) == bool(row.accessors))}
    assert not stale, f"these replies differ from calls.txt: {stale}"
    log = (scene.servers[0].root / "data" if scene.remote else scene.disk / "own") / "audit/actions.jsonl"
    entries = [(e["actor"], e["address"].split(":")[0], e["action"], e["details"], e["status"])
               for e in map(json.loads, log.read_text().splitlines())]
    for _, _, _, erased, _, _ in fixtures:
        caller = ("(remote node)", "127.0.0.1") if scene.remote else ("(library)", "")
        assert entries.count((*caller, "wkim_user_erase", {"uid": erased}, 202)) == 1, entries


def check_empty_uid(scene):
    """Each C call that gets wkim_as_user of an empty uid fails, also those that would take it for the back-end."""
    program = scene.programs[0]
    program.tell("nobody", scene.fixtures()[0])
    codes = {name: row.code for name, row in program.rows().items() if "/" in name}
    assert set(codes.values()) == {ErrorCode.EINVAL}, codes


def play_outages(scene):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        unmoderated, full, cut_off, leaderless = pool.map(Scene.fixtures, [scene] * 4)
    scene.moderating = False
    check("absent moderation", scene.run(unmoderated), MODERATED)
    scene.moderating = True
    with scene.full_disk():
        check("a full disk", scene.run(full), STORED)
    wait_until_healthy(scene)
    with scene.servers[-1].paused(), scene.servers[-2].paused():
        check("while the majority is lost", scene.run(cut_off), STORED)
        check("no majority", scene.run(leaderless), STORED)
    wait_until_healthy(scene)


def play(scene):
    check_healthy(scene)
    language = scene.programs[0].language
    if language == "c":
        check_empty_uid(scene)
    stopping, stopped = scene.fixtures(), scene.fixtures()
    # Python and Go only pass the library's errors on, and meet these outages in the remote scene.  Embedded, they differ in how they stop.
    if language in ("c", "cpp"):
        play_outages(scene)
    scene.tell("run" if scene.remote else "stop", stopping)
    if scene.remote:
        scene.servers[0].stop()
    check("a stopping node", scene.collect())
    check("a stopped node", scene.run(stopped), STORED)


class Outages(unittest.TestCase):
    """The scenes mostly wait, so they run side by side."""

    SCENES = {"c": (["c"], False), "cpp": (["cpp"], False), "python": (["python"], False), "go": (["go"], False),
              "remote": (["c", "python", "go"], True)}

    @classmethod
    def setUpClass(cls):
        OUT.mkdir(exist_ok=True)
        (OUT / "wkim").unlink(missing_ok=True)
        (OUT / "wkim").symlink_to(ROOT / "bindings/cpp")
        chosen = {name: scene for name, scene in cls.SCENES.items() if not sys.argv[1:] or f"Outages.test_{name}" in sys.argv}
        pool = cls.enterClassContext(concurrent.futures.ThreadPoolExecutor(len(chosen)))
        list(pool.map(build, {language for languages, _ in chosen.values() for language in languages}))
        cls.plays = {name: pool.submit(cls.stage, *scene) for name, scene in chosen.items()}

    @staticmethod
    def stage(languages, remote):
        with contextlib.ExitStack() as stack:
            scene = Scene(stack, languages, remote)
            try:
                play(scene)
            except Exception:
                print(languages, scene.log.read_text()[-3000:], scene.servers[0].tail(10), sep="\n")
                raise

    def test_c(self):
        self.plays["c"].result()

    def test_cpp(self):
        self.plays["cpp"].result()

    def test_python(self):
        self.plays["python"].result()

    def test_go(self):
        self.plays["go"].result()

    def test_remote(self):
        self.plays["remote"].result()


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
