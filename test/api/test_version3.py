"""compat: [wukongim3], and the requests of WuKongIM 3 that need no preset."""

import hmac
import json
import unittest
from typing import Any

import receiver
import server as srv
import wkproto

ROOM = {"channel_id": "room", "channel_type": 2}


class Node(srv.Running, unittest.TestCase):
    def start(self, *compat: str, **options: Any) -> None:
        self.node = self.serve({"compat": compat, "cluster": {"slotCount": 4}, **options})
        self.ok("/channel", **ROOM, subscribers=["ann", "bob"])

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.node.call("POST" if body else "GET", path, body or None)
        self.assertEqual(status, 200, answer)
        return answer

    def send(self, uid: str, to: str = "room", kind: int = 2, **more: Any) -> Any:
        return self.ok("/message/send", from_uid=uid, channel_id=to, channel_type=kind, payload="e30=", **more)

    def history(self, uid: str, field: str, to: str = "room", kind: int = 2, **more: Any) -> list[Any]:
        page = self.ok("/channel/messagesync", login_uid=uid, channel_id=to, channel_type=kind, **more)
        return [message[field] for message in page["messages"]]

    def login(self, uid: str, reason: int = 1, **more: Any) -> wkproto.Client:
        client = wkproto.Client(self.node.tcp, uid, flag=1, **more)
        self.addCleanup(client.close)
        self.connack = client.wait("CONNACK")
        self.assertEqual(self.connack["reasonCode"], reason)
        return client

    def refused(self, path: str, **body: Any) -> tuple[int, str]:
        status, answer = self.node.post(path, body)
        return status, answer["code"]


class Preset(Node):
    def test_sends_are_checked_and_answered_with_their_reason(self) -> None:
        self.start("wukongim3")
        sent = self.send("ann", setting=2)
        self.assertEqual((sent["reason"], sent["message_seq"]), (1, 1))
        self.assertEqual([sent["client_msg_no"]], self.history("ann", "client_msg_no"))
        self.ok("/channel/blacklist_add", **ROOM, uids=["bob"])
        refusals = self.send("eve"), self.send("bob"), self.send("ann", "nowhere"), self.send("", sender_uid="eve")
        self.assertEqual([r["reason"] for r in refusals], [3, 4, 5, 3])
        self.assertEqual(self.history("ann", "setting"), [2])
        self.ok("/user/systemuids_add", uids=["help"])
        exempt = self.send("help"), self.send(""), self.send("eve", enforce=False), self.send("eve", device_id="____device")
        self.assertEqual([r["reason"] for r in exempt], [1] * 4)
        self.assertEqual(self.send("eve", "", 0, subscribers=["ann"], sync_once=1)["reason"], 1)
        status, answer = self.node.post("/message/send", ROOM)
        self.assertEqual(status, 400)
        self.assertIn("payload", answer["error"])

    def test_reads_are_checked(self) -> None:
        self.start("wukongim3")
        self.send("ann")
        self.ok("/channel/subscriber_add", **ROOM, subscribers=["cat"])
        self.ok("/conversations/delete", **ROOM, uid="bob")
        self.send("ann")
        self.assertEqual([self.history(uid, "message_seq") for uid in ("ann", "bob", "cat")], [[1, 2], [2], [2]])
        self.assertEqual(self.refused("/channel/messagesync", **ROOM, login_uid="eve")[0], 400)
        self.assertEqual(self.refused("/channel/messagesync", **ROOM, login_uid="eve", enforce=True)[0], 403)
        self.assertEqual(self.history("eve", "message_seq", enforce=False), [1, 2])

        def found(**body: Any) -> list[int]:
            ids = self.history("ann", "message_id")
            return [m["message_seq"] for m in self.ok("/messages", **ROOM, message_seqs=[2, 1, 2], message_ids=ids, **body)["messages"]]

        self.assertEqual([found(login_uid=uid) for uid in ("ann", "bob", "cat")], [[1, 2], [2], [2]])
        self.assertEqual([found(), found(login_uid="eve", enforce=False)], [[1, 2]] * 2)
        self.assertEqual(self.refused("/messages", **ROOM, login_uid="eve", message_seqs=[1])[0], 400)
        self.assertEqual(self.refused("/messages", **ROOM, login_uid="eve", message_seqs=[1], enforce=True)[0], 403)
        self.assertEqual(self.ok("/channel/messagesyncbatch", login_uid="eve", items=[ROOM], enforce=True)["items"][0]["messages"], [])
        self.ok("/channel/delete", **ROOM)
        self.assertEqual(self.ok("/conversation/list", uid="ann")["conversations"], [])

    def test_commands_are_bound_in_batches(self) -> None:
        self.start("wukongim3", clients={"systemContent": True})
        uids = [f"u{i}" for i in range(100)]

        def commands(*users: str) -> list[int]:
            return [len(self.ok("/message/sync", uid=uid)) for uid in users]

        self.ok("/message/cmd/bind", **ROOM, uids=uids)
        self.ok("/message/cmd/unbind", **ROOM, uids=uids[:2])
        self.send("ann", sync_once=1)
        self.assertEqual(commands("u0", "u1", "u2", "u99"), [0, 0, 1, 1])
        self.ok("/message/cmd/bind", subscribers=["cat", "dan"])
        self.send("ann", "", 0, subscribers=["cat", "dan"], sync_once=1)
        self.assertEqual(commands("cat", "dan"), [1, 1])
        self.ok("/message/cmd/unbind", subscribers=["cat", "dan"])
        self.assertEqual(commands("cat", "dan"), [0, 0])
        for body in ({"uids": uids}, {**ROOM, "uids": [" "]}, {**ROOM, "subscribers": uids}, {**ROOM, "uids": uids * 101},
                     {**ROOM, "uid": "eve", "uids": "no list"}):
            self.assertEqual(self.node.post("/message/cmd/bind", body)[0], 400, body)

    def test_channel_ids_and_the_offline_rule(self) -> None:
        hooks = receiver.Receiver()
        self.addCleanup(hooks.close)
        self.start("wukongim3", clients={"systemContent": True}, webhook={"httpAddr": hooks.url})
        self.login("bob")
        self.send("ann", "ann@bob", 1)
        offline = srv.wait_for(lambda: hooks.all("msg.offline"))[0][1]
        self.assertEqual((offline["channel_id"], offline["to_uids"]), ("bob@ann", ["ann"]))
        self.assertEqual(srv.wait_for(hooks.messages)[0]["channel_id"], "bob@ann")
        self.assertEqual(self.history("bob", "channel_id", "ann", 1), ["ann"])
        self.ok("/message/cmd/bind", **ROOM, uid="bob")
        self.send("ann", sync_once=1)
        self.assertEqual(srv.wait_for(lambda: self.ok("/message/sync", uid="bob"))[0]["channel_id"], "room")
        self.ok("/channel", channel_id="team", channel_type=12, member_specs=[{"uid": uid, "role": "human"} for uid in ("ann", "cat")])
        self.send("ann", "team", 12)
        [in_team] = srv.wait_for(lambda: [body for _, body in hooks.all("msg.offline") if body["channel_id"] == "team"])
        self.assertEqual(in_team["to_uids"], ["cat"], "an agent group never names the sender")

    def test_each_reader_of_an_event_sees_the_peer(self) -> None:
        self.start("wukongim3")
        readers = {"bob": self.login("ann"), "ann": self.login("bob")}
        sent = self.send("ann", "bob", 1, setting=2, client_msg_no="s")
        stream = {"channel_id": "bob", "channel_type": 1, "from_uid": "ann", "client_msg_no": "s"}
        self.ok("/message/event", **stream, event_id="1", event_type="stream.delta", payload={"kind": "text", "delta": "x"})
        for peer, client in readers.items():
            data = json.loads(client.wait("EVENT")["data"])
            self.assertEqual((data["channel_id"], data["message_id"]), (peer, sent["message_idstr"]))

    def test_updating_a_channel_keeps_its_bans(self) -> None:
        self.start("wukongim3")
        ann = self.login("ann")
        self.ok("/user/send_ban", uid="ann", send_ban=1)
        for flags, reason in ({"allow_stranger": 1}, 25), ({"send_ban": 0}, 1):
            self.ok("/channel/info", channel_id="ann", channel_type=1, **flags)
            self.assertEqual((ann.say("room", 2, b"{}")["reasonCode"], self.send("ann")["reason"]), (reason, reason))
            command = self.ok("/message/send", from_uid="ann", subscribers=["bob"], header={"sync_once": 1}, payload="e30=")
            self.assertEqual((self.send("ann", device_id="____device")["reason"], command["reason"]), (reason, reason))
        self.ok("/channel/delete", **ROOM)
        self.ok("/channel", **ROOM)
        self.ok("/channel/batch", channels=[ROOM])
        self.assertEqual(self.send("ann")["reason"], 24)

    def test_the_list_is_paged_by_activation(self) -> None:
        self.start("wukongim3", storage={"sync": False})
        peers = [f"u{i:02}" for i in range(20)]
        for peer in peers:
            self.send(peer, "ann", 1)

        def activation(peer: str) -> Any:
            self.ok("/conversations/clearUnread", uid="ann", channel_id=peer, channel_type=1)
            return [(row["channel_id"], row["active_at"]) for row in self.ok("/conversation/list", uid="ann", limit=2)["conversations"]]

        activated = ["u03", "u17", "u09", "u19", "u00"]
        for peer in activated:  # Two activations can fall into one millisecond.
            srv.wait_for(lambda peer=peer: (first := activation(peer))[0][0] == peer and first[0][1] > first[1][1])
        self.ok("/conversations/clearUnread", uid="ann", channel_id="nobody", channel_type=1)
        for limit in 1, 3, 20:
            page, listed = {"next_cursor": ""}, []
            while "next_cursor" in page:
                page = self.ok("/conversation/list", uid="ann", limit=limit, cursor=page["next_cursor"])
                listed += [row["channel_id"] for row in page["conversations"]]
            self.assertEqual(listed, activated[::-1] + [peer for peer in peers if peer not in activated])
        self.assertEqual([row["channel_id"] for row in self.ok("/conversation/sync", uid="ann", msg_count=1)][:5], activated[::-1])

    def test_each_attempt_is_signed_anew_and_the_moderator_has_its_own_secret(self) -> None:
        hooks = receiver.Receiver()
        self.addCleanup(hooks.close)
        hooks.status = 500
        moderator = {"enabled": True, "http_addr": hooks.url, "secret": "second", "on_error": "allow", "timeout": "20s"}
        self.start("wukongim3", webhook={"httpAddr": hooks.url, "secret": "first", "focusEvents": ["msg.notify"], "before_send": moderator})
        self.send("ann")
        srv.wait_for(lambda: len({headers["X-WK-Timestamp"] for headers, _ in hooks.all("msg.notify", accepted=False)}) > 1)
        secrets = set()
        for path, headers, body, _ in list(hooks.requests):
            secrets.add(secret := b"second" if "before_send" in path else b"first")
            signed = headers["X-WK-Timestamp"].encode() + b"." + body
            self.assertEqual(headers["X-WK-Signature"], "sha256=" + hmac.new(secret, signed, "sha256").hexdigest())
        self.assertEqual(len(secrets), 2)

    def test_an_edit_needs_a_reader_and_an_agent_answers_in_the_pair(self) -> None:
        self.start("wukongim3")
        edit = {**ROOM, "message_id": self.send("ann")["message_idstr"], "payload": "WzFd", "expected_version": "0", "request_id": "r",
                "expected_content_epoch": "0"}
        self.assertEqual(self.refused("/message/update", **edit, login_uid="eve"), (403, "channel_not_accessible"))
        self.assertEqual(self.refused("/message/update", **edit, login_uid="bob", enforce=True), (403, "not_author"))
        self.assertEqual([self.send(uid, "ann@bot", 11)["message_seq"] for uid in ("ann", "bot", "eve")], [1, 2, 0])

    def test_keys_and_switches_override_the_preset(self) -> None:
        self.start("wukongim3", "-checkedSends", channel={"createIfNoExist": True})
        self.assertEqual(self.send("eve", "nowhere")["reason"], 1)
        self.login("ann", version=6)
        self.assertEqual(self.connack["serverVersion"], 6)


class Everybody(Node):
    def setUp(self) -> None:
        self.start()

    def test_sender_uid_is_read_and_member_specs_refused(self) -> None:
        self.assertNotIn("reason", self.send("", sender_uid="eve"))
        self.send("bob", sender_uid="eve")
        body = {**ROOM, "reset": 1, "member_specs": [{"uid": "ann"}]}
        for path, request in ("/channel", body), ("/channel/subscriber_add", body), ("/channel/batch", {"channels": [body]}):
            status, answer = self.node.post(path, request)
            self.assertEqual(status, 400)
            self.assertIn("member_specs", answer["msg"])
        self.assertEqual(self.history("ann", "from_uid", enforce=True), ["eve", "bob"])

    def test_send_ban_holds_for_a_connected_client(self) -> None:
        ann = self.login("ann")
        targets: list[tuple[str, dict[str, Any], list[int]]] = [
            ("/user/send_ban", {"uid": "ann"}, [25, 25]),
            ("/channel/send_ban", ROOM, [25, 1]),
            ("/channel/send_ban", {"channel_id": "ann@bob", "channel_type": 1}, [1, 25]),
        ]
        for path, target, banned in targets:
            for on, version, reasons in (1, "1", banned), (1, "1", banned), (0, "2", [1, 1]):
                data = self.ok(path, **target, send_ban=on)["data"]
                self.assertEqual(data, {**target, "send_ban": on, "send_ban_version": version})
                self.assertEqual([ann.say(*to, b"{}")["reasonCode"] for to in (("room", 2), ("bob", 1))], reasons)

    def test_send_ban_counts_every_change_and_leaves_other_flags(self) -> None:
        path, query = "/channel/send_ban", "?channel_id=room&channel_type=2"
        self.ok("/channel/info", **ROOM, send_ban=1)
        self.ok("/channel/info", **ROOM, large=1, send_ban=0)
        self.assertEqual(self.refused(path, **ROOM, send_ban=1, expected_version="0"), (409, "version_conflict"))
        self.assertEqual(self.ok(path, **ROOM, send_ban=1, expected_version="2"), self.ok(path + query))
        self.assertEqual(self.ok("/channel/info" + query)["large"], 1)
        self.assertEqual(self.refused(path, channel_id="x", channel_type=2, send_ban=1), (404, "channel_not_found"))
        bad: dict[str, Any]
        for bad in {"send_ban": None}, {"send_ban": 2}, {"channel_type": 1}, {"channel_id": "a____cmd"}, {"expected_version": "x"}:
            self.assertEqual(self.refused(path, **{**ROOM, "send_ban": 0, **bad}), (400, "invalid_request"), bad)
        self.ok("/channel/delete", **ROOM)
        self.assertEqual(self.refused(path, **ROOM, send_ban=0), (409, "channel_disbanded"))


class SystemSender(Node):
    def senders(self, *compat: str, **options: Any) -> list[str]:
        """What a client in camelCase and one in snake_case get as the sender of the system account's message."""
        self.start(*compat, cluster={"slotCount": 1}, storage={"sync": False}, **options)
        clients = [wkproto.JsonClient(self.node.tcp, "ann"), wkproto.JsonClient(self.node.tcp, "bob", device_flag=0)]
        for client, uid in zip(clients, ("ann", "bob"), strict=True):
            self.addCleanup(client.close)
            self.send("____system", uid, 1)
        return [client.next()["params"]["fromUid"] for client in clients]

    def test_it_is_empty_in_both_forms(self) -> None:
        self.assertEqual(self.senders(), ["", ""])
        self.assertEqual(self.senders("easySdk"), ["", ""])

    def test_a_key_names_it(self) -> None:
        self.assertEqual(self.senders(proto={"namedSystemSender": True}), ["____system", "____system"])


class Repeats(Node):
    def test_without_repeats_a_message_comes_once_and_a_client_that_falls_behind_is_closed(self) -> None:
        self.start(messageRetry={"on": False, "interval": "200ms", "scanInterval": "50ms"}, api={"metrics": True})
        ann = self.login("ann", ack=False)
        for seq in 1, 2, 3:
            self.send("bob")
            self.assertEqual(ann.wait("RECV")["messageSeq"], seq)
        srv.eventually(lambda: self.assertRegex(self.ok("/metrics"), r"\nwkim_recvack_pending\S* 0\n"))
        self.assertTrue(ann.ping())
        self.assertIsNone(ann.wait("RECV", 0))
        self.assertNotRegex(self.ok("/metrics"), r"\nwkim_retry_(exhausted_)?total\S* [1-9]")

        self.start(messageRetry={"on": False, "interval": "1h"}, storage={"sync": False})
        ann = self.login("ann", ack=False)
        for _ in range(20):  # 16 MiB may be unacknowledged
            self.ok("/message/send", from_uid="bob", **ROOM, payload="AAAA" * 330_000)
        self.assertIsNotNone(ann.wait("CLOSED"))


if __name__ == "__main__":
    unittest.main()
