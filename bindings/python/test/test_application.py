"""The service, callbacks, conversations, streams, the cluster and storage.  test_wkim.py runs these too."""
import asyncio
import copy
import dataclasses
import http.client
import json
import os
import pathlib
import pickle
import queue
import socket
import threading
import time
import unittest.mock

import wkim
import wkim.sync
from test_wkim import ANY_PORT, LIMIT, SUCCESS, USUAL_PORT, Folder

GROUP = wkim.ChannelType.GROUP
SMALL = {"cluster.slotCount": 4, "tokenAuthOn": False}


async def until(condition):
    while not condition():
        await asyncio.sleep(0.02)


def run(coroutine):
    asyncio.run(asyncio.wait_for(coroutine, 2 * LIMIT))


class Calls(Folder):
    """test_remote.py runs these with a remote `node`; `host` is always the embedded one."""

    def setUp(self):
        super().setUp()
        self.node = self.host = wkim.sync.Node(self.data + "/data", SMALL, listen=ANY_PORT).__enter__()
        self.addCleanup(self.node.close)

    def say(self, *texts):
        return [self.node.send("bob", text, from_uid="alice", flags=wkim.Flag.RED_DOT) for text in texts]

    def test_conversations_differ_if_their_recents_do(self):
        [sent] = self.say("at 5")
        [before] = self.node.conversations("bob")
        self.assertEqual({before}, set(self.node.conversations("bob")))
        self.node.updates("bob", login_uid="alice").revoke(sent.message_id)
        [after] = self.node.conversations("bob")
        self.assertNotEqual(before, after)
        self.assertEqual(len({before, after}), 2)
        self.assertEqual({wkim.Conversation(**vars(after))}, {after})
        self.assertEqual(pickle.loads(pickle.dumps(after)).last_message, after.recents[0])
        self.assertIsNone(dataclasses.replace(after, recents=()).last_message)

    def test_a_copy_of_a_refusal_keeps_a_reason_of_the_program(self):
        for number in 11, 200:
            error = pickle.loads(pickle.dumps(wkim.Refused(-1, "no", number)))
            self.assertEqual((type(error.reason), error.reason), (wkim.Reason, number))

    def test_conversations_have_recents_and_are_marked_read(self):
        node, alice = self.node, [wkim.ChannelPosition("alice")]
        self.say("one", "two", "three")
        [chat] = node.conversations("bob", recents=2)
        self.assertEqual((chat.unread, [m.text for m in chat.recents]), (3, ["three", "two"]))
        self.assertEqual(node.conversations("bob", exclude_types=[1]), [])
        [chat] = node.conversations("bob", recents=5, known=[wkim.ChannelPosition("alice", message_seq=2)])
        self.assertEqual([m.text for m in chat.recents], ["three"])
        node.unread_set("bob", "alice", 1)
        self.assertEqual(node.conversations_get("bob", alice)[0].unread, 1)
        node.mark_read("bob", "alice")
        self.assertEqual(node.unread("bob").messages, 0)
        self.assertEqual(node.conversations_retry("bob", alice)[0].last_message.text, "three")
        self.assertEqual(len(node.conversation_channels("bob")), 1)
        node.conversation_delete("bob", "alice")
        node.conversation_activate("bob", "carol")
        chats, page, _ = node.conversation_changes("bob")
        self.assertEqual([c.channel_id for c in chats if c.state == wkim.ConversationState.LIVE], ["carol"])
        self.assertFalse(page.more)

    def test_enforced_reads_hide_what_the_user_deleted(self):
        node, alice, bob = self.node, [wkim.ChannelPosition("alice")], {"login_uid": "bob"}
        self.say("deleted")
        node.conversation_delete("bob", "alice")
        self.say("shown")
        self.assertEqual(node.check_access("alice", login_uid="bob", action=wkim.Action.SEND), 2)
        for messages in (node.history("alice", **bob), node.find("alice", seqs=[1, 2], **bob),
                         node.conversations_get("bob", alice, recents=5)[0].recents,
                         node.conversations_retry("bob", alice)[0].recents):
            self.assertEqual([m.text for m in messages], ["shown"])
        with self.assertRaises(wkim.Refused) as refused:
            node.message_events("closed", "no", channel_type=GROUP, **bob)
        self.assertEqual(refused.exception.refusal, "channel_not_accessible")

    def test_tokens_and_attachments(self):
        s3 = {"publicUrl": "https://127.0.0.1:1", "bucket": "chat", "accessKey": "a", "secretKey": "s"}
        config = {**SMALL, "tokenAuthOn": True, **{"files.s3." + key: value for key, value in s3.items()}}
        with wkim.sync.Node(self.data + "/files", config) as node:
            node.token_set("ann", "apple")
            node.check_token("ann", "apple")
            self.assertRaises(wkim.Refused, node.check_token, "ann", "pear")
            file = node.file_upload("bob", 3, "image/png", login_uid="ann")
            self.assertEqual(file.file_id[:33], wkim.file_prefix("ann"))
            self.assertIn(file.file_id, node.file_links("ann", [file.file_id], login_uid="bob")[0].url)
            self.assertIn("cat.png", node.file_links("ann", [file.file_id], login_uid="bob", names=["cat.png"])[0].url)
            node.configure("files.s3.sessionToken", "renewed")
            self.assertIn("X-Amz-Security-Token=renewed&", node.file_links("ann", [file.file_id], login_uid="bob")[0].url)
            self.assertRaises(wkim.Error, node.configure, "files.s3.secretKey", "")

    def test_a_plain_node_needs_an_address_for_its_folder(self):
        config = {**SMALL, "files.dir": self.data + "/attachments"}
        with self.assertLogs("wkim", "WARNING") as logged, wkim.sync.Node(self.data + "/plain", config) as node:
            with self.assertRaisesRegex(wkim.Error, "files.publicUrl"):
                node.file_upload("bob", 3, "image/png", login_uid="ann")
        self.assertRegex(" ".join(logged.output), "config_ignored.*files.dir")
        with wkim.sync.Node(self.data + "/plain", {**config, "files.publicUrl": "https://example.com/im"}) as node:
            file = node.file_upload("bob", 3, "image/png", login_uid="ann")
        self.assertEqual(file.url.split("?")[0], "https://example.com/im/files/" + file.file_id)

    def test_an_enforced_edit_is_offered(self):
        def on_send(offer):
            return wkim.Replace("%s to %s: %d" % (offer.text, offer.channel_id, offer.message_id))

        with wkim.sync.Node(self.data + "/moderated", SMALL, listen=ANY_PORT, on_send=on_send) as node:
            message_id = node.send("bob", "old", from_uid="alice").message_id
            node.updates("bob", login_uid="alice").edit(message_id, "new", enforce=True)
            self.assertEqual(node.history("alice", login_uid="bob")[0].text, "new to bob: %d" % message_id)

    def test_changes_reach_subscribers_and_the_cursor(self):
        node, kind = self.node, wkim.ChangeKind
        alice = node.updates("bob", login_uid="alice")
        message_id = self.say("one", "two", "three")[2].message_id
        cursor, changes = alice.catch_up().cursor, self.host.changes()
        alice.edit(message_id, "new")
        alice.react(message_id, "+")
        alice.mark_read(2)
        alice.revoke(message_id)
        node.delete(node.history("bob", login_uid="alice")[1])
        node.history_delete("alice@bob", 1)
        for expected in [(kind.EDITED, 3), (kind.REACTION, 3), (kind.READ, 2), (kind.RECALLED, 3), (kind.DELETED, 2),
                         (kind.TRIMMED, 1)]:
            change = next(changes)
            self.assertEqual((change.kind, change.message_seq), expected)
        page = alice.catch_up(cursor)
        self.assertEqual((page.deleted, page.deleted_to_seq, len(page.messages)), ([2], 1, 1))

    def test_users_and_the_back_end_pin_messages(self):
        alice = self.node.updates("bob", login_uid="alice")
        message_id = self.say("one")[0].message_id
        cursor = alice.catch_up_with_pins().cursor
        self.assertFalse(alice.catch_up_with_pins(cursor).pins_changed)
        for change in lambda: alice.pin(message_id), lambda: self.node.pin("alice@bob", message_id, False):
            change()
            page = alice.catch_up_with_pins(cursor)
            self.assertTrue(page.pins_changed)
            cursor = page.cursor
        self.assertRaises(wkim.Refused, self.node.updates("alice@bob", login_uid="eve").pin, message_id)
        self.assertRaisesRegex(wkim.Error, "login_uid", self.node.updates("alice@bob", login_uid="").pin, message_id)

    def test_a_stream_is_closed_or_ends_with_an_error(self):
        with self.node.send_stream("bob", from_uid="bot") as stream:
            stream.write("Hello ")
            stream.write("你好")
        self.assertEqual(self.node.conversations("bob")[0].last_message.stream_text, "Hello 你好")
        self.assertRaises(wkim.Refused, stream.write, "late")
        with self.assertRaises(KeyError), self.node.send_stream("team", channel_type=GROUP, client_msg_no="n"):
            raise KeyError
        self.assertEqual([e.event_type for e in self.node.message_events("team", "n", channel_type=GROUP)],
                         ["stream.error"])

    def test_a_stream_keeps_what_others_write_and_joins_halves(self):
        def put(stream, kind, **payload):
            self.node.event_put("bob", stream.sent.client_msg_no, "stream." + kind, {"kind": "text", **payload}, from_uid="bot")
        for kind, payload, more, wanted in [("delta", {"delta": " "}, " b", "a🙂  b"), ("delta", {"delta": "!"}, "", "a🙂!"),
                                            ("snapshot", {"text": "a"}, "b", "ab"), ("snapshot", {"text": "*****"}, "", "*****")]:
            with self.node.send_stream("bob", from_uid="bot") as stream:
                for piece in "a\ud83d", None, "\ude42":
                    stream.write(piece)
                put(stream, kind, **payload)
                if more:
                    stream.write(more)
            self.assertEqual(self.node.history("bot", login_uid="bob")[-1].stream_text, wanted)

    def test_a_stream_is_enforced_stopped_and_reported(self):
        with self.node.send_stream("bob", from_uid="bot", enforce=True) as stream:
            stream.write("a threat")
            event = ("bot", stream.sent.client_msg_no)
            with self.assertRaises(wkim.Refused) as refused:
                self.node.event_put(*event, "stream.delta", {"kind": "text", "delta": "x"}, from_uid="bot", login_uid="bob")
            self.assertEqual(refused.exception.refusal, "not_author")
            self.assertRaisesRegex(wkim.Error, "login_uid", self.node.event_put, *event, "stream.cancel", login_uid="")
            self.node.people.report("bot", stream.sent.message_id, login_uid="bob")
            self.node.event_put("bob", event[1], "stream.snapshot", {"kind": "text", "text": "kind"}, login_uid="bot")
            self.node.people.report("bot", stream.sent.message_id, login_uid="bob")
            self.node.event_put(*event, "stream.cancel", from_uid="bot", login_uid="bob")
            self.assertRaisesRegex(wkim.Refused, "cancelled", stream.write, "late")
        reports = [copy.deepcopy(report) for report in self.node.people.reports()]
        self.assertEqual(sorted((r.stream_text, r.edited) for r in reports), [("a threat", False), ("kind", True)])
        self.assertEqual(wkim.Report(**vars(reports[0])), reports[0])

    def test_commands_wait_until_they_are_acknowledged(self):
        self.node.send_command(["bob"], b"refresh")
        [command] = self.node.commands("bob")
        self.assertEqual(command.payload, b"refresh")
        self.node.commands_ack("bob", command.message_seq)
        self.node.commands_bind("bob", "team")
        self.node.send("team", b"bound", channel_type=GROUP, flags=wkim.Flag.SYNC_ONCE)
        self.assertEqual([c.payload for c in self.node.commands("bob")], [b"bound"])

    def test_the_feed_resumes_at_the_acknowledgement(self):
        with wkim.sync.Node(self.data + "/feed", {"cluster.slotCount": 1, "feed.on": True}) as node:
            node.feed.ack("sink", 0, node.feed.read(0, node.feed.read(0)["cursor"])["cursor"])
            sent = node.send("team", "hello", channel_type=GROUP)
            [change] = node.feed.read(0, consumer="sink")["changes"]
            self.assertEqual(change["data"]["message_id"], str(sent.message_id))

    def test_messages_are_found_traced_and_expired(self):
        node, (_, two, three) = self.node, self.say("one", "two", "three")
        found = node.find("bob", login_uid="alice", seqs=[1], ids=[two.message_id], client_msg_nos=[three.client_msg_no])
        self.assertEqual([m.text for m in found], ["one", "two", "three"])
        trace = node.trace(message_id=two.message_id)
        self.assertEqual((trace.stored.message_seq, trace.receivers.list[0].uid), (2, "bob"))
        self.assertRaisesRegex(wkim.Error, "EDENIED", node.history_delete, "bob", 2, login_uid="alice")
        node.history_delete("bob", 2, login_uid="alice", enforce=False)
        node.retention_set("bob", login_uid="alice", enforce=False, max_messages=7, max_age_s=wkim.UNLIMITED)
        limits = node.retention_get("bob", login_uid="alice")
        self.assertEqual((limits.first_seq, limits.own_messages, limits.own_age_s), (3, 7, -1))
        message_id = node.new_message_id()
        self.assertEqual(node.send("bob", "four", message_id=message_id).message_id, message_id)
        node.members_change("bob", wkim.ListOp.ADD, ["alice"], of=wkim.List.DENY, channel_type=1)
        self.alice(self.host.addresses[0]).say("bob", "refused")
        self.assertEqual(node.trace(client_msg_no="1").refused[0].reason, wkim.Reason.IN_DENYLIST)

    def test_edits_reactions_and_receipts(self):
        message_id = self.say("old")[0].message_id
        alice, bob = self.node.updates("bob", login_uid="alice"), self.node.updates("alice", login_uid="bob")
        cursor = bob.sync().cursor
        self.assertEqual(alice.edit(message_id, "new", epoch=0).version, 1)
        with self.assertRaises(wkim.Conflict):
            alice.edit(message_id, "stale")
        with self.assertRaises(wkim.Refused) as caught:
            bob.revoke(message_id, enforce=True)
        self.assertEqual(caught.exception.refusal, "not_author")
        bob.react(message_id, "+1")
        bob.mark_read(1)
        self.assertEqual([list(alice.reaction_users(message_id, e)) for e in ("+1", "-1")], [["bob"], []])
        self.assertEqual((alice.reactions(1, 1), alice.receipts()), ([wkim.Reaction(1, "+1", 1, False)], {"bob": 1}))
        page = bob.sync(cursor, reactions=True, receipts=True)
        self.assertEqual((page.messages[0].text, page.reactions[0].mine, page.receipts), ("new", True, {"bob": 1}))
        alice.revoke(message_id)
        self.assertEqual([(m.version, m.revoker) for m in bob.sync(page.cursor).messages], [(2, "alice")])

    def test_devices_connections_and_system_accounts(self):
        node = self.node
        node.token_set("bob", "token", device_flag=1)
        node.device_quit("bob")
        self.assertEqual(node.devices("bob"), [wkim.Device("bob", 1)])
        node.system_uids_add(["a", "b"])
        node.system_uids_remove(["a"])
        self.assertEqual(node.system_uids(), ["b"])
        with socket.create_server(("127.0.0.1", 0)) as listener:
            alice = self.client(":%d" % listener.getsockname()[1])
            self.host.attach(listener.accept()[0])
        self.assertEqual(alice.login("alice"), SUCCESS)
        [connection] = node.connections()
        self.assertEqual((connection.uid, node.stats().connections), ("alice", 1))
        node.disconnect("alice", connection.id, silent=True)
        self.assertEqual(alice.socket.recv(1), b"")
        self.assertEqual([wkim.is_valid_uid("a"), wkim.is_valid_channel_id("a@b")], [True, False])

    def test_a_single_node_is_a_cluster_of_one(self):
        cluster = self.host.cluster
        self.assertEqual(([n.leads for n in self.node.cluster.status().nodes], cluster.slots_ready()), ([4], (4, 4)))
        self.assertGreaterEqual(self.node.cluster.level(), 2)
        self.assertIn(self.data, cluster.slot(0).path)
        self.assertRaises(wkim.Error, cluster.drain)
        self.assertRaisesRegex(wkim.Error, "1, 3, 5, 7 or 9", cluster.set_replicas, 2)
        self.assertRaisesRegex(wkim.Error, "waits for nothing", cluster.proceed)
        self.assertTrue(self.node.ready)
        self.node.check_ready()
        self.node.close()
        self.assertRaises(wkim.Error, self.node.check_ready)
        self.assertFalse(self.node.ready)

    def test_records_are_swapped_scanned_and_deleted(self):
        store = self.node.store
        version = store.compare_and_swap("bob", "profile", 0, "Bob")
        self.assertRaises(wkim.Conflict, store.compare_and_swap, "bob", "profile", 0, "Eve")
        self.assertEqual(store.get("bob", "profile"), wkim.Record("bob", "profile", b"Bob", version))
        self.assertRaises(wkim.Conflict, store.compare_and_delete, "bob", "profile", version + 1)
        for i in range(250, 255):
            store.put("bob", bytes([0, i]), bytes([i]))
        store.delete("bob", bytes([0, 251]))
        self.assertEqual([r.value[0] for r in store.scan("bob", b"\0", page_size=2)], [250, 252, 253, 254])
        store.compare_and_delete("bob", "profile", version)
        self.assertIsNone(store.get("bob", "profile"))
        self.assertRaisesRegex(wkim.Error, "ETOOBIG", store.put, "bob", "big", bytes(2**20 + 1))
        self.assertRaises(TypeError, store.put, "bob", "key", {})

    def test_a_stopped_folder_and_a_backup_are_read(self):
        self.node.members_change("team", wkim.ListOp.ADD, ["bob"])
        self.node.send("team", "hello", channel_type=GROUP)
        self.node.token_set("bob", "token")
        self.node.store.put("bob", "key", "value")
        self.host.backup(self.data + "/backup")
        self.assertRaisesRegex(wkim.Error, "EBUSY", wkim.Reader, self.data + "/data")
        self.host.close()
        for folder in "/data", "/backup":
            with wkim.Reader(self.data + folder) as reader:
                self.assertEqual((reader.info.slots, list(reader.users())), (4, ["bob"]))
                self.assertEqual([c.subscribers for c in reader.channels("team")], [1])
                self.assertEqual([m.uid for m in reader.members()], ["bob"])
                self.assertEqual([c.channel_id for c in reader.conversations("bob")], ["team"])
                self.assertEqual([r.value for r in reader.records()], [b"value"])
                messages = reader.messages()
                self.assertEqual(next(messages).text, "hello")
            self.assertRaisesRegex(wkim.Error, "closed", next, messages)


class Callbacks(Folder):
    def test_hooks_are_typed_and_leave_out_connected_users(self):
        offline, notify, status = queue.Queue(), queue.Queue(), queue.Queue()
        with wkim.sync.Node(self.data, {**SMALL, "channel.subscriberCompressOfCount": 1}, listen=ANY_PORT,
                            on_offline=offline.put, on_notify=notify.put, on_online_status=status.put) as node:
            self.assertEqual(self.client(node.addresses[0]).login("a-1"), SUCCESS)
            self.assertEqual([(p.uid, p.online) for p in status.get(timeout=LIMIT)], [("a-1", 1)])
            node.members_change("team", wkim.ListOp.ADD, ["a-1", "b", "c"])
            node.send("team", "hello", channel_type=GROUP, flags=wkim.Flag.RED_DOT)
            self.assertEqual(sorted(offline.get(timeout=LIMIT).uids), ["b", "c"])
            self.assertEqual([(m.text, m.flags) for m in notify.get(timeout=LIMIT)], [("hello", wkim.Flag.RED_DOT)])

    def test_a_failing_hook_is_retried_and_then_given_up(self):
        tries, dead = [], []

        async def fail(offline):
            tries.append(offline.message.text)
            raise OSError("the push provider is down")

        async def main():
            async with wkim.Node(self.data, {**SMALL, "webhook.msgNotifyEventRetryMaxCount": 2}, on_offline=fail,
                                 on_dead_letter=dead.append) as node:
                await node.send("bob", "hello", from_uid="alice")
                await until(lambda: dead)
        with self.assertLogs("wkim", "ERROR"):
            run(main())
        self.assertEqual((tries, json.loads(dead[0].body)["to_uids"]), (["hello"] * 2, ["bob"]))

    def test_an_event_whose_hook_outlives_the_node_comes_again(self):
        entered, release, again = threading.Event(), threading.Event(), queue.Queue()
        with wkim.sync.Node(self.data, SMALL, on_offline=lambda _: (entered.set(), release.wait())) as node:
            node.send("bob", "hello", from_uid="alice")
            self.assertTrue(entered.wait(LIMIT))
        release.set()
        with wkim.sync.Node(self.data, SMALL, on_offline=again.put):
            self.assertEqual(again.get(timeout=LIMIT).message.text, "hello")

    def test_the_data_source_supplies_members_and_flags(self):
        offline = []

        async def subscribers(channel_id, channel_type):
            return ["alice", f"{channel_id}{channel_type}"]

        async def main():
            source = wkim.DataSource(subscribers, channel_flags=lambda name, _: wkim.ChannelFlag.BAN * (name == "bad"))
            async with wkim.Node(self.data, SMALL, data_source=source, on_offline=offline.append) as node:
                await node.send("team", "hello", from_uid="alice", channel_type=GROUP)
                await until(lambda: offline)
                with self.assertRaises(wkim.Refused):
                    await node.send("bad", "hello", from_uid="alice", channel_type=GROUP)
        run(main())
        self.assertEqual(offline[0].uids, ["team2"])


class Service(Folder):
    def file(self, text=""):
        path = pathlib.Path(self.data, "wk.yaml")
        path.write_text(f"rootDir: {self.data}\n{text}\n")
        return path

    def test_the_console_is_served_from_console_dir(self):
        folder = pathlib.Path(self.data, "console")
        folder.mkdir()
        (folder / "index.html").write_text("the console")
        with wkim.sync.Service(self.file(), SMALL, console_dir=folder):
            manager = http.client.HTTPConnection("127.0.0.1", 5300, timeout=LIMIT)
            self.addCleanup(manager.close)
            manager.request("GET", "/web/users")
            self.assertEqual(manager.getresponse().read(), b"the console")

    def test_the_chat_page_is_served_from_demo_dir(self):
        folder = pathlib.Path(self.data, "chatdemo")
        (folder / "chat").mkdir(parents=True)
        (folder / "chat" / "embed.js").write_text("the element")
        with wkim.sync.Service(self.file("clientApi: {addr: '127.0.0.1:5400', page: true}"), demo_dir=folder):
            client_api = http.client.HTTPConnection("127.0.0.1", 5400, timeout=LIMIT)
            self.addCleanup(client_api.close)
            client_api.request("GET", "/chat/embed.js")
            self.assertEqual(client_api.getresponse().read(), b"the element")

    def test_the_service_serves_http_and_clients_and_reloads(self):
        with unittest.mock.patch.dict(os.environ, WK_HTTPADDR="127.0.0.1:6001"), \
                wkim.sync.Service(self.file(), SMALL, on_login=lambda offer: offer.uid == "alice") as service:
            self.assertEqual(self.client(USUAL_PORT).login("eve"), wkim.Reason.AUTH_FAIL)
            self.assertEqual(self.alice(USUAL_PORT).say("bob", "hello"), SUCCESS)
            api = http.client.HTTPConnection("127.0.0.1", 6001, timeout=LIMIT)
            self.addCleanup(api.close)
            api.request("POST", "/user/onlinestatus", '["alice"]', {"token": service.token()})
            self.assertEqual(json.load(api.getresponse())[0]["uid"], "alice")
            self.file("limits: {maxPayload: many}")
            self.assertRaisesRegex(wkim.Error, "maxPayload", service.reload)
            service.send("bob", bytes(20000))
            self.file("limits: {maxPayload: 8KiB}")
            service.reload()
            self.assertRaises(wkim.Error, service.send, "bob", bytes(20000))
        self.assertRaises(ConnectionRefusedError, self.client, ":6001")

    def test_the_service_searches(self):
        with wkim.sync.Service(self.file("search: {on: true}"), SMALL) as service:
            service.send("bob", '{"content": "已添加为好友"}')
            request = {"channel_id": "bob@" + wkim.node.SYSTEM_UID, "channel_type": 1, "payload": {"content": "添加"}}
            deadline = time.monotonic() + LIMIT
            while not service.search(None, **request)["messages"]:
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.05)
            self.assertEqual(service.search("eve", **request)["messages"], [])
            self.assertRaisesRegex(wkim.Error, "uid", service.search, "")

    def test_a_failed_start_names_its_cause(self):
        for cause, service in (
                ("missing.yaml", wkim.sync.Service(self.data + "/missing.yaml")),
                ("webhook.httpAddr", wkim.sync.Node(self.data, {"webhook.httpAddr": "http://127.0.0.1:6001/"},
                                                    on_offline=print)),
                ("name", wkim.sync.Service(self.file(), discovery={"Not Valid": list}))):
            self.assertRaisesRegex(wkim.Error, cause, service.__enter__)

    def test_a_service_joins_by_discovery_keeps_its_callbacks_and_is_drained(self):
        def config(i):
            return {"rootDir": f"{self.data}/{i}", "addr": f"tcp://127.0.0.1:610{i}", "httpAddr": f"127.0.0.1:600{i}",
                    "wsAddr": f"ws://127.0.0.1:620{i}", "manager.on": False, "demo.on": False,
                    "cluster.addr": f"tcp://127.0.0.1:630{i}", "cluster.joinToken": "a token for this test"}

        async def main():
            founder = {**config(1), **SMALL, "cluster.nodeId": 1, "cluster.initNodes": ["1@127.0.0.1:6301"]}
            async with wkim.Service(None, founder) as first, wkim.Service(
                    None, config(2), discovery={"mine": lambda: ["127.0.0.1:6301"]}, on_login=lambda _: 77,
                    data_source=wkim.DataSource(system_uids=list)) as second:
                self.assertIn(("mine", 1), [(p.name, p.addresses) for p in second.cluster.discovery()])
                self.assertEqual(await asyncio.to_thread(self.client(":6102").login, "alice"), 77)
                await second.store.put("bob", "key", "value")
                await second.cluster.set_replicas(5)
                await until(lambda: first.cluster.replication() == wkim.Replication(5, 2, 0, 0, 0, 0, 0))
                await second.cluster.drain()
                await until(lambda: ("leaving", 0) in [(n.state, n.replicas) for n in first.cluster.status().nodes])
                self.assertEqual([record.value async for record in first.store.scan("bob")], [b"value"])
        run(main())
