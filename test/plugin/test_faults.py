"""Plugins that hang, disconnect or send nonsense."""
import fixture
import kit
import server as srv
import three

SEND, ROUTE, SYSTEM_ERROR = "/plugin/send", "/plugin/route", 15


class Timeouts(fixture.Case):
    def test_a_hanging_plugin_stalls_nobody_else(self):
        node = self.host(timeout="1s")
        slow, other = self.plugin(node, "slow", "Send", "Route"), self.plugin(node, "other")
        route = self.background(node.call, "GET", "/plugins/slow/x")
        late = slow.next(key=ROUTE)
        other.ok("/message/send", None, None, "ann", "bob", 1, "hi")
        self.assertEqual(self.client(node, "ann").say("bob", 1, b"hi")["reasonCode"], SYSTEM_ERROR)
        self.assertEqual(fixture.manage(node, "/pluginconfig/slow", {"node_id": 1001, "config": {}})[0], 504)
        self.assertEqual(route.result(), (500, "context deadline exceeded"))
        slow.respond(late, kit.pack(200))
        slow.ok("/cluster/config")
        self.assertEqual(fixture.metric(node, "wkim_plugin_send_failures_total"), 1)


class TimeoutsOnThreeNodes(three.Running, Timeouts):
    def host(self, **options):
        cluster = self.serve(start=False)
        node = cluster.nodes[0]
        node.options["plugin"] = {"socketPath": str(fixture.socket_path(node)), **options}
        node.write_config()
        cluster.start()
        return node


class Faults(fixture.Case):
    def test_chain_order_and_fail_open(self):
        node = self.host(timeout="4s", failOpen=["optional"])
        last, _, first = (self.plugin(node, no, "Send", priority=p) for no, p in (("a", 9), ("optional", 0), ("z", -1)))
        bob = self.client(node, "bob")
        self.client(node, "ann").send("bob", 1, b"0")
        for plugin, mark in ((first, b"1"), (last, b"2")):
            call = plugin.next(key=SEND)
            plugin.respond(call, kit.pack(None, None, None, kit.unpack(call.body)[4] + mark))
        self.assertEqual(bob.wait("RECV")["payload"], b"012")

    def test_a_required_plugin_refuses_while_it_is_absent(self):
        node = self.host(required=["filter"])
        ann = self.client(node, "ann")
        enforced = {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "aGk=", "enforce": True}
        self.assertEqual(ann.say("bob", 1, b"before")["reasonCode"], SYSTEM_ERROR)
        self.assertEqual(node.post("/message/send", enforced)[1]["reason"], SYSTEM_ERROR)
        srv.eventually(lambda: self.assertIn("plugin.required", node.tail(100)))
        plugin = self.plugin(node, "filter", "Send")
        sent = self.background(node.post, "/message/send", enforced)
        call = plugin.next(key=SEND)
        plugin.respond(call, call.body)
        self.assertEqual((kit.unpack(call.body)[2], sent.result()[0]), (b"bob", 200))
        plugin.close()
        self.assertEqual(ann.say("bob", 1, b"gone")["reasonCode"], SYSTEM_ERROR)
        self.plugin(node, "filter", "Route")
        self.assertEqual(ann.say("bob", 1, b"without the hook")["reasonCode"], SYSTEM_ERROR)

    def test_responses_out_of_order(self):
        node = self.host()
        plugin, ann, bob = self.plugin(node, "p", "Send"), self.client(node, "ann"), self.client(node, "bob")
        texts = [str(i).encode() for i in range(10)]
        for text in texts:
            ann.send("bob", 1, text)
        for call in reversed([plugin.next(key=SEND) for _ in texts]):
            plugin.respond(call, call.body)
        self.assertEqual([bob.wait("RECV")["payload"] for _ in texts], texts)

    def test_pending_hooks_fail_without_waiting_for_the_timeout(self):
        node = self.host(maxFrame="4KiB")
        ann = self.client(node, "ann")
        for fault in (lambda p, call: p.close(), lambda p, call: p.write(b"nonsense"),
                      lambda p, call: p.write(kit.frame(kit.RESPONSE, b"short")),
                      lambda p, call: p.respond(call, kit.pack(None, None, None, bytes(5000))),
                      lambda p, call: p.respond(call), lambda p, call: p.respond(call, b"\xff"),
                      lambda p, call: p.respond(call, b"failed", status=1),
                      lambda p, call: p.respond(call, kit.pack(None, None, None, "x", 257))):
            plugin = self.plugin(node, "p", "Send")
            seq = ann.send("bob", 1, b"hi")
            fault(plugin, plugin.next(key=SEND))
            self.assertEqual(ann.wait("SENDACK", clientSeq=seq)["reasonCode"], SYSTEM_ERROR)
            plugin.close()
        srv.eventually(lambda: self.assertEqual(node.call("GET", "/plugins")[1][0]["status"], 3))
        self.assertEqual(node.call("GET", "/plugins/p/x"), (400, {"msg": "plugin offline", "status": 503}))
        self.assertEqual(ann.say("bob", 1, b"hi")["reasonCode"], SYSTEM_ERROR)
        self.ok(fixture.manage(node, "/plugin/uninstall", {"plugin_no": "p"}))
        self.assertEqual(ann.say("bob", 1, b"hi")["messageSeq"], 1)

    def test_routes_reach_the_newer_of_two_connections(self):
        node = self.host()
        old, new = self.plugin(node, "p", "Route"), self.plugin(node, "p", "Route")
        headers = [kit.pack("Content-Length", "1"), kit.pack("X-Note", "a\r\n\r\nb")]
        for response, status in ((b"", 502), (b"\xff", 502), (kit.pack(201, headers, "whole"), 201)):
            answer = self.background(node.call, "POST", "/plugins/p/a%20b?k=1+2&k=3", raw=b"\0\xff")
            call = new.next(key=ROUTE)
            self.assertEqual([kit.unpack(call.body)[i] for i in (1, 2, 4, 5)],
                             [b"POST", b"/a b", kit.pack("k", "1 2"), b"\0\xff"])
            old.close()
            new.respond(call, response)
            self.assertEqual(answer.result()[0], status)
        self.assertEqual(answer.result()[1], "whole")

    def test_bad_requests(self):
        node = self.host()
        plugin = self.plugin(node)
        for no in ("", "../x", "a/b", "..", "a\0b", "x" * 256, b"\xff"):
            self.assertIn(b"plugin no ", plugin.call("/plugin/start", kit.pack(no))[1])
        for path in ("/plugin/start", "/plugin/httpForward", "/message/send", "/conversation/channels",
                     "/stream/open", "/stream/write", "/stream/close"):
            self.assertEqual([plugin.call(path, body)[0] for body in (b"", b"\x0a\x7f")], [1, 1], path)
        self.assertEqual(node.call("GET", "/plugins"), (200, []))

    def test_synchronous_hooks(self):
        node = self.host()
        plugin = self.plugin(node, "p", "PersistAfter", "Receive", sync=True)
        self.ok(node.post("/user/update_plugin_no", {"plugin_no": "p", "uid": "bot"}))
        for text in (b"1", b"2"):
            self.send(node, "ann", "bot", text)
            self.assertEqual(kit.unpack(plugin.next(key="/plugin/receive").body)[5], text)
        for text in (b"1", b"2"):
            call = plugin.next(key="/plugin/persist_after")
            self.assertEqual((kit.unpack(kit.unpack(call.body)[1])[11], plugin.inbox), (text, []))
            plugin.respond(call)

    def test_the_backlog_of_a_plugin_that_never_reads_is_bounded(self):
        node = self.host()
        self.plugin(node, "deaf", "PersistAfter")
        sender = self.plugin(node, "sender")
        for _ in range(80):
            sender.ok("/message/send", None, None, "ann", "bob", 1, bytes(900_000))
        self.assertGreater(fixture.metric(node, "wkim_plugin_events_dropped_total"), 0)
