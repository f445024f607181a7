"""Erasure, scrub, the verdict, hooks beside webhooks, and mistakes with the C API."""
import ctypes
import json
import pathlib
import queue
import socket
import time

import wkim
import wkim.sync
from test_application import SMALL
from test_remote import SERVICE, Served
from test_wkim import LIMIT
from wkim import _abi
from wkim.client import SyncClient

# isort: split
from receiver import Receiver

SECRET = b"q7Zx1KpV9wLm3RtY"


class Operations(Served):
    def until(self, condition):
        deadline = time.monotonic() + LIMIT
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def on_disk(self):
        return any(SECRET in path.read_bytes() for path in pathlib.Path(self.data).rglob("*") if path.is_file())

    def test_a_single_node_is_settled_but_may_not_stop_and_verifies_its_data(self):
        service = self.serve()
        for node in service, self.connect():
            self.until(lambda node=node: node.cluster.may_stop().settled)
            answer = node.cluster.may_stop()
            self.assertEqual((bool(answer), answer.may_stop, answer.fault, answer.node), (False, False, False, node.stats().node_id))
            self.assertIn("replica", answer.reason)
        self.assertRaisesRegex(wkim.Error, "EINVAL", self.connect([self.url, self.url + "/"]).cluster.may_stop)
        service.cluster.verify()
        self.until(lambda: service.cluster.verification().done)
        found = service.cluster.verification()
        self.assertEqual((found.differences, found.slots_left, found.finished_ms >= found.started_ms > 0), (0, 0, True))
        self.assertEqual(service.cluster.merge_replicas().disputed_slots, 0)

    def test_a_program_without_http_hears_of_a_report_silences_and_erases(self):
        reports = queue.Queue()
        with wkim.sync.Node(self.data, SMALL, listen="ws://127.0.0.1:0", on_report=reports.put) as node:
            with SyncClient(node.addresses[0], "eve") as eve:
                node.people.report("eve", eve.send("ann", SECRET).message_id, "spam", login_uid="ann")
                [report] = reports.get(timeout=LIMIT)
                self.assertEqual((report.from_uid, report.reporter, report.payload), ("eve", "ann", SECRET))
                node.channel_set(report.from_uid, channel_type=wkim.ChannelType.PERSON, flags=wkim.ChannelFlag.SEND_BAN)
                self.assertRaises(wkim.Refused, eve.send, "bob", "more")
            self.assertRaisesRegex(wkim.Error, "not been erased", node.erasure, "eve")
            node.erase_user(report.from_uid)
        self.assertTrue(self.on_disk())
        with wkim.sync.Node(self.data, SMALL) as node:
            self.until(lambda: node.erasure("eve").done)
            self.assertEqual((node.history("eve", login_uid="ann"), [kept.id for kept in node.people.reports()]), ([], [report.id]))
            node.people.dismiss_reports([report.id])  # an open report outlasts the erasure, with its copy of the message
            node.scrub()
        self.assertFalse(self.on_disk())

    def test_a_remote_node_notifies_erases_and_gets_the_verdict(self):
        self.serve()
        node = self.connect()
        message_id, updates = node.send("ann", "a", from_uid="eve").message_id, node.updates("ann", login_uid="eve")
        updates.edit(message_id, "b")
        for _ in range(2):
            self.assertEqual(updates.edit(message_id, "c", version=1, request_id="r", notify_cmd=True).version, 2)
        self.assertRaises(wkim.Conflict, updates.edit, message_id, "d", notify_cmd=True)
        updates.revoke(message_id, notify_cmd=True)
        self.until(lambda: [json.loads(c.payload)["cmd"] for c in node.commands("ann")] == ["messageUpdated", "messageRevoke"])
        self.assertRaisesRegex(wkim.Error, "uid", node.erase_user, "ann@eve")
        node.erase_user("eve")
        self.until(lambda: node.erasure("eve").done)
        self.assertEqual((node.erasure("eve").messages, node.erasure("eve").slots_total), (3, 4))
        self.assertTrue(node.health().ready)

    def test_the_verdict_covers_other_nodes_without_an_http_port(self):
        def service(i, **more):
            return wkim.sync.Service(env=False, config={
                **SERVICE, "httpOn": False, "rootDir": f"{self.data}/{i}", "cluster.nodeId": i,
                "cluster.addr": f"tcp://127.0.0.1:631{i}", "cluster.joinToken": "a token for this test", **more})

        def problems():
            return {problem.key for problem in first.health().reasons if problem.node == 2}

        first = self.enter(service(1))
        self.assertRaisesRegex(wkim.Error, "no listener", first.address, "httpAddr")
        with service(2, **{"cluster.seed": "127.0.0.1:6311", "cluster.slotReplicaCount": 5}):
            self.until(lambda: "setting_not_used" in problems())
        self.until(lambda: "node_offline" in problems())
        self.assertNotEqual(first.health().verdict, "healthy")

    def receiver(self):
        receiver = Receiver()
        self.addCleanup(receiver.close)
        return receiver

    def test_callbacks_and_the_address_each_get_their_events(self):
        receiver, changes = self.receiver(), queue.Queue()
        node = self.serve({"webhook.httpAddr": receiver.url, "webhook.focusEvents": "msg.notify"}, on_group_change=changes.put)
        group = node.groups.create("Team", ["bob"], login_uid="ann").channel_id
        [change] = changes.get(timeout=LIMIT)
        self.assertEqual((change.action, change.channel_id, change.operator), ("create", group, "ann"))
        node.groups.set_history(group, wkim.GroupHistory.JOINED, login_uid="ann")
        self.assertEqual([change.history for change in changes.get(timeout=LIMIT)], ["joined"])
        node.send("bob", "hello")
        self.until(receiver.messages)
        self.assertEqual(receiver.all("group.change"), [])

    def test_a_callback_gets_the_end_of_a_stream(self):
        ends = queue.Queue()
        node = self.serve({}, on_stream_end=ends.put)
        with node.send_stream("ann", from_uid="bot") as answer:
            answer.write("It is 42")
        [end] = ends.get(timeout=LIMIT)
        self.assertEqual((end.message.from_uid, end.state, end.text, end.private), ("bot", "finished", "It is 42", False))

    def test_a_callback_gets_a_reminder(self):
        reminders = queue.Queue()
        node = self.serve({"webhook.unreadAfter": "1s"}, on_unread=reminders.put)
        node.send("ann", "hello", from_uid="bob")
        [one] = reminders.get(timeout=LIMIT)
        self.assertEqual((one.uid, one.channel_id, one.unread, [m.text for m in one.messages]), ("ann", "bob", 1, ["hello"]))
        self.assertRegex(one.id, "^[0-9a-f]{32}$")

    def test_a_device_signs_in_and_out(self):
        changes = queue.Queue()
        node = self.serve({"tokenAuthOn": True}, on_session_status=changes.put)
        node.device_token_set("ann", "phone", "secret")
        self.assertEqual(node.device_token_check("ann", "secret"), "phone")
        client, attached = socket.socketpair()
        self.addCleanup(client.close)
        node.attach(attached)
        client.sendall(b'{"id":"1","method":"connect","params":{"uid":"ann","token":"secret","deviceId":"phone"}}')
        [opened], [session], [device] = changes.get(timeout=LIMIT), node.online(["ann"]), node.device_list("ann")
        self.assertEqual((opened.session_id, device.device_id, device.connections), (session.session_id, "phone", 1))
        self.assertRaises(ValueError, node.sign_out, "ann", device_id="")
        node.sign_out("ann", device_id="phone", reason="lost")
        [closed] = changes.get(timeout=LIMIT)
        self.assertEqual((closed.close_reason, closed.reason, node.device_list("ann")), ("kicked", "lost", []))

    def test_a_failing_receiver_neither_holds_up_the_other_nor_loses_events(self):
        receiver, stored, offline, works = self.receiver(), [], [], True

        def note(into, messages):
            if not works:
                raise RuntimeError("down")
            into += [message.message_seq for message in messages]

        def start():
            receiver.requests.clear()
            del stored[:], offline[:]
            return self.serve({"webhook.httpAddr": receiver.url, "limits.shards": 2}, on_notify=lambda all_: note(stored, all_),
                              on_offline=lambda event: note(offline, [event.message]))

        def posted():
            return ([m["message_seq"] for m in receiver.messages()], [m["message_seq"] for _, m in receiver.all("msg.offline")])

        node, receiver.status = start(), 503
        for seqs in [1], [1, 2]:
            node.send("bob", "hello", from_uid="ann")
            self.until(lambda seqs=seqs: stored == offline == seqs)
        node.close()
        works, receiver.status = False, 200
        with self.assertLogs("wkim", "ERROR") as logged:
            node = start()
            node.send("bob", "hello", from_uid="ann")
            self.until(lambda: posted() == ([1, 2, 3], [1, 2, 3]) and logged.output)
            works = True
            self.until(lambda: sorted(stored) == sorted(offline) == [1, 2, 3])
        self.assertEqual(posted(), ([1, 2, 3], [1, 2, 3]))
        node.close()
        start().send("bob", "hello", from_uid="ann")
        self.until(lambda: posted() == (stored, offline) == ([4], [4]))

    def test_accessors_take_null(self):
        for name, (_, arguments) in _abi.FUNCTIONS.items():
            if name.startswith(("wkim_reply_", "wkim_queue_", "wkim_node_", "wkim_service_", "wkim_store_", "wkim_user_")):
                result = getattr(wkim.LIB, name)(*(kind() for _, kind in arguments))
                if name.startswith("wkim_reply_") and name not in ("wkim_reply_code", "wkim_reply_error"):
                    self.assertFalse(getattr(result, "n", result), name)
        self.assertEqual(wkim.LIB.wkim_reply_code(None), wkim.ErrorCode.EINVAL)
        self.assertIn(b"timeout", wkim.LIB.wkim_reply_error(None))

    def test_subscriptions_that_lose_events_are_logged(self):
        a, b = ctypes.c_void_p(), ctypes.c_void_p()
        for events in a, b:
            wkim.LIB.wkim_queue_new(ctypes.byref(events))
            self.addCleanup(wkim.LIB.wkim_queue_free, events)
        kind, everything = _abi.ReplyKind.EVENT_MESSAGE, 2**32 - 1
        with self.assertLogs("wkim", "WARNING") as logged, wkim.sync.Node(self.data, SMALL) as node:
            for events, mask in (a, 1 << kind), (a, everything), (b, everything), (b, 1 << kind), (None, 0), (a, kind):
                node._running().call(wkim.LIB.wkim_node_events, events, mask, 0)
            self.until(lambda: "event_mask_empty" in str(logged.output))
        self.assertEqual([str(logged.output).count(word) for word in ("events_replaced", "event_mask_empty")], [2, 1])
