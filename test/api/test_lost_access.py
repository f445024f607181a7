"""Whoever has lost their access publishes nothing, and their other devices go on.  test/cluster runs the rows of what they see."""
import contextlib
import unittest
from typing import Any

import client_api
import server as srv
import wkproto
from lost_access import LOSSES, TABLE, has_ended, log_in, lose
from publishing import KINDS, WAYS, cells
from pushed import Pushed, say
from test_jwt import sign
from test_publishing import OPTIONS, Scene
from updates import User

APP, WEB, PC, CUSTOM = 0, 1, 2, 9


class Publishing(srv.Running, unittest.TestCase):
    def check(self, server: Any, name: str, kind: str) -> None:
        s = Scene(server, kind, admin=True)
        self.addCleanup(s.close)
        ways = [WAYS[way](s) for rule, way, in_kind in cells() if (rule, in_kind) == ("none", kind)]
        s.watch()
        caller, [client] = lose(self, server, s.user, name)
        for way in ways:
            if "client API" in way.entries:
                self.assertEqual(caller.call(way.route, way.request(way.mark(0)))[1].get("code"), TABLE[name]["code"], way)
            if "socket" in way.entries:
                with contextlib.suppress(OSError):   # it may be closed already
                    client.send(*s.channel.values(), way.payload(way.mark(0)))
        self.assertEqual(log_in(self, server, caller)[1], TABLE[name]["login"])
        self.attempts.append((name, s, client, [way.mark(0) for way in ways]))

    def test_every_way_is_refused(self) -> None:
        self.assertEqual(list(TABLE), list(LOSSES))
        server = client_api.serve(self, OPTIONS)
        self.attempts: list[tuple[str, Scene, Any, list[str]]] = []
        for name in LOSSES:
            for kind in KINDS:
                with self.subTest(name, kind=kind):
                    self.check(server, name, kind)
        for name, s, client, marks in self.attempts:
            self.assertTrue(has_ended(client), name)
            self.assertNotIn(1, [one["reasonCode"] for one in client.kept if one["type"] == "SENDACK"], name)
            seen = s.seen()
            self.assertEqual([mark for mark in marks if mark in seen], [], name)


class Devices(srv.Running, unittest.TestCase):
    def start(self, **options: Any) -> None:
        self.server = client_api.serve(self, {"search": {"on": False}, **options})
        self.backend = User(self.server, "ann")

    def connect(self, uid: str, flag: int, token: str = "", level: int = 0) -> Any:
        if not token:
            self.backend.ok("/user/token", uid=uid, token=(token := "t"), device_flag=flag, device_level=level)
        client = wkproto.login(self.server.tcp, uid, flag=flag, token=token, device=f"d{flag}")
        self.addCleanup(client.close)
        return client

    def online(self) -> set[int]:
        return {one["device_flag"] for one in self.server.post("/user/onlinestatus", ["bob"])[1]}

    def test_a_sign_out_ends_only_the_device_that_it_names(self) -> None:
        self.start()
        kept = [self.connect("bob", APP), self.connect("bob", PC, sign(sub="bob", device_flag=PC))]
        self.connect("bob", WEB, sign(sub="bob"))
        self.backend.ok("/user/device_quit", uid="bob", device_flag=WEB)
        self.assertEqual(self.online(), {APP, PC})
        User(self.server, "ann", channel_id="bob", channel_type=1).send("still here")
        self.assertTrue(all(client.wait("RECV") for client in kept))

    def test_no_flag_means_all_devices_except_for_wukongim_2(self) -> None:
        for compat, left in ([], set()), (["wukongim2"], {WEB, CUSTOM}):
            self.start(compat=compat)
            for flag in APP, WEB, CUSTOM:
                self.connect("bob", flag)
            self.backend.ok("/user/device_quit", uid="bob")
            self.assertEqual(self.online(), left)

    def test_msg_offline_names_a_connected_user_only_for_a_master_device(self) -> None:
        for compat, readers in ([], []), (["wukongim2"], ["jwt", "quit", "web"]):
            hook = Pushed(self)
            self.start(compat=compat, webhook={"httpAddr": hook.url, "focusEvents": ["msg.offline"]})
            self.backend.ok("/channel", subscribers=["ann", "away", "web", "jwt", "asleep", "later", "quit", "awake"])
            for uid in "asleep", "quit":
                self.backend.ok("/user/token", uid=uid, token="t", device_flag=APP, device_level=1)
            for uid in "web", "asleep", "later", "quit":
                self.connect(uid, WEB)
            self.connect("jwt", WEB, sign(sub="jwt"))
            self.connect("awake", APP, level=1)
            self.backend.ok("/user/token", uid="later", token="t", device_flag=APP, device_level=1)
            self.backend.ok("/user/device_quit", uid="quit", device_flag=APP)
            self.assertCountEqual(hook.wait(say(self.backend))["to_uids"], ["away", "asleep", "later", *readers])


if __name__ == "__main__":
    unittest.main()
