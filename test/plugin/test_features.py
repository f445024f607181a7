"""Hooks, calls and management, on one node and on three."""
import json

import fixture
import kit
import server as srv
import three
from fixture import manage


class OneNode(fixture.Case):
    def setUp(self):
        served = self.serve({"plugin": {"timeout": "20s"}}, start=False)
        self.nodes = getattr(served, "nodes", [served])
        self.ids = list(range(1001, 1001 + len(self.nodes)))
        self.first, self.last = self.nodes[0], self.nodes[-1]
        for node in self.nodes:
            fixture.install(node)
        served.start()
        self.assertEqual([self.state(node)["node"] for node in self.nodes], self.ids)

    def expect(self, hook, payloads):
        srv.eventually(lambda: self.assertCountEqual([p for n in self.nodes for p in self.state(n)[hook]], payloads))

    def test_send_and_persist_after(self):
        ann, bob = self.client(self.first, "ann"), self.client(self.last, "bob")
        self.assertEqual(ann.say("bob", 1, b"spam")["reasonCode"], 25)
        ann.say("bob", 1, b"darn it")
        self.assertEqual(bob.wait("RECV")["payload"], b"**** it")
        self.send(self.last, "ann", "bob", b"typing", no_persist=1)
        self.send(self.last, "ann", "bob", b"command", sync_once=1)
        for i in range(20):
            self.send(self.last, "ann", f"user{i}", b"darn")
        self.expect("stored", ["**** it", "command"] + ["darn"] * 20)

    def test_receive(self):
        ann = self.client(self.first, "ann")
        self.client(self.last, "awake")
        for uid in ("bot", "awake", "retired"):
            self.ok(manage(self.last, "/plugin/bind", {"plugin_no": "sample", "uid": uid}))
        ann.say("retired", 1, b"before")
        self.assertEqual(ann.wait("RECV")["payload"], b"re before")
        self.ok(manage(self.first, "/plugin/unbind", {"plugin_no": "sample", "uid": "retired"}))
        self.ok(self.first.post("/user/systemuids_add", {"uids": ["notices"]}))
        for sender, to in (("ann", "retired"), ("bob", "awake"), ("notices", "bot"), ("", "bot"), ("bot", "bot")):
            self.send(self.first, sender, to, b"ignored")
        self.send(self.first, "ann", "bot", b"ignored", sync_once=1)
        self.send(self.first, "ann", "bot", b"unstored", no_persist=1)
        for group, others in (("small", []), ("large", ["awake", "x", "y"])):
            self.ok(self.first.post("/channel", {"channel_id": group, "channel_type": 2,
                                                 "subscribers": ["ann", "bot", *others]}))
            ann.say(group, 2, group.encode())
            self.assertEqual(ann.wait("RECV", channelId=group)["fromUid"], "bot")
        self.expect("received", ["before", "unstored", "small", "large"])

    def test_calls(self):
        plugin = self.plugin(self.first, "caller", "Route")
        for text in "abc":
            plugin.ok("/message/send", None, None, "ann", "bob", 1, text)
        channel = kit.unpack(kit.unpack(plugin.ok("/conversation/channels", "bob"))[1])[1]
        pages = kit.repeated(plugin.ok("/channel/messages", [kit.pack(channel, 1, 0, 2), kit.pack(channel, 1, 3)]))
        self.assertEqual([[kit.unpack(m)[11] for m in kit.repeated(p, 5)] for p in pages], [[b"a", b"b"], [b"c"]])
        nodes = [kit.unpack(n) for n in kit.repeated(plugin.ok("/cluster/config"))]
        self.assertEqual([(n[1], n[2].decode(), n[4]) for n in nodes],
                         [(1001 + i, f"127.0.0.1:{n.ports['cluster']}", 1) for i, n in enumerate(self.nodes)])
        channels = [kit.pack(f"group{i}", 2) for i in range(99)]

        def spread():
            groups = kit.repeated(plugin.ok("/cluster/channels/belongNode", channels))
            self.assertCountEqual([kit.unpack(g)[1] for g in groups], self.ids)
            self.assertCountEqual([c for g in groups for c in kit.repeated(g, 2)], channels)

        srv.eventually(spread)
        get = kit.pack("GET", "/state")
        for node_id in (-1, 0, *self.ids):
            answer = kit.unpack(plugin.ok("/plugin/httpForward", "sample", node_id, get))
            self.assertEqual(json.loads(answer[3])["node"], max(node_id, 1001))
        for path, values, text in (("/plugin/httpForward", ("sample", 7, get), b"node not found"),
                                   ("/plugin/httpForward", ("none", self.ids[-1], get), b"plugin not found"),
                                   ("/cluster/channels/belongNode", (), b"channels is empty"),
                                   ("/message/send", (None, "", "", "", 2, "x"), b"channelId is empty"),
                                   ("/message/send", (None, "", "", "a@b", 2, "x"), b"channelId is special char")):
            self.assertEqual(plugin.call(path, kit.pack(*values)), (1, text))
        self.assertEqual(plugin.call("/close"), (2, b"route not found"))

    def test_streams(self):
        plugin, ann = self.plugin(self.first, "writer"), self.client(self.last, "ann")
        stream = kit.unpack(plugin.ok("/stream/open", None, None, "bot", "ann", 1))[1]
        for chunk, text in (('{"type":1,"content":"Hel"}', b'"Hel"'), ("lo", b'"lo"')):
            plugin.ok("/stream/write", None, stream, None, None, None, None, chunk)
            self.assertIn(text, ann.wait("EVENT", event="stream.delta")["data"])
        plugin.ok("/stream/close", stream)
        self.assertTrue(ann.wait("EVENT", event="stream.finish"))
        self.assertEqual(plugin.call("/stream/close", kit.pack(stream)), (1, b"stream not found"))
        plugin.ok("/stream/open", None, None, "bot", "ann", 1)
        plugin.close()
        self.assertTrue(ann.wait("EVENT", event="stream.error"))

    def test_configure_restart_and_uninstall(self):
        def configure(config):
            return manage(self.first, "/pluginconfig/sample", {"node_id": self.ids[-1], "config": config})

        def listed():
            return self.ok(self.first.call("GET", f"/plugins?type=ai&node_id={self.ids[-1]}"))

        self.plugin(self.last, "no-bot", "Route")
        self.ok(configure({"word": "a", "limit": 3, "api_key": "hunter2"}))
        self.ok(configure({"word": "b", "api_key": "******"}))
        self.assertEqual(configure({"limit": "3"})[1]["msg"], "config.limit must be a number")
        self.assertEqual(configure(None)[0], 400)
        self.assertEqual([(p["node_id"], p["name"], p["status"], p["config"]) for p in listed()],
                         [(self.ids[-1], "sample.wkp", 1, {"word": "b", "api_key": "******"})])
        self.assertEqual(self.state(self.last)["config"], {"word": "b", "api_key": "hunter2"})
        self.assertNotIn("hunter2", self.first.tail(300) + str(manage(self.first, "/manager/v1/audit", None)))
        self.assertEqual(self.last.stop(), 0)
        stopped = fixture.folder(self.last) / "plugindata/sample/stopped"
        stopped.unlink()
        self.assertEqual(self.state(self.last.start())["config"], {"word": "b", "api_key": "hunter2"})
        srv.eventually(listed)
        self.ok(manage(self.first, "/plugin/uninstall", {"plugin_no": "sample", "node_id": self.ids[-1]}))
        self.assertEqual(listed(), [])
        self.assertEqual([n for n in self.nodes if not (fixture.folder(n) / "sample.wkp").exists()], [self.last])
        srv.eventually(lambda: self.assertTrue(stopped.exists()))


class ThreeNodes(three.Running, OneNode):
    pass
