"""The HTTP API of live rooms, and their admins and mutes.  test_viewers.py has SUB and delivery."""
import unittest
from typing import Any

import client_api
import server as srv
import test_export
import wkproto
from access import data_source
from client_api import Caller
from fields import taken
from updates import User, enable_hints

STAGE: dict[str, Any] = {"channel_id": "stage", "channel_type": 9}
SENT, NOT_OPEN, DENIED, TOO_FAST, MUTED = 1, 3, 4, 22, 25
FORBIDDEN, NO_ACCESS, INVALID = (403, "forbidden"), (403, "channel_not_accessible"), (400, "invalid_request")
FLAGS = {"ban", "disband", "send_ban", "large", "allow_stranger"}
OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False}, "storage": {"sync": False}, "api": {"metrics": True}}


class Rooms(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options: Any) -> None:
        self.server = client_api.serve(self, srv.merged(OPTIONS, options))
        self.ann, self.bob, self.eve = (Caller(self.server, uid) for uid in ("ann", "bob", "eve"))
        self.ok("/channel", open=1)

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.server.post(path, {**taken(path, STAGE), **body})
        self.assertEqual(status, 200, answer)
        return answer

    def get(self, path: str, more: str = "") -> Any:
        status, answer = self.server.call("GET", f"{path}?channel_id=stage&channel_type=9{more}",
                                          port="manager" if path.startswith("/manager") else "http")
        self.assertEqual(status, 200, answer)
        return answer

    def settings(self, path: str = "/room/info") -> tuple[Any, Any]:
        info = self.get(path)
        return info.get("open"), info.get("slow_mode")

    def connect(self, uid: str, **more: Any) -> Any:
        client = wkproto.login(self.server.tcp, uid, flag=1, token=Caller(self.server, uid).token, **more)
        self.addCleanup(client.close)
        return client

    def say(self, client: Any) -> int:
        return int(client.say("stage", 9, b"hi")["reasonCode"])

    def test_settings_change_only_when_they_are_named(self) -> None:
        self.start(feed={"on": True})
        self.ok("/channel/info", slow_mode=5)
        self.ok("/channel", large=1)
        for path in "/room/info", "/channel/info", "/manager/v1/channel":
            self.assertEqual(self.settings(path), (1, 5), path)
        self.ok("/group/member", member="eve", mute_until=-1)
        pages: list[Any] = [{"slot": slot, "cursor": ""} for slot in range(4)]

        def next_rows() -> list[Any]:
            pages[:] = self.ok("/feed/read", cursors=[{"slot": p["slot"], "cursor": p["cursor"]} for p in pages])["slots"]
            return [c["data"] for page in pages for c in page["changes"] if c["kind"] == "channel" and c["channel_id"] == "stage"]

        row = srv.wait_for(next_rows)[0]
        self.assertEqual((row["open"], row["slow_mode"], row.get("owner")), (True, 5, None))
        bad: list[tuple[dict[str, Any], str]] = [
            *(({"open": value}, "open") for value in (2, -1, True, "1")),
            *(({"slow_mode": value}, "slow_mode") for value in (3601, -1, 2 ** 32, 0.5)),
            ({"open": 1, "channel_id": "stage____cmd"}, "____cmd")]
        for body, cause in bad:
            for path in "/channel", "/channel/info", "/channel/batch":
                status, answer = self.server.post(path, {"channels": [STAGE | body]} if path == "/channel/batch" else STAGE | body)
                self.assertEqual((status, cause in answer["msg"]), (400, True), (path, body, answer))
        self.ok("/channel/batch", channels=[{**STAGE, "open": 0}])
        self.assertEqual(self.settings(), (0, 5))
        self.ok("/channel", open=1)
        self.ok("/channel/delete", purge=1)
        self.ok("/channel")
        self.assertEqual([self.settings(path) for path in ("/room/info", "/channel/info", "/manager/v1/channel")],
                         [(0, 0), (None, None), (None, None)])
        self.assertEqual(self.server.call("GET", "/room/info?channel_id=none")[1]["code"], "channel_not_found")

    def test_slow_mode_keeps_omitted_flags(self) -> None:
        self.start()
        self.ok("/channel/info", disband=1, send_ban=1, ban=1)
        self.ok("/channel/info", slow_mode=4)
        self.ok("/channel/info", slow_mode=5, ban=0)
        info = self.get("/channel/info")
        self.assertEqual((info["disband"], info["send_ban"], info["ban"], self.settings()), (1, 1, 0, (0, 5)))

    def flags(self) -> set[str]:
        info = self.get("/channel/info")
        return {flag for flag in FLAGS if info[flag]}

    def test_omitted_flags_are_kept(self) -> None:
        self.start()
        self.ok("/channel/info", **dict.fromkeys(FLAGS, 1))
        self.ok("/channel/info", open=1, ban=None)
        self.assertEqual(self.flags(), FLAGS)
        self.ok("/channel/info", disband=0, large=0)
        self.ok("/channel", subscribers=["ann"])
        self.ok("/channel/batch", channels=[STAGE])
        self.assertEqual(self.flags(), {"ban", "send_ban", "allow_stranger"})
        self.ok("/channel", ban=0, send_ban=0, allow_stranger=0)
        self.assertEqual(self.flags(), set())
        for path, body in ("/channel", {"open": 1}), ("/channel/batch", {"channels": [{**STAGE, "open": 1}]}):
            self.ok("/channel/delete")
            self.ok(path, **body)  # creates it again
            self.assertEqual((self.flags(), self.say(self.connect("ann"))), (set(), SENT))

    def test_other_types_refuse_the_settings_of_a_room(self) -> None:
        self.start()
        for name in "open", "slow_mode":
            self.assertEqual(self.server.post("/channel", {**STAGE, "channel_type": 2, name: 1})[1]["field"], name)

    def test_a_room_cannot_hide_its_history(self) -> None:
        def refused(**body: Any) -> None:
            status, answer = self.server.post("/channel", {**STAGE, "ban": 1, **body})
            self.assertEqual((status, "history: joined" in answer["msg"]), (400, True), answer)
            self.assertEqual(self.get("/channel/info")["ban"], 0)

        self.start()
        refused(history="joined")
        self.ok("/channel", open=0, history="joined")
        refused(open=1)
        self.ok("/channel", open=1, history="all")

    def test_a_device_joins_and_leaves_on_both_ports(self) -> None:
        self.start()
        self.assertEqual(self.bob.refusal("/room/join", **STAGE), (409, "not_connected"))
        self.assertEqual(self.bob.ok("/room/leave", **STAGE), {"connections": 0})
        tabs = [self.connect("bob", device=name) for name in ("one", "two")]
        self.assertEqual(self.bob.ok("/room/join", channel_id="stage"), {"connections": 2})
        srv.eventually(lambda: self.assertEqual(self.ann.ok("/room/info", "GET", channel_id="stage"),
                                                {**STAGE, "open": 1, "slow_mode": 0, "viewers": 2}))
        self.assertRegex(self.get("/metrics"), r"(?m)^wkim_room_viewers\S* 2$")
        self.assertEqual(self.ok("/room/leave", uid="bob", device_flag=1, device_id="two"), {"connections": 1})
        User(self.server, "ann", **STAGE).send("first")
        self.assertEqual(tabs[0].wait("RECV", 30)["messageSeq"], 1)
        self.ok("/room/join", uid="bob", device_flag=1, device_id="two")
        User(self.server, "ann", **STAGE).send("second")
        self.assertEqual([tab.wait("RECV", 30)["messageSeq"] for tab in tabs], [2, 2])

        self.connect("eve")
        self.ok("/channel/blacklist_add", uids=["eve"])
        for name, reason in ("stage", DENIED), ("none", NOT_OPEN):
            status, answer = self.eve.call("/room/join", {"channel_id": name})
            self.assertEqual((status, answer["code"], answer["reason"]), (*NO_ACCESS, reason))
            self.assertEqual(self.eve.refusal("/room/info", "GET", channel_id=name), NO_ACCESS)
        self.assertEqual(self.eve.refusal("/room/info", "GET", **STAGE, login_uid="ann")[0], 403)
        self.assertEqual(self.bob.refusal("/room/join", channel_id="stage", channel_type=2), INVALID)
        self.ok("/channel/batch", channels=[{**STAGE, "channel_id": f"r{i}", "open": 1} for i in range(17)])
        self.assertEqual([self.eve.call("/room/join", {"channel_id": f"r{i}"})[0] for i in range(17)], [200] * 16 + [429])

    def check_moderation(self) -> None:
        ann, bob = self.connect("ann"), self.connect("bob")
        enable_hints(ann)
        self.assertEqual(ann.join("stage"), SENT)
        message = str(bob.say("stage", 9, b"rude")["messageId"])
        self.assertEqual(self.ann.refusal("/group/member", **STAGE, member="bob", mute_until=-1), FORBIDDEN)
        self.assertEqual(self.ann.refusal("/message/revoke", **STAGE, message_id=message), (403, "not_author"))
        self.ok("/group/member", member="ann", role="admin")
        self.ann.ok("/group/member", **STAGE, member="bob", mute_until=-1)
        self.ok("/channel/subscriber_add", subscribers=["ann", "bob"])
        self.ok("/channel/subscriber_remove_all")
        self.assertEqual(self.say(bob), MUTED)
        self.assertEqual(self.bob.refusal("/message/reaction", **STAGE, message_id=message, emoji="x", on=True), NO_ACCESS)
        self.ann.ok("/message/revoke", **STAGE, message_id=message)
        self.assertTrue(ann.wait("EVENT", 30, event="message_updated"))
        self.ann.ok("/group/member", **STAGE, member="bob", mute_until=0)
        self.ok("/channel", slow_mode=3600)
        self.assertEqual([self.say(client) for client in (ann, ann, bob, bob)], [SENT, SENT, SENT, TOO_FAST])

    def test_a_room_has_admins_but_no_owner_or_members(self) -> None:
        self.start()
        self.check_moderation()
        self.assertEqual(self.ann.refusal("/group/member", **STAGE, member="bob", role="admin"), FORBIDDEN)
        self.assertEqual(self.ann.refusal("/group/member", **STAGE, member="ann", mute_until=-1), FORBIDDEN)
        for action in "member", "add", "remove", "leave", "disband":
            self.assertEqual(self.ann.refusal("/group/" + action, **STAGE, member="bob", role="owner", uids=["bob"]), INVALID)

    def test_admins_work_with_a_data_source(self) -> None:
        source, lists = data_source(self)
        lists["getBlacklist", "stage"] = ["eve"]
        self.start(datasource=source)
        self.check_moderation()
        self.ok("/group/member", member="eve", role="admin")
        self.assertEqual(self.eve.refusal("/group/member", **STAGE, member="bob", mute_until=-1), NO_ACCESS)
        self.assertEqual(self.eve.refusal("/room/info", "GET", **STAGE), NO_ACCESS)
        self.bob.ok("/conversations/settings", **STAGE, pinned=True)
        User(self.server, "ann", **STAGE).send("news", header={"red_dot": 1})
        self.assertEqual([self.bob.ok("/conversations/unread")["total"] for _ in ("cold", "cached")], [1, 1])

    def test_roles_rest_while_the_room_is_closed_and_end_with_a_purge(self) -> None:
        self.start()
        bob = self.connect("bob")
        self.ok("/group/member", member="ann", role="admin")
        self.ok("/group/member", member="bob", mute_until=-1)
        self.ok("/channel", open=0, subscribers=["ann", "bob"])
        message = str(bob.say("stage", 9, b"free")["messageId"])
        self.assertEqual(self.ann.refusal("/message/revoke", **STAGE, message_id=message), (403, "not_author"))
        self.assertEqual(self.ann.refusal("/group/member", **STAGE, member="bob", mute_until=0), INVALID)
        self.ok("/channel", open=1)
        self.assertEqual(self.say(bob), MUTED)
        self.ok("/channel/delete", purge=1)
        self.ok("/channel", open=1)
        self.assertEqual(self.say(bob), SENT)

    def test_an_erasure_takes_the_role_and_keeps_the_mute_only_as_a_record_of_abuse(self) -> None:
        for keeps in False, True:
            self.start(retention={"keepAbuseRecords": keeps})
            self.ok("/group/member", member="eve", role="admin")
            self.ok("/group/member", member="eve", mute_until=-1)
            self.server.call("POST", "/manager/v1/user/erase", {"uid": "eve"}, port="manager")
            srv.wait_for(lambda: self.server.call("GET", "/manager/v1/user/erase?uid=eve", port="manager")[1]["finished_ms"], 60)
            self.assertEqual(self.say(self.connect("eve")), MUTED if keeps else SENT)
            self.assertEqual(self.eve.refusal("/group/member", **STAGE, member="bob", mute_until=-1), FORBIDDEN)

    def test_an_import_opens_no_hidden_history(self) -> None:
        server = self.serve(start=False)
        bundle = test_export.write(server.root / "bundle", [{"t": "channel", **STAGE, "open": True, "history_joined": True}])
        test_export.run(server, "import", bundle, code=1)
        self.assertIn("cannot have history_joined", (server.root / "data" / "import-left-out.jsonl").read_text())

    def test_a_viewer_reads_and_reports_but_appears_in_no_list(self) -> None:
        self.start()
        self.ok("/channel", subscribers=["eve"])  # as a back-end did before the room was open
        bob = self.connect("bob")
        self.assertEqual((bob.join("stage"), self.say(bob)), (SENT, SENT))
        message = User(self.server, "ann", **STAGE).send("hello")
        self.assertEqual(len(self.bob.ok("/channel/messagesync", **STAGE)["messages"]), 2)
        self.bob.ok("/message/report", **STAGE, message_id=message)
        self.assertEqual(self.bob.refusal("/channel/subscribers", "GET", **STAGE), NO_ACCESS)
        for caller in self.bob, self.eve:
            for path in "/channel/read", "/channel/reads":
                self.assertEqual(caller.refusal(path, **STAGE, **taken(path, {"message_seq": "2"})), (422, "channel_too_large"))
        for path in "/conversations/read", "/conversations/clearUnread":
            self.bob.ok(path, **STAGE, message_seq=2)
            self.assertEqual(self.bob.ok("/conversation/list")["conversations"], [], path)
        self.bob.ok("/conversations/settings", **STAGE, pinned=True)  # one that the user asks for works as usual
        User(self.server, "ann", **STAGE).send("more", header={"red_dot": 1})
        self.bob.ok("/conversations/read", **STAGE, message_seq=3)
        self.assertEqual([c["unread"] for c in self.bob.ok("/conversation/list")["conversations"]], [0])
        trace = self.get("/message/trace", "&message_id=" + message)
        self.assertEqual((trace["stored"]["message_seq"], trace["webhooks"]["msg.offline"], trace.get("receivers")), (2, "off", None))


if __name__ == "__main__":
    unittest.main()
