"""Each device has its own sign-in.  test/consistency/test_locked_out.py has the same on three nodes with kills."""
import itertools
import json
import subprocess
import time
import unittest
import urllib.parse
from typing import Any

import client_api
import server as srv
import wkproto
from client_api import Caller
from lost_access import has_ended
from pushed import Pushed, devices, register
from signed import new_jwt
from socket_api import Socket

APP, WEB = 0, 1
OF_FLAG_MAX, REVOCATIONS_MAX = 64, 128
numbers = itertools.count()


class Base(unittest.TestCase):
    """The tests of a class share a server, and each has a user of its own."""

    server: srv.Server
    hooks: Pushed

    @classmethod
    def new_server(cls, **options: Any) -> srv.Server:
        server = srv.Server(srv.merged(client_api.OPTIONS, {"search": {"on": False}, "storage": {"sync": False}, **options}),
                            token="manager")
        cls.addClassCleanup(server.close)
        client_api.open_port(server)
        return server

    def setUp(self) -> None:
        self.uid = f"user{next(numbers)}"

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.server.post(path, {"uid": self.uid, **body})
        self.assertEqual(status, 200, answer)
        return answer

    def give(self, device: str, flag: int = APP, **more: Any) -> str:
        token = f"token{next(numbers)}"
        self.ok("/user/token", token=token, device_flag=flag, **({"device_id": device} if device else {}), **more)
        return token

    def jwt(self, **claims: Any) -> str:
        time.sleep(0.002)   # A JWT from the millisecond of a sign-out is revoked too.
        return new_jwt(sub=self.uid, **claims)

    def connect(self, device: str, token: str, flag: int = APP) -> Any:
        client = wkproto.login(self.server.tcp, self.uid, flag=flag, device=device, token=token)
        self.addCleanup(client.close)
        return client

    def admits(self, device: str, token: str, flag: int = APP) -> bool:
        """At a login and on the client API alike, also on its short path, which a second request takes."""
        client = wkproto.Client(self.server.tcp, self.uid, flag=flag, device=f"{device}\t{next(numbers)}", token=token)
        admitted: bool = client.wait("CONNACK")["reasonCode"] == 1
        client.close()
        caller, named = Caller(self.server, self.uid, token, flag), {"X-WK-Device-Id": urllib.parse.quote(device)}
        statuses = [caller.call("/conversation/list", {}, headers=named)[0] for _ in range(2)]
        self.assertEqual(statuses, [200 if admitted else 401] * 2)
        return admitted

    def listed(self) -> list[tuple[str, int]]:
        return sorted((d["device_id"], d["device_flag"]) for d in self.ok("/device/list")["devices"] if d["own_token"])

    def online(self) -> list[dict[str, Any]]:
        rows: list[dict[str, Any]] = self.server.post("/user/onlinestatus", [self.uid])[1]
        return rows

    def farewell(self, client: Any) -> tuple[int, str]:
        frame = client.wait("DISCONNECT")
        return frame["reasonCode"], frame["reason"]


class OneNode(Base):
    @classmethod
    def setUpClass(cls) -> None:
        cls.hooks = Pushed(type("Cleanups", (), {"addCleanup": cls.addClassCleanup}))
        cls.server = cls.new_server(clientApi={"onSockets": True},
                                    webhook={"httpAddr": cls.hooks.url, "focusEvents": ["user.session.status"]}).start()

    def test_a_second_phone_takes_nothing_from_the_first(self) -> None:
        first = self.give("a")
        register(self.server, self.uid, "a")
        Caller(self.server, self.uid, first, APP).ok("/push/register", device_id="voip", provider="fcm", token=self.uid)
        second, _ = self.give("b"), self.give("")
        register(self.server, self.uid, "other")
        shared = self.give("")
        self.assertEqual([self.admits("a", token) for token in (first, second, shared)], [True, False, False])
        self.assertEqual([self.admits("c", token) for token in (first, second, shared)], [False, False, True])
        self.assertFalse(self.admits("a", first, WEB))
        self.assertEqual(set(devices(self.server, self.uid)), {"a", "voip"})

    def test_a_sign_out_ends_exactly_the_device(self) -> None:
        tokens = {"own": lambda name, flag: self.give(name, flag), "jwt": lambda name, flag: self.jwt(device_id=name, device_flag=flag)}
        for kind, token_of in tokens.items():
            with self.subTest(kind):
                self.setUp()
                lost, kept, twin = token_of("a", APP), token_of("ab", APP), token_of("a", WEB)
                tabs = [self.connect("a\t1", lost), self.connect("a" if kind == "own" else "random", lost)]
                self.connect("ab", kept), self.connect("a", twin, WEB)
                for name, token, flag in ("lost", lost, APP), ("kept", kept, APP), ("twin", twin, WEB):
                    Caller(self.server, self.uid, token, flag).ok("/push/register", device_id=name, provider="fcm", token=name + self.uid)
                register(self.server, self.uid, "a")
                self.ok("/user/device_quit", device_flag=APP, device_id="a", reason="lost", reason_code=200)
                self.assertEqual([self.farewell(tab) for tab in tabs], [(200, "lost")] * 2)
                self.assertEqual(sorted((row["device_id"], row["device_flag"]) for row in self.online()), [("a", WEB), ("ab", APP)])
                self.assertEqual(self.listed(), [("a", WEB), ("ab", APP)])
                self.assertEqual(set(devices(self.server, self.uid)), {"kept", "twin"})
                self.assertEqual([self.admits("a", lost), self.admits("z", lost), self.admits("ab", kept)], [False, False, True])
                self.assertEqual(Caller(self.server, self.uid, lost, APP).call("/conversation/list", {})[0], 401)
                self.assertTrue(self.admits("a", token_of("a", APP)))
                self.assertFalse(self.admits("a", lost))

    def test_a_jwt_that_fits_every_kind_ends_for_every_kind(self) -> None:
        lost, kept = self.jwt(device_id="a"), self.jwt(device_id=7)
        elsewhere = self.connect("x", lost, WEB)
        self.ok("/user/device_quit", device_flag=APP, device_id="a")
        self.assertTrue(has_ended(elsewhere))
        self.assertEqual([self.admits("a", lost, WEB), self.admits("a", lost, 9), self.admits("a", kept)], [False, False, True])
        self.assertFalse(self.admits("a", self.jwt(device_id="x" * 129)))

    def test_only_the_back_end_bars_a_device_from_later_shared_tokens(self) -> None:
        shared = self.give("")
        self.ok("/user/device_quit", device_id="barred")
        Caller(self.server, self.uid, shared, APP).ok("/device/quit", device_id="own", kind=APP)
        self.assertEqual([self.admits(name, shared) for name in ("barred", "own", "third")], [False, False, True])
        shared = self.give("")
        self.assertEqual([self.admits(name, shared) for name in ("barred", "own")], [False, True])

    def test_a_socket_makes_requests_as_its_device(self) -> None:
        socket = Socket(self.server, self.uid, self.give("", WEB))
        self.addCleanup(socket.close)
        [own] = json.loads(socket.call("/device/list", {}).body)["devices"]
        self.assertEqual((own["current"], own["own_token"], own["online"]), (True, False, True))

    def test_the_list_shows_who_is_online_and_who_asks(self) -> None:
        began = time.time() * 1000 - 1
        self.give("asleep")
        token = self.jwt(device_id="browser")
        self.connect("1", token, WEB), self.connect("2", token, WEB)
        srv.eventually(lambda: self.assertEqual(self.listed(), [("asleep", APP), ("browser", WEB)]))
        found = Caller(self.server, self.uid, token, WEB).ok("/device/list")["devices"]
        self.assertEqual([(d["device_id"], d["online"], d["connections"], d["current"]) for d in found],
                         [("browser", True, 2, True), ("asleep", False, 0, False)])
        self.assertTrue(all(d["signed_in_ms"] >= began for d in found))
        manager = self.server.call("GET", f"/manager/v1/user/devices?uid={self.uid}", port="manager")[1]
        self.assertEqual(manager, self.ok("/device/list"))
        self.server.call("POST", "/manager/v1/user/kick", {"uid": self.uid, "device_id": "asleep"}, port="manager")
        self.assertEqual(self.listed(), [("browser", WEB)])

    def test_a_master_ends_only_the_other_devices(self) -> None:
        other, _ = self.connect("b", self.give("b")), self.connect("a", self.give("a"))
        self.give("a", device_level=1)
        self.assertEqual(self.farewell(other)[0], 12)
        self.assertEqual([row["device_id"] for row in self.online()], ["a"])

    def test_a_whole_kind_takes_its_devices_along(self) -> None:
        phone, custom, web = self.give("a"), self.give("a", 9), self.give("a", WEB)
        client = self.connect("a", phone)
        self.ok("/user/device_quit", device_flag=APP, reason="all phones")
        self.assertEqual(self.farewell(client), (12, "all phones"))
        self.assertEqual([self.admits("a", phone), self.admits("a", web, WEB)], [False, True])
        self.ok("/user/device_quit")
        self.assertEqual([self.admits("a", custom, 9), self.admits("a", web, WEB), self.listed()], [False, False, []])

    def test_no_bound_revives_a_device(self) -> None:
        shared, revoked, asleep = self.give(""), self.jwt(device_id="lost", device_flag=APP), self.jwt(device_id="asleep", device_flag=WEB)
        self.assertTrue(self.admits("asleep", asleep, WEB))
        self.ok("/user/device_quit", device_flag=APP, device_id="lost")
        tokens = [self.give(f"phone{i}") for i in range(OF_FLAG_MAX + 1)]
        self.assertEqual([self.admits(f"phone{i}", tokens[i]) for i in (0, 1)], [False, True])
        self.assertEqual([self.admits("lost", shared), self.admits("lost", revoked), self.admits("new", shared)], [False, False, True])
        for i in range(REVOCATIONS_MAX + 1):
            self.ok("/user/device_quit", device_id=f"gone{i}")
        self.assertEqual([self.admits("lost", shared), self.admits("lost", revoked), self.admits("gone0", shared)], [False] * 3)
        self.assertEqual([self.admits("phone1", tokens[1]), self.admits("asleep", asleep, WEB)], [True] * 2)
        self.assertEqual([self.admits("new", self.give("")), self.admits("lost", self.jwt(device_id="lost"))], [True] * 2)

    def test_a_session_ends_alone_and_the_webhook_says_why(self) -> None:
        token = self.give("a")
        kicked, replaced, leaving = (self.connect(f"a\t{tab}", token) for tab in range(3))
        sessions = [row["session_id"] for row in self.online()]
        first = min(sessions, key=[e["session_id"] for e in srv.wait_for(lambda: self.events(3))].index)
        self.ok("/user/device_quit", session_id=first, node_id=999)
        self.ok("/user/device_quit", session_id=first, device_flag=WEB)
        self.assertEqual(len(self.online()), 3)
        self.ok("/user/device_quit", session_id=str(first), reason="bye")
        self.assertEqual((self.farewell(kicked), len(self.online())), ((12, "bye"), 2))
        self.connect("a\t1", token)
        leaving.close()
        self.assertTrue(has_ended(replaced))
        closed = [e for e in srv.wait_for(lambda: self.events(7)) if not e["online"]]
        self.assertCountEqual([(e["device_id"], e["close_reason"], e.get("reason_code"), e.get("reason")) for e in closed],
                              [("a", "kicked", 12, "bye"), ("a", "replaced", None, None), ("a", "peer_closed", None, None)])
        self.assertEqual(({e["session_id"] for e in closed}, closed[-1]["total_online_count"]), (set(sessions), 1))

    def events(self, least: int) -> list[dict[str, Any]]:
        found = [event for body in self.hooks.accepted for event in body if event["uid"] == self.uid]
        return found if len(found) >= least else []

    def test_what_names_nothing_signs_nobody_out(self) -> None:
        self.connect("a", self.give("a"))
        for body in ({"device_id": ""}, {"device_id": " "}, {"device_id": "a\t1"}, {"device_id": "x" * 129}, {"session_id": 0},
                     {"device_id": "a", "session_id": 1}, {"node_id": 1}, {"reason": "x" * 513}, {"reason_code": 256}):
            self.assertEqual(self.server.post("/user/device_quit", {"uid": self.uid, **body})[0], 400, body)
        batch = [{"uid": self.uid, "token": "t", "device_id": name} for name in ("b", " c")]
        self.assertEqual(self.server.post("/user/token/batch", {"users": batch})[0], 400)
        self.assertEqual((self.listed(), len(self.online())), ([("a", APP)], 1))

    def test_an_erasure_leaves_no_device(self) -> None:
        token, path = self.give("a"), "/manager/v1/user/erase"
        self.server.call("POST", path, {"uid": self.uid}, port="manager")
        srv.wait_for(lambda: self.server.call("GET", f"{path}?uid={self.uid}", port="manager")[1]["state"] == "done", 120)
        self.assertEqual((self.admits("a", token), self.listed()), (False, []))


class Moving(Base):
    def command(self, server: srv.Server, *arguments: Any) -> None:
        done = subprocess.run([srv.PROGRAM, *map(str, arguments), "--config", server.config], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_a_bundle_has_everything_and_revives_nothing(self) -> None:
        old = self.server = self.new_server().start()
        shared, kept, later, revoked = self.give(""), self.give("kept"), self.give("later"), self.jwt(device_id="signed")
        self.ok("/user/device_quit", device_id="barred")
        self.ok("/user/device_quit", device_id="signed", device_flag=APP)
        signed = self.jwt(device_id="signed")
        Caller(old, self.uid, signed, APP).ok("/push/register", device_id="voip", provider="fcm", token="t")
        before = srv.wait_for(lambda: len(self.listed()) == 3 and self.ok("/device/list"))
        old.stop()
        self.server = self.new_server()
        self.command(old, "export", "--out", old.root / "bundle")
        self.command(self.server, "import", old.root / "bundle")
        self.server.start()
        self.assertEqual(self.ok("/device/list"), before)
        self.assertEqual([self.admits(*one) for one in (("kept", kept), ("signed", signed), ("signed", revoked), ("barred", shared))],
                         [True, True, False, False])
        self.ok("/user/device_quit", device_id="signed")
        self.assertEqual(devices(self.server, self.uid), {})
        self.ok("/user/device_quit", device_id="later")
        self.server.stop()
        self.command(self.server, "import", old.root / "bundle", "--merge")
        self.server.start()
        self.assertEqual([self.admits("later", later), self.admits("kept", kept)], [False, True])
        self.assertEqual(devices(self.server, self.uid), {})

    def test_a_connection_replaces_only_one_of_the_device_that_its_jwt_names(self) -> None:
        self.server = self.new_server().start()
        self.connect("b", self.jwt(device_id="b"))
        self.connect("b", self.jwt(device_id="a"))
        self.assertEqual(sorted(row["device_id"] for row in self.online()), ["a", "b"])

    def test_a_connection_that_a_crash_has_ended_is_reported(self) -> None:
        hooks = Pushed(self)
        self.server = self.new_server(storage={"sync": True}, webhook={"httpAddr": hooks.url, "focusEvents": ["user.session.status"]}).start()
        self.connect("a", self.give("a"))
        self.server.kill()
        self.server.start()
        [closed, *_] = srv.wait_for(lambda: [event for body in hooks.accepted for event in body if not event["online"]])
        self.assertEqual((closed["device_id"], closed["close_reason"]), ("a", "node_lost"))


if __name__ == "__main__":
    unittest.main()
