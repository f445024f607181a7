"""What 0.5.0 introduced survives a rollback and the upgrade, and works in a mixed cluster: live rooms and exact streams."""
import base64

from releases import NEW, V0_5, Case, command, srv, start, wkproto
from room_moderation import event
from updates import enable_hints

ROOM = {"channel_id": "show", "channel_type": 9}
ANSWER = {"channel_id": "class", "channel_type": 2, "client_msg_no": "answer"}
PAYLOAD = base64.b64encode(b'{"type":1}').decode()
MUTED, SLOWED = 25, 22


class Level5(Case):
    old = V0_5

    def ok(self, node, path, **body):
        status, answer = node.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def viewer(self, node, uid):
        self.ok(node, "/user/token", uid=uid, token=uid, device_flag=0)
        client = wkproto.login(node.tcp, uid, token=uid)
        self.addCleanup(client.close)
        self.assertEqual(client.join("show"), 1)
        return client

    def begin(self, node):
        self.ok(node, "/channel", **ROOM, open=1, slow_mode=3600)
        self.ok(node, "/group/member", **ROOM, member="troll", mute_until=2**31 - 1)
        self.ok(node, "/channel", channel_id="class", channel_type=2, subscribers=["ann", "bot"])
        self.ok(node, "/message/send", **ANSWER, from_uid="bot", payload=PAYLOAD, is_stream=1, wait=1)

    def text(self, node):
        [message] = self.ok(node, "/channel/messagesync", channel_id="class", channel_type=2, login_uid="ann", limit=10,
                            event_summary_mode="full")["messages"]
        return message["event_meta"]["events"][0]["snapshot"]["text"]

    def step(self, writer, reader, stage):
        """The room keeps its rules and delivers, and the answer grows by one digit although its delta is repeated."""
        fan, watcher = self.viewer(writer, f"fan{stage}"), self.viewer(reader, f"watcher{stage}")
        self.assertEqual([fan.say("show", 9, '{"type":1}')["reasonCode"] for _ in range(2)], [1, SLOWED])
        watcher.wait("RECV", fromUid=f"fan{stage}")
        self.assertEqual(self.viewer(writer, "troll").say("show", 9, '{"type":1}')["reasonCode"], MUTED)
        for _ in range(2):
            self.ok(writer, "/message/event", **ANSWER, event_id=f"e{stage}", event_type="stream.delta",
                    payload={"kind": "text", "delta": str(stage)})
        self.assertEqual(self.text(reader), "12345"[:stage])

    def check_views_are_refused(self, node):
        """A leader of 0.5.0 would not know a view, so none may reach it."""
        request = {"channel_id": "class", "channel_type": 2, "login_uid": "ann"}
        for enforce in False, True:
            status, answer = node.post("/channel/messagesync", {**request, "view": "main", "enforce": enforce})
            self.assertEqual((status, "feature level 6" in answer["msg"]), (503, True), answer)
        self.assertEqual(len(self.ok(node, "/channel/messagesync", **request, include=["threads"])["messages"]), 1)

    def test_a_single_node_through_rollback_and_upgrade(self):
        node = start(self.old.server, self.node())
        self.begin(node)
        for stage, program in enumerate((self.old.server, NEW, self.old.server, NEW), 1):
            self.step(start(program, node), node, stage)
        viewer = self.viewer(node, "patient")
        enable_hints(viewer, changes=True)
        command(NEW, node, "upgrade")
        self.ok(node, "/profile/set", **ROOM, extra="Upgraded")     # before the viewer's node has heard any settings
        event(viewer, "room_updated", extra="Upgraded")
        self.step(node, node, 5)
        self.ok(node, "/group/member", **ROOM, member="new", mute_until=-1)     # this one is stored in the new way
        for muted in ["new", "troll"], ["new"]:
            self.assertEqual([mute["uid"] for mute in self.ok(node, "/group/mutes", **ROOM)["mutes"]], muted)
            self.ok(node, "/group/member", **ROOM, member="troll", mute_until=0)

    def test_either_release_serves_a_mixed_cluster(self):
        cluster = self.cluster(NEW, self.old.server, self.old.server).settle()
        new, old, _ = cluster.nodes
        self.begin(old)
        self.step(new, old, 1)
        self.step(old, new, 2)
        status, answer = new.post("/message/pin", {**ANSWER, "message_id": "1", "on": True})
        self.assertEqual((status, "feature level 6" in answer["msg"]), (503, True), answer)
        self.check_views_are_refused(new)
        status, answer = new.post("/group/settings", {**ROOM, "slow_mode": 5})
        self.assertEqual((status, "feature level 6" in answer["msg"]), (503, True), answer)
        for path in "invite", "preview", "join", "settings", "info":
            status, answer = new.post("/group/" + path, {"login_uid": "ann", "channel_id": "class", "code": "0" * 32,
                                                         "history": "all", "include": ["joining"]})
            self.assertEqual((status, "feature level 6" in answer["msg"]), (503, True), answer)
        self.ok(new, "/message/event", **ANSWER, event_id="end", event_type="stream.close", payload={})
        srv.eventually(lambda: self.assertEqual([self.text(node) for node in cluster.nodes], ["12"] * 3))
