"""The model of test/api/test_stream_model.py, written through both clients and the library in four languages, and the
table of stream_cases.toml, which all writers of the bindings must pass.

Each program in writers/ reads one command a line, and answers with a line that ends in "ok" or names the error:

    open ID TYPE:CHANNEL user|backend      write ID LANE xHEX      end ID close|error|cancel -      read ID SEQ -

The lane "-" has no name.  In the libraries of the bindings, `continue ID - -` goes on with a new writer.
In C++, `burst ID LANE xHEX` appends each byte without waiting.  A remote
node does not keep calls in order, so bindings/cpp/test/features.cpp has the model's bursts in lanes that are shared or moderated.

The libraries use remote nodes, so that the server can crash while they live.  Unlike a writer over HTTP, they must lose nothing."""
import base64
import functools
import itertools
import json
import os
import pathlib
import select
import subprocess
import sys
import tomllib
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import client_api  # noqa: E402
import results  # noqa: E402
import server as srv  # noqa: E402
import test_stream_model as model  # noqa: E402
from receiver import Endpoint  # noqa: E402
from test_stream_model import ACCEPTED, BOT, REFUSED  # noqa: E402

SOURCES, BUILD = ROOT / "test/bindings/writers", ROOT / "build"
OUT = BUILD / "test/writers"
NAMES = itertools.count()


def setUpModule():
    OUT.mkdir(parents=True, exist_ok=True)
    (OUT / "wkim").unlink(missing_ok=True)
    (OUT / "wkim").symlink_to(ROOT / "bindings/cpp")
    for name, command in ("c", ["cc", "-D_GNU_SOURCE", SOURCES / "writer.c"]), ("cpp", ["c++", "-std=c++20", SOURCES / "cpp/writer.cpp"]):
        subprocess.run([*command, "-pthread", "-I", OUT, "-I", ROOT / "include", "-L", BUILD, "-lwkim", "-o", OUT / name], check=True)
    subprocess.run(["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; go build -buildvcs=false -o "$1"', ROOT, OUT / "go"],
                   cwd=SOURCES / "go", check=True)


class Library(model.Writer):
    pieces = tuple(piece for piece in model.PIECES if piece not in model.HALVES)  # Only Python can hold them: see its own tests.

    def __init__(self, test, moderated, *command):
        super().__init__(test)
        self.moderated, self.command = moderated, command
        self.language = pathlib.Path(command[0]).name
        self.said = ""

    @functools.cached_property
    def program(self):
        """It starts with its first command, when the server is not about to restart."""
        program = self.model.enterContext(subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                                           env={**os.environ, "LD_LIBRARY_PATH": str(BUILD)}))
        self.model.addCleanup(program.kill)
        return program

    def __repr__(self):
        return f"{self.command}, as a user: {self.moderated}, last said {self.said}"

    def ask(self, command, answer, a, b="-"):
        print(command, answer.name, a, b, file=self.program.stdin, flush=True)
        assert select.select([self.program.stdout], [], [], 120)[0], (self.command, command)
        self.said = self.program.stdout.readline()
        assert self.said, f"{self.command} has died"
        return ACCEPTED if self.said.endswith(" ok\n") else REFUSED

    def open(self, answer):
        answer.name, answer.waiting, answer.touched, answer.shared = next(NAMES), [], set(), False
        channel = "{channel_type}:{channel_id}".format(**answer.channel)
        assert self.ask("open", answer, channel, "user" if self.moderated else "backend") == ACCEPTED, self
        [message] = self.model.ok("/channel/messagesync", **answer.channel, login_uid=BOT, enforce=False, limit=1)["messages"]
        answer.number, answer.seq = message["client_msg_no"], message["message_seq"]
        return message["message_id"]

    def write(self, answer, lane, piece):
        answer.touched.add(lane)
        bursts = self.language == "cpp" and piece and piece.isalpha() and piece.isascii() and not answer.shared and not self.is_judged()
        return self.ask("burst" if bursts else "write", answer, lane, "x" + (piece or "").encode().hex())

    def is_judged(self):
        return self.moderated and self.model.moderation

    def read(self, answer):
        assert self.ask("read", answer, answer.seq) == ACCEPTED, self
        return bytes.fromhex(self.said.split(" ")[0]).decode()


class Client(Library):
    """A write only hands the piece over.  A refusal would end the answer, and a full disk only delays it."""

    def write(self, answer, lane, piece):
        if answer.state == "open" and piece == "spam" and self.model.moderation:
            return REFUSED
        result = super().write(answer, lane, piece)
        if result == ACCEPTED and answer.state == "open" and self.model.disk_full:
            answer.waiting.append((lane, piece or ""))
        return result if answer.state == "open" and not self.model.disk_full else REFUSED

    def read(self, answer):
        return answer.texts.get("main", "")


class Programs(model.Model):
    ANSWERS = 10

    def writers(self):
        api, ws, port = (f"{scheme}://127.0.0.1:{self.server.ports[name]}" for scheme, name in (("http", "http"), ("ws", "ws"), ("http", "client")))
        python = sys.executable, SOURCES / "writer.py"
        tokens = [client_api.Caller(self.server, BOT, flag=flag).token for flag in (0, 2)]
        return [*(Library(self, user, *program, api) for user in (False, True) for program in ([OUT / "c"], [OUT / "cpp"], [OUT / "go"], python)),
                Client(self, True, *python, ws, port, tokens[0]), Client(self, True, OUT / "go", ws, port, tokens[1])]

    def begin(self):
        """Each writer always has one open answer."""
        busy = [a.writer for a in self.answers if a.state == "open"]
        answer = model.Answer(self.random.choice(self.channels), "", next(w for w in self.all_writers if w not in busy))
        answer.message_id = answer.writer.open(answer)
        self.answers.append(answer)

    def check(self, answer):
        while answer.waiting and not self.disk_full:
            lane, piece = answer.waiting.pop(0)
            answer.texts[lane] = answer.texts.get(lane, "") + piece
        if isinstance(answer.writer, Client):
            srv.eventually(lambda: model.Model.check(self, answer), 60)
        else:
            super().check(answer)
            self.assertEqual(answer.writer.read(answer), answer.texts.get("main", ""))

    def crash(self):
        """Just before it, every lane gets a delta, which is likely to be lost.  The next write or the end restores it."""
        for answer in self.answers:
            if answer.shared:  # Its writer does not know the whole text.
                self.conclude(answer)
        running = [a for a in self.answers if a.state == "open"]
        for word in "lost", "found":
            for answer, lane in itertools.product(running if word == "lost" else running[::2], model.LANES):
                self.assertEqual(answer.writer.write(answer, lane, word), ACCEPTED, answer)
                answer.texts[lane] = answer.texts.get(lane, "") + word
            if word == "lost":
                self.server.kill()
                self.server.start()
        for answer in running[1::2]:
            self.conclude(answer)
        for answer in running:
            self.check(answer)

    def conclude(self, answer):
        kind = self.random.choice(["close", "error"])
        if answer.state == "open" and not self.disk_full:
            self.assertEqual(answer.writer.ask("end", answer, kind), ACCEPTED, answer)
            answer.state = model.STATES[kind]
            if kind == "close":  # A new lane could still begin.
                self.assertEqual(model.Writer(self).end(answer, "finish", None), ACCEPTED)

    def share(self, answer):
        """A new Stream continues the answer, or somebody else adds to a lane."""
        writer, lane = answer.writer, self.random.choice(model.LANES)
        if answer.state != "open" or isinstance(writer, Client) or writer.language == "c":
            return
        answer.shared = True
        if writer.language in ("cpp", "go") and self.random.random() < 0.7:
            self.assertEqual(writer.ask("continue", answer, "-"), ACCEPTED, answer)
            answer.touched.clear()
        elif not (writer.is_judged() and lane in answer.touched):  # Its snapshots would replace the addition.
            answer.texts[lane] = answer.texts.get(lane, "") + "0"
            self.assertEqual(model.Writer(self).post(answer, "snapshot", model.whole(answer.texts[lane]), lane), ACCEPTED)

    def step(self, actions=None):
        own = [Programs.conclude if action is model.Model.conclude else action for action in actions or ()]
        super().step(own or (model.Model.write,) * 12 + (Programs.share, Programs.share, Programs.conclude, model.Model.stop, model.Model.recall))


class ThroughPrograms(Programs, unittest.TestCase):
    pass


class OnASmallDisk(Programs, model.OnASmallDisk):
    ROUNDS = 1

    def fill_the_disk(self):
        """The answer with which the model notices the full disk is one that no program writes."""
        probe = model.Answer(self.channels[0], "probe", model.Writer(self))
        probe.message_id, probe.waiting, probe.writer.read = probe.writer.open(probe), [], lambda answer: answer.texts.get("main", "")
        self.answers.insert(0, probe)
        super().fill_the_disk()
        self.recall(probe)
        self.answers.remove(probe)


class Table(srv.Running, unittest.TestCase):
    """All writers take each step side by side, each in a group of its own."""
    CASES = tomllib.loads((ROOT / "test/bindings/stream_cases.toml").read_text())["case"]
    STATUSES = {"finished": "closed", "failed": "error", "cancelled": "cancelled"}

    def ok(self, path, **body):
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def start(self, options):
        self.server = client_api.serve(self, {"message": {"idempotent": True}, "storage": {"sync": False}, **options})
        api, ws, port = (f"{scheme}://127.0.0.1:{self.server.ports[name]}" for scheme, name in (("http", "http"), ("ws", "ws"), ("http", "client")))
        python, go, cpp = (sys.executable, SOURCES / "writer.py"), (OUT / "go",), (OUT / "cpp",)
        tokens = [client_api.Caller(self.server, BOT, flag=flag).token for flag in (0, 2)]
        writers = {"python client": Client(self, True, *python, ws, port, tokens[0]), "go client": Client(self, True, *go, ws, port, tokens[1])}
        for (language, program), user in itertools.product({"python": python, "go": go, "cpp": cpp}.items(), (True, False)):
            if user or "webhook" not in options:
                writers[f"{language} {'user' if user else 'back-end'} library"] = Library(self, user, *program, api)
        for name in writers:
            self.ok("/channel", channel_id=name.replace(" ", "-"), channel_type=2, subscribers=[BOT])
        return writers

    @staticmethod
    def text_of(text, name=""):
        """As bytes.  Python's program decodes them with surrogatepass."""
        if isinstance(text, dict) and name.startswith("python"):
            return bytes.fromhex(text["utf16"]).decode("utf-16-be", "surrogatepass").encode("utf-8", "surrogatepass")
        if isinstance(text, dict):
            return bytes.fromhex(text["utf8"])
        return (text if isinstance(text, str) else text[0] * text[1]).encode()

    def shown(self, answer):
        """The stream's state, and the text and status of each lane that has text."""
        [message] = self.ok("/channel/messagesync", **answer.channel, login_uid=BOT, enforce=False, limit=1)["messages"]
        meta = message.get("event_meta", {})
        return meta.get("state"), {lane["event_key"]: (lane["snapshot"]["text"].encode(), lane["status"])
                                   for lane in meta.get("events", ()) if lane.get("snapshot", {}).get("text")}

    def take(self, step, name, answer):
        lane, result = step.get("lane", "main"), ACCEPTED
        if "write" in step:
            result = answer.writer.ask("write", answer, lane or "-", "x" + self.text_of(step["write"], name).hex())
        elif "end" in step or "continue" in step:
            result = answer.writer.ask("end" if "end" in step else "continue", answer, step.get("end", "-"))
        elif "shows" in step:
            srv.eventually(lambda: self.assertEqual(self.shown(answer)[1].get(lane), (self.text_of(step["shows"]), "open"), name), 60)
        elif "recall" in step:
            self.ok("/message/revoke", **answer.channel, login_uid=BOT, enforce=False, message_id=str(answer.message_id))
        else:
            self.ok("/message/event", **answer.channel, from_uid=BOT, client_msg_no=answer.number, event_id=str(next(NAMES)),
                    event_key=lane, event_type="stream." + step["backend"], payload=step.get("payload"))
        refused = step.get("refused", [])
        is_named = any(who == "all" or name.endswith(who) for who in ([refused] if isinstance(refused, str) else refused))
        return result == (REFUSED if is_named else ACCEPTED)

    def run_case(self, case, writers):
        answers, wrong = {}, []
        for name, writer in writers.items():
            if name.endswith(case.get("only", "")):
                answers[name] = model.Answer({"channel_id": name.replace(" ", "-"), "channel_type": 2}, "", writer)
                answers[name].message_id = writer.open(answers[name])
        for number, step in enumerate(case["steps"], 1):
            if "crash" in step:
                self.server.kill()
                self.server.start()
            else:
                wrong += [f"{name}, step {number}:{a.writer.said}" for name, a in answers.items() if not self.take(step, name, a)]
        for name, answer in answers.items():
            state = {**case, **case.get(name.split()[-1], {})}.get("state")
            lanes = {lane: (self.text_of(text), self.STATUSES[state]) for lane, text in case["texts"].items()}
            if (shown := self.shown(answer)) != (state, lanes):
                wrong.append(f"{name} has left {shown!s:.200}")
        self.assertFalse(wrong, "\n" + "\n".join(wrong))

    def run_cases(self, moderated, options):
        writers = self.start(options)
        for case in self.CASES:
            if case.get("moderated", False) == moderated:
                with self.subTest(case["name"]):
                    self.run_case(case, writers)

    def test_all_writers_are_alike(self):
        self.run_cases(False, {})

    def test_under_moderation(self):
        hook = Endpoint(lambda _path, _headers, body: (
            200, {}, json.dumps({"allow": b"spam" not in base64.b64decode(json.loads(body)["payload"])}).encode()))
        self.addCleanup(hook.close)
        self.run_cases(True, {"webhook": {"before_send": {"enabled": True, "http_addr": hook.url, "timeout": "30s"}}})


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
