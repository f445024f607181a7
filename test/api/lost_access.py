"""The ways to lose access, as rows of the matrices of visibility.py and publishing.py.

The user is connected from the web (flag 1), and has push registrations for that browser and for a phone (flag 0).  After the loss,
every outlet of visibility.py shows them nothing, and every way of publishing.py refuses them.  TABLE has what differs.
"""
import itertools
import json
import time
from dataclasses import dataclass
from typing import Any, Callable

import client_api
import server as srv
import visibility
import wkproto
from client_api import Caller
from pushed import Pushed, devices, register
from test_jwt import sign

# farewell: the text of the DISCONNECT, or None if the connection is closed without one, so that the client signs in again.
# notified: the devices that still get push notifications.
TABLE: dict[str, dict[str, Any]] = {
    "ban":             {"code": "user_banned", "login": 19, "farewell": "the user is banned", "notified": set()},
    "console-ban":     {"code": "user_banned", "login": 19, "farewell": "the user is banned", "notified": set()},
    "sign-out":        {"code": "unauthorized", "login": 2, "farewell": "", "notified": set()},
    "web-sign-out":    {"code": "unauthorized", "login": 2, "farewell": "", "notified": {"phone"}},
    "jwt-sign-out":    {"code": "unauthorized", "login": 2, "farewell": "", "notified": {"phone"}},
    "pc-sign-out":     {"code": "unauthorized", "login": 2, "farewell": None, "notified": {"phone", "browser"}},
    "console-kick":    {"code": "unauthorized", "login": 2, "farewell": "", "notified": set()},
    "new-master":      {"code": "unauthorized", "login": 2, "farewell": "账号在其他设备上登录", "notified": {"phone"}},
    "token-expiry":    {"code": "unauthorized", "login": 2, "farewell": None, "notified": {"phone", "browser"}},
    "jwt-expiry":      {"code": "unauthorized", "login": 2, "farewell": None, "notified": {"phone", "browser"}},
    "erasure":         {"code": "unauthorized", "login": 2, "farewell": "the user is erased", "notified": set()},
}
WEB = 1
JWT_GRACE_S = 60
numbers = itertools.count()


def stored(server: Any, uid: str, seconds: int = 0) -> Caller:
    return Caller(server, uid, expire=seconds)


def signed(server: Any, uid: str, seconds: int = 3600) -> Caller:
    return Caller(server, uid, sign(sub=uid, exp=time.time() - JWT_GRACE_S + seconds))


def post(path: str, port: str = "http", subject: str = "uid", **body: Any) -> Callable[[Any, str], None]:
    def call(server: Any, uid: str) -> None:
        status, answer = server.call("POST", path, {subject: uid, **body}, port=port)
        assert status == 200, (path, answer)
    return call


@dataclass(frozen=True)
class Loss:
    token: Callable[..., Caller]
    cause: Callable[[Any, str], None] | None   # None: the token expires


LOSSES = {
    "ban": Loss(stored, post("/channel/info", subject="channel_id", channel_type=1, ban=1)),
    "console-ban": Loss(signed, post("/manager/v1/user/ban", "manager", banned=True)),
    "sign-out": Loss(stored, post("/user/device_quit")),
    "web-sign-out": Loss(stored, post("/user/device_quit", device_flag=WEB)),
    "jwt-sign-out": Loss(signed, post("/user/device_quit", device_flag=WEB)),
    "pc-sign-out": Loss(signed, post("/user/device_quit", device_flag=2)),
    "console-kick": Loss(signed, post("/manager/v1/user/kick", "manager")),
    "new-master": Loss(stored, post("/user/token", token="another", device_flag=WEB, device_level=1)),
    "token-expiry": Loss(stored, None),
    "jwt-expiry": Loss(signed, None),
    "erasure": Loss(signed, visibility.erase),
}


def log_in(test: Any, node: Any, caller: Caller) -> tuple[Any, int]:
    client = wkproto.Client(node.tcp, caller.uid, flag=WEB, token=caller.token, device=f"d{next(numbers)}")
    test.addCleanup(client.close)
    return client, client.wait("CONNACK", 60)["reasonCode"]


def has_ended(client: Any) -> bool:
    """Afterwards `kept` has all that the connection got."""
    client.wait("a frame that does not exist", 60)
    return bool(client.closed.is_set())


def lose(test: Any, server: Any, uid: str, name: str) -> tuple[Caller, list[Any]]:
    """Connects the user to every node, and ends their access.  Returns their credentials and those connections."""
    loss = LOSSES[name]
    for seconds in [3600] if loss.cause else [2, 8, 32]:   # a busy machine needs a longer life of the token to sign in with it
        caller = loss.token(server, uid, *([] if loss.cause else [seconds]))
        logins = [log_in(test, node, caller) for node in getattr(server, "nodes", [server])]
        if all(reason == 1 for _, reason in logins):
            break
    test.assertEqual({reason for _, reason in logins}, {1}, name)
    clients = [client for client, _ in logins]
    if loss.cause:
        loss.cause(server, uid)
    else:
        test.assertTrue(all(client.closed.wait(90) for client in clients), name)
        srv.wait_for(lambda: caller.call("/route", method="GET")[0] == 401)
    return caller, clients


class Scene(visibility.Scene):
    """A member of a group who loses their access while a stream is under way."""

    def __init__(self, test: Any, server: Any, pushed: Pushed, name: str) -> None:
        super().__init__(server, pushed, name, visibility.Reader(2, lambda s: None, reads_on=False))
        self.test, self.clients, self.is_out = test, [self.reader.client], False
        register(server, self.author.uid, "witness", device_flag=2)

    def settle(self, reads: bool) -> None:
        if not self.is_out:
            super().settle(reads)

    def change(self) -> None:
        uid = self.reader.uid
        self.reader.close()
        register(self.server, uid, "browser", device_flag=WEB)
        self.reader.caller, self.clients = lose(self.test, self.server, uid, self.name)
        self.reader.client, *self.reader.showing = self.clients
        self.is_out, self.pushes_before = True, len(self.pushed.accepted)

    def notified(self) -> set[str]:
        """The devices that hear of a new message.  The event of a message names all its devices at once."""
        message = self.backend.ok("/message/send", from_uid="____system", login_uid="", payload="e30=", header={"red_dot": 1})
        event = self.pushed.wait(str(message["data"]["message_id"]))
        return {device["device_id"] for device in event["devices"] if device["uid"] == self.reader.uid}


def check_visibility(test: Any, store: dict[str, Any]) -> None:
    """On what test.serve gives: a server or a cluster.  `store` is the section `files`."""
    pushed = Pushed(test)
    server = client_api.serve(test, {**visibility.OPTIONS, "files": store, "push": {"httpAddr": pushed.url}})
    scenes = [Scene(test, server, pushed, name) for name in LOSSES]
    for s in scenes:
        test.addCleanup(s.close)
        s.begin()
        s.change()
        s.go_on()
    for s in scenes:
        with test.subTest(s.name):
            row = TABLE[s.name]
            test.assertTrue(all(has_ended(client) for client in s.clients))
            farewells = [[one["reason"] for one in client.kept if one["type"] == "DISCONNECT"] for client in s.clients]
            test.assertEqual(farewells, [[] if row["farewell"] is None else [row["farewell"]]] * len(s.clients))
            test.assertEqual(s.notified(), row["notified"])
            if row["code"] != "user_banned":   # a ban can be lifted, so its registrations only rest
                test.assertEqual(set(devices(server, s.reader.uid)), row["notified"])
            cells = {name: visibility.cell_of(s, outlet.read(s, s.reader)) for name, outlet in visibility.OUTLETS.items()
                     if name != "push"}
            cells["any frame"] = visibility.cell_of(s, [(200, repr(client.kept)) for client in s.clients])
            test.assertEqual({name: cell for name, cell in cells.items() if cell not in "x."}, {})
            test.assertEqual(json.loads(s.reader.ask("/conversation/list")[1])["code"], row["code"])
            test.assertEqual(log_in(test, server, s.reader.caller)[1], row["login"])
