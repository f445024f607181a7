"""The servers of one run, with its model and its random numbers."""
import base64
import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import subprocess
import sys

from model import Model, mention_of

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ("cluster", "mirror")]
from three import FIRST_ID, Cluster, srv

# isort: split
import client_api

SLOTS, TOKEN = 4, "token-of-the-model-test"
WAIT_S = float(os.environ.get("WAIT", "60"))
OPTIONS = {"managerToken": TOKEN, "search": {"on": True}, "cluster": {"slotCount": SLOTS},
           "retention": {"on": True, "scanInterval": "1s"}, "files": client_api.FILES,
           "clientApi": {"requestsPerSecond": 0, "selfService": True},
           "messageRetry": {"interval": "1s", "scanInterval": "1s", "maxCount": 1000}}


class NotNow(Exception):
    """The action has nothing to work on."""


def payload(word):
    return base64.b64encode(json.dumps({"type": 1, "content": f"all {word}", **mention_of(word)}).encode()).decode()


def words_in(value):
    """The words of World.word anywhere in a JSON value, also in base64."""
    text = json.dumps(value)
    for encoded in re.findall(r'"([\w+/]{8,}=*)"', text):
        with contextlib.suppress(ValueError):
            text += " " + base64.b64decode(encoded).decode("latin-1")
    return set(re.findall(r"word\d+x", text))


def same(found, expected, what):
    """Compares two dicts and names the keys that differ."""
    differences = [f"{key}: found {found.get(key)}, expected {expected.get(key)}"
                   for key in sorted({*found, *expected}) if found.get(key) != expected.get(key)]
    assert not differences, f"{what}: " + "; ".join(differences[:6])


def eventually(check):
    return srv.eventually(check, WAIT_S)


def command(node, *words, codes=(0,)):
    done = subprocess.run([srv.PROGRAM, *words, "--config", node.config], capture_output=True, text=True,
                          timeout=300, check=False)
    assert done.returncode in codes, f"{words} exited with {done.returncode}: {done.stdout}{done.stderr}"


class World:
    def __init__(self, case, seed, count, replicas, conversation, environment=None):
        self.case, self.seed, self.random, self.replicas = case, seed, random.Random(seed), replicas
        self.model, self.counter, self.log = Model(), itertools.count(1), []
        self.conversation = {"countQuiet": True, **conversation}    # the keys of that section
        self.reached = set()    # the names of situations; see SITUATIONS in test_model.py
        self.expiry = 0     # when the last expiring message is over
        options = srv.merged(OPTIONS, {"cluster": {"slotReplicaCount": replicas}, "conversation": self.conversation})
        more = {"token": TOKEN, "environment": environment}
        self.server = Cluster(options, count, **more) if count > 1 else srv.Server(options, **more)
        self.nodes = self.server.nodes if count > 1 else [self.server]
        case.addCleanup(self.server.close)

    def configure(self, options):
        """Takes effect at the next start."""
        self.server.options = srv.merged(self.server.options, options)
        self.server.write_config()

    def start(self, *seconds):
        for node in self.nodes:
            client_api.open_port(node)
        self.server.start(*seconds)

    def token(self, uid, flag):
        self.ok("/user/token", {"uid": uid, "token": f"token-{uid}", "device_flag": flag})
        return f"token-{uid}"

    def client(self, uid):
        """Returns a function like `call` for the client port."""
        caller = client_api.Caller(self.nodes[-1], uid, self.token(uid, 1))

        def answered(path, body):
            status, answer = caller.call(path, body)
            assert status < 500, (path, body, status, answer)
            return status, answer

        def call(path, body):
            return srv.eventually(lambda: answered(path, body), 60)
        call.caller = caller
        return call

    def settle(self):
        self.server.settle()

    def node_ids(self):
        return range(FIRST_ID, FIRST_ID + len(self.nodes))

    def pick(self, choices):
        if not (choices := list(choices)):
            raise NotNow
        return self.random.choice(choices)

    def reach(self, situation, condition=True):
        if condition:
            self.reached.add(situation)

    def assert_no_code(self, text, where):
        leaked = [invitation for invitation in self.model.invitations if invitation.code in text.lower()]
        assert not leaked, f"{where} has the code of {leaked}"

    def word(self):
        return f"word{next(self.counter)}x"

    def words(self, value):
        optional = {word for m in self.model.messages if m.streaming and m.intact for word in m.answer}
        return sorted(words_in(value) - optional)

    def state(self, message):
        """Message.state of a message as the API returns it."""
        return self.words(message), int(message.get("version", 0)), bool(message.get("revoke") or message.get("revoker"))

    def call(self, path, body=None, node=None):
        """Repeats a request whose outcome is unknown, as a back-end must."""
        def answered():
            status, answer = (node or self.server).call("GET" if body is None else "POST", path, body, timeout=120,
                                                        port="manager" if path.startswith("/manager/") else "http")
            assert status < 500, (path, body, status, answer)
            return status, answer
        return srv.eventually(answered, 60)

    def ok(self, path, body=None, node=None):
        status, answer = self.call(path, body, node)
        assert status < 300, (path, body, status, answer)
        return answer

    def change(self, path, body, allowed=True):
        """Logs and makes a request.  It must succeed if `allowed` and be refused if not; None accepts either."""
        self.log.append(f"  {path} { ({**body, 'payload': sorted(words_in(body))} if 'payload' in body else body)}")
        status, answer = self.call(path, body)
        assert allowed in (None, status < 300), f"{path} should {'succeed' if allowed else 'be refused'}: {status} {answer}"
        return answer

    def attempt(self, path, body, refusals):
        """Like change.  `refusals` says for each error code whether it applies.  Returns None after a refusal."""
        codes = {code for code, applies in refusals.items() if applies}
        answer = self.change(path, body, not codes)
        assert not codes or answer["code"] in codes, f"{path} should be refused with one of {codes}: {answer}"
        self.reach(f"{path} {answer['code'] if codes else 'succeeds'}")
        return None if codes else answer
