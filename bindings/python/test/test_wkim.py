"""The package against a node in this process; ends with "N passed, N failed"."""
import asyncio
import contextlib
import faulthandler
import gc
import http.client
import json
import logging.handlers
import os
import queue
import re
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest

import wkim
import wkim.sync
from wkim import codec

HERE = os.path.dirname(os.path.abspath(__file__))
TESTS = os.path.join(HERE, "..", "..", "..", "test")
EXAMPLES = os.path.join(HERE, "..", "examples")
LIMIT = 60
ANY_PORT, USUAL_PORT = "tcp://127.0.0.1:0", "tcp://127.0.0.1:5100"
SUCCESS = wkim.Reason.SUCCESS
NO_TOKENS = {"tokenAuthOn": False}


def threads_of_process():
    return len(os.listdir("/proc/self/task"))


class Client:
    """An app, made of wkim.codec.  Its calls give the reason of the answer; None: the connection ended."""

    def __init__(self, address, trust=None):
        self.socket = socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2])), LIMIT)
        if trust:
            self.socket = ssl.create_default_context(cafile=trust).wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.cipher, self.data, self.count = codec.Cipher(), b"", 0

    def exchange(self, **fields):
        self.socket.sendall(codec.encode(codec.Packet(**fields)))
        while (found := codec.decode(self.data)) is None:
            if not (more := self.socket.recv(65536)):
                return None
            self.data += more
        self.data = self.data[found[1]:]
        return found[0]

    def login(self, uid, token="", device_flag=0):
        answer = self.exchange(type=codec.PacketType.CONNECT, version=5, uid=uid, token=token, device_id="phone",
                               key=self.cipher.client_key, device_flag=device_flag)
        if answer and answer.reason == SUCCESS:
            self.cipher.derive(answer.key, answer.salt)
        return answer and answer.reason

    def say(self, to, text):
        self.count += 1
        fields = dict(type=codec.PacketType.SEND, client_seq=self.count, client_msg_no=str(self.count), channel_id=to,
                      channel_type=1, payload=self.cipher.seal(b'{"type":1,"content":"%s"}' % text.encode()))
        answer = self.exchange(key=self.cipher.sign(codec.Packet(**fields)), **fields)
        return answer and answer.reason


class Folder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.data = folder.name

    def client(self, *where):
        client = Client(*where)
        self.addCleanup(client.socket.close)
        return client

    def alice(self, *where, token=""):
        client = self.client(*where)
        self.assertEqual(client.login("alice", token), SUCCESS)
        return client


class Asyncio(Folder):
    def run_on_node(self, body, *config, **options):
        async def main():
            async with wkim.Node(self.data, *config, **options) as node:
                return await asyncio.wait_for(body(node), LIMIT)
        return asyncio.run(main())

    def test_a_message_is_stored_seen_answered_and_deleted(self):
        async def body(node):
            messages = node.messages(to="bob")
            sent = await node.send("bob", "hello 你好", from_uid="alice")
            message = await messages.__anext__()
            self.assertEqual((message.message_id, message.text, message.to), (sent.message_id, "hello 你好", "bob"))
            await node.reply(message, {"type": 1, "content": "good day"})
            texts = [m.text for m in await node.history("bob", login_uid="alice")]
            self.assertEqual(texts, ["hello 你好", "good day"])
            self.assertEqual((await node.delete(message)).count, 1)
            self.assertEqual([m.from_uid for m in await node.history("alice", login_uid="bob")], ["bob"])
        self.run_on_node(body)

    def test_a_bot_does_not_hear_its_replies(self):
        async def body(node):
            await node.members_change("robot", wkim.ListOp.ADD, ["eve", "voice"])
            messages = node.messages(to="robot")
            for kind in (1, 2, 3, 6):
                for voice in ("", "voice", ""):
                    sent = await node.send("robot", "hi", from_uid="eve", channel_type=kind)
                    message = await messages.__anext__()
                    self.assertEqual(message.message_id, sent.message_id)
                    await node.reply(message, "hello", from_uid=voice)
        self.run_on_node(body)

    def test_a_node_without_an_id_joins_at_its_first_start(self):
        def config(port, more):
            return {"cluster.addr": "tcp://127.0.0.1:%d" % port, "cluster.joinToken": "s" * 20,
                    "cluster.slotCount": 4, **more}
        seed = {"cluster.seed": ["127.0.0.1:11111"]}
        with tempfile.TemporaryDirectory() as a, tempfile.TemporaryDirectory() as b, \
                wkim.sync.Node(a, config(11111, {"cluster.nodeId": 1})), wkim.sync.Node(b, config(11112, seed)):
            self.run_on_node(lambda node: node.send("bob", "hi"), config(11113, seed))

    def test_a_topic_has_the_setting_without_which_clients_do_not_get_it(self):
        async def body(node):
            for topic in ("news", ""):
                await node.send("bob", "hi", from_uid="alice", topic=topic)
            await node.send_many([wkim.Outgoing("bob", "hi", "alice", topic=topic) for topic in ("news", "")])
            self.assertEqual([m.setting for m in await node.history("bob", login_uid="alice")], [8, 0, 8, 0])
        self.run_on_node(body)

    def test_calls_at_once_get_their_own_answers(self):
        async def body(node):
            sent = await asyncio.gather(*(node.send("bob", b"%d" % i, from_uid="alice") for i in range(500)))
            stored = await node.history("bob", login_uid="alice", limit=1000)
            self.assertEqual({m.message_id: m.payload for m in stored},
                             {s.message_id: b"%d" % i for i, s in enumerate(sent)})
        self.run_on_node(body)

    def test_a_batch_has_a_result_for_each_message(self):
        async def body(node):
            await node.channel_set("closed", flags=wkim.ChannelFlag.BAN)
            batch = [wkim.Outgoing("bob", b"%d" % i, "alice") for i in range(5000)]
            batch[7] = wkim.Outgoing("closed", "no", "alice", wkim.ChannelType.GROUP)
            batch[8] = wkim.Outgoing("", "nobody", "alice", wkim.ChannelType.GROUP)
            results = await node.send_many(batch)
            self.assertEqual(results[7].reason, wkim.Reason.BAN)
            self.assertEqual(results[8].code, wkim.ErrorCode.EINVAL)
            numbers = [r.message_seq for r in results if isinstance(r, wkim.Sent)]
            self.assertEqual(numbers, list(range(1, 4999)))
            self.assertEqual(await node.send_many([]), [])
        self.run_on_node(body)

    def test_a_cancelled_call_disturbs_no_other(self):
        async def body(node):
            tasks = [asyncio.ensure_future(node.send("bob", b"x", from_uid="alice")) for _ in range(20)]
            await asyncio.sleep(0)
            for task in tasks[::2]:
                task.cancel()
            results = await asyncio.gather(*tasks, return_exceptions=True)
            self.assertTrue(all(isinstance(r, asyncio.CancelledError) for r in results[::2]))
            self.assertTrue(all(isinstance(r, wkim.Sent) for r in results[1::2]))
        self.run_on_node(body)

    def test_a_stream_is_read_right_after_a_cancelled_read(self):
        async def body(node):
            stream = node.messages()
            first = asyncio.ensure_future(stream.__anext__())
            await asyncio.sleep(0)
            first.cancel()
            sending = asyncio.ensure_future(node.send("bob", "hello", from_uid="alice"))
            self.assertEqual((await stream.__anext__()).message_id, (await sending).message_id)
        self.run_on_node(body)

    def test_a_relative_folder_stays_where_it_is_when_the_program_moves(self):
        async def body(node):
            os.chdir("/")
            await node.send("team", "hello", channel_type=2)
            self.assertEqual((await node.newest("team", channel_type=2)).message_seq, 1)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.data)
        self.data = "relative"
        with self.assertNoLogs("wkim", logging.WARNING):        # of the flush at its end
            self.run_on_node(body)

    def test_errors_have_code_text_and_reason(self):
        async def body(node):
            with self.assertRaises(wkim.Error) as met:
                await node.send("", "nobody", from_uid="alice", channel_type=wkim.ChannelType.GROUP)
            self.assertEqual(met.exception.code, wkim.ErrorCode.EINVAL)
            self.assertIn("channel_id", met.exception.text)
            with self.assertRaisesRegex(wkim.Error, "login_uid"):
                await node.history("bob")
            self.assertFalse(met.exception.retryable)
            await node.channel_set("closed", flags=wkim.ChannelFlag.BAN)
            with self.assertRaises(wkim.Refused) as met:
                await node.send("closed", "hello", from_uid="alice", channel_type=wkim.ChannelType.GROUP)
            self.assertEqual(met.exception.reason, wkim.Reason.BAN)
        self.run_on_node(body)

    def test_a_loop_over_events_ends_with_the_node(self):
        async def main():
            async def read(messages):
                return [m.text async for m in messages]
            async with wkim.Node(self.data) as node:
                reader = asyncio.ensure_future(read(node.messages()))
                await asyncio.sleep(0)
                await node.send("bob", "one", from_uid="alice")
                with self.assertRaises(wkim.Error):
                    node.messages()
                while not (await node.newest("bob", login_uid="alice")).message_seq:
                    await asyncio.sleep(0.01)
            self.assertEqual(await asyncio.wait_for(reader, LIMIT), ["one"])
            with self.assertRaises(wkim.Error) as met:
                await node.send("bob", "late")
            self.assertEqual(met.exception.code, wkim.ErrorCode.ESTOPPED)
        asyncio.run(main())

    def test_events_can_be_read_again_after_a_loop_was_left(self):
        async def body(node):
            for text in "one", "two":
                sending = asyncio.ensure_future(node.send("bob", text, from_uid="alice"))
                async for event in node.events():
                    break
                self.assertEqual(event.message_id, (await sending).message_id)
        self.run_on_node(body)

    def test_a_batch_tells_what_was_stored_before_the_end(self):
        async def body(node):
            batch = asyncio.ensure_future(node.send_many([wkim.Outgoing("bob", b"x", "alice")] * 20000))
            await asyncio.sleep(0)
            await node.send("bob", b"behind the first of the batch", from_uid="alice")
            await node.close()
            results = await batch
            self.assertEqual((results[0].message_seq, results[-1].code), (1, wkim.ErrorCode.ESTOPPED))
        self.run_on_node(body)

    def test_a_start_that_is_cancelled_or_fails_leaves_the_folder_free(self):
        async def main():
            starting = asyncio.ensure_future(wkim.Node(self.data).__aenter__())
            await asyncio.sleep(0)
            starting.cancel()
            await asyncio.wait([starting])
            for _ in range(2):
                with self.assertRaisesRegex(wkim.Error, "EINVAL.*ftp"):
                    await wkim.Node(self.data, listen="ftp://:1").__aenter__()
        asyncio.run(main())

    def test_events_outlive_the_node_and_unread_ones_are_counted(self):
        async def read(messages):
            return [m.message_seq async for m in messages]

        async def body(node):
            messages = node.messages()
            await node.send_many([wkim.Outgoing("bob", b"x")] * 2000)
            early = await messages.__anext__()
            await node.close()
            self.assertEqual([early.message_seq] + await read(messages), list(range(1, 2001)))
            async with node:
                reader = asyncio.ensure_future(read(node.messages()))
                batch = asyncio.ensure_future(node.send_many([wkim.Outgoing("bob", b"x")] * 20000))
                await asyncio.sleep(0)
            self.assertEqual(await reader, [r.message_seq for r in await batch if isinstance(r, wkim.Sent)])
            with self.assertLogs("wkim") as logs:
                async with node:
                    node.messages()
                    await node.send_many([wkim.Outgoing("bob", b"x")] * 3)
            self.assertIn("3 events", logs.output[0])
        self.run_on_node(body)

    def test_a_cancelled_close_leaves_the_folder_free(self):
        async def body(node):
            native, closing = node._native, asyncio.ensure_future(node.close())
            with native.lock:  # holds the stop up
                for _ in range(5):
                    await asyncio.sleep(0)
                    closing.cancel()
                self.assertFalse(closing.done())
            await asyncio.wait([closing])
            self.assertTrue(closing.cancelled())
            with wkim.sync.Node(self.data):
                pass
        self.run_on_node(body)

    def test_channels_users_membership_and_unread(self):
        async def body(node):
            names = list("abcde")
            for name in names:
                await node.channel_set(name)
                await node.token_set(name, "secret")
            self.assertEqual(sorted([c.stored_id async for c in node.channels(page_size=2)]), names)
            self.assertEqual(sorted([uid async for uid in node.users(page_size=2)]), names)
            await node.members_change("a", wkim.ListOp.ADD, ["alice", "bob"])
            self.assertEqual([await node.is_member("a", uid) for uid in ("bob", "eve")], [True, False])
            await node.send_many([wkim.Outgoing("a", "hello", "alice", wkim.ChannelType.GROUP, wkim.Flag.RED_DOT)] * 2)
            self.assertEqual(await node.unread("bob"), wkim.Unread(messages=2, conversations=1))
        self.run_on_node(body)


class Admission(Folder):
    VERDICTS = {"": True, "yes": True, "no": False, "own": 200, "change": wkim.Replace("changed"), "none": None,
                "huge": 2**32 + 2}

    def setUp(self):
        super().setUp()
        self.log = queue.Queue()
        handler = logging.handlers.QueueHandler(self.log)
        logging.getLogger("wkim").addHandler(handler)
        self.addCleanup(logging.getLogger("wkim").removeHandler, handler)

    def logged(self, pattern):
        while not re.search(pattern, self.log.get(timeout=LIMIT).message, flags=re.S):
            pass

    def on_asyncio(self, clients, **options):
        async def main():
            async with wkim.Node(self.data + "/asyncio", NO_TOKENS, listen=ANY_PORT, **options) as self.node:
                await asyncio.to_thread(clients, self.node.addresses[0])
        asyncio.run(main())

    def on_threads(self, clients, **options):
        with wkim.sync.Node(self.data + "/threads", NO_TOKENS, listen=ANY_PORT, **options) as self.node:
            clients(self.node.addresses[0])

    def on_both(self, clients, **options):
        """The token or the text says what the handler answers, which also calls the node."""
        async def waiting(offer):
            await self.node.online([offer.uid])
            return self.VERDICTS[offer.token or offer.text]

        def plain(offer):
            self.node.online([offer.uid])
            return self.VERDICTS[offer.token or offer.text]
        self.on_asyncio(clients, on_login=waiting, on_send=waiting, admit_timeout=LIMIT, **options)
        self.on_threads(clients, on_login=plain, on_send=plain, admit_timeout=LIMIT, **options)

    def test_only_what_handlers_accept_counts_and_their_failures_are_logged(self):
        def clients(address):
            self.assertEqual([self.client(address).login("eve", token) for token in ("no", "own", "raise")],
                             [wkim.Reason.AUTH_FAIL, 200, None])
            self.logged("on_login failed for uid 'eve'.*Traceback.*KeyError")
            alice = self.alice(address)
            for text, words in ("raise", "KeyError"), ("none", "returned a NoneType"), ("huge", "reason is 4294967298"):
                self.assertEqual(alice.say("bob", text), wkim.Reason.SYSTEM_ERROR)
                self.logged("on_send failed for uid 'alice'.*" + words)
            self.assertEqual([alice.say("bob", text) for text in ("no", "own", "change", "yes")],
                             [wkim.Reason.NOT_ALLOW_SEND, 200, SUCCESS, SUCCESS])
        self.on_both(clients)
        for kind in "/asyncio", "/threads":
            with wkim.sync.Node(self.data + kind) as node:
                self.assertEqual([m.text for m in node.history("bob", login_uid="alice")], ["changed", "yes"])

    def test_a_failure_accepts_when_that_is_asked_for(self):
        def clients(address):
            self.assertEqual(self.alice(address).say("bob", "raise"), SUCCESS)
            self.logged("KeyError")
        self.on_both(clients, admit_on_failure=True)

    def test_a_late_handler_does_not_count(self):
        refused = threading.Event()

        def clients(address):
            self.assertEqual(self.alice(address).say("bob", "slow"), wkim.Reason.SYSTEM_ERROR)
            refused.set()
            self.logged("on_send failed.*(TimeoutError|ETIMEOUT)")
        self.on_threads(clients, on_send=lambda _: refused.wait(LIMIT), admit_timeout=0.05)
        self.on_asyncio(clients, on_send=lambda _: asyncio.sleep(2 * LIMIT), admit_timeout=0.05)

    def test_a_cancelled_handler_is_logged(self):
        async def cancelled(_):
            raise asyncio.CancelledError
        with self.assertLogs("wkim") as logs:
            self.on_asyncio(lambda address: self.client(address).login("alice"), on_login=cancelled)
        self.assertIn("on_login failed", "".join(logs.output))

    def test_a_handler_may_close_the_node(self):
        for run in self.on_asyncio, self.on_threads:
            run(lambda address: self.assertIsNone(self.client(address).login("alice")),
                on_login=lambda _: self.node.close() or True, admit_timeout=LIMIT)
        self.logged("on_login failed.*ETIMEOUT")


class Threads(Folder):
    def test_a_client_comes_by_tls_with_a_renewed_certificate_beside_plain_ports(self):
        cert, key = self.data + "/cert", self.data + "/key"

        def certify():
            subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test".split()
                           + ["-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key],
                           check=True, capture_output=True)
        certify()
        mixed = [scheme + "://127.0.0.1:0" for scheme in ("tls", "wss", "tcp", "ws")]
        with wkim.sync.Node(self.data + "/data", NO_TOKENS, listen=mixed, cert_file=cert, key_file=key) as node:
            certify()
            node.reload_certificates()
            self.assertEqual(self.alice(node.addresses[0], cert).say("bob", "secret"), SUCCESS)
            self.assertEqual([d.uid for d in node.online(["alice", "bob"])], ["alice"])
            self.assertEqual(node.history("bob", login_uid="alice")[0].text, "secret")
            self.alice(node.addresses[2])
            for web in self.client(node.addresses[1], cert), self.client(node.addresses[3]):
                web.socket.sendall(b"GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                                   b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n")
                self.assertIn(b" 101 ", web.socket.recv(1000))
                web.socket.close()

    def test_a_kick_ends_users_with_and_without_a_token(self):
        with wkim.sync.Node(self.data, NO_TOKENS, listen=ANY_PORT, on_login=lambda _: True) as node:
            for flag in 0, 1, 77:
                self.assertEqual(self.client(node.addresses[0]).login("alice", device_flag=flag), SUCCESS)
            for flag, left in (1, {0, 77}), (-1, set()):
                node.kick("alice", device_flag=flag)
                self.assertEqual({d.device_flag for d in node.online(["alice"])}, left)
        with wkim.sync.Node(self.data, listen=ANY_PORT) as node:
            node.token_set("bob", "secret")
            for reason in SUCCESS, wkim.Reason.AUTH_FAIL:
                self.assertEqual(self.client(node.addresses[0]).login("bob", "secret"), reason)
                node.kick("bob")

    def test_a_robot_survives_what_strangers_write(self):
        with wkim.sync.Node(self.data) as node:
            messages = node.messages(to="robot")
            node.send("robot", "would be answered for ever", from_uid="robot")
            for payload, text in ((b"[" * 20000, ""), (b'{"type":1,"content":"\\ud800"}', "\ud800"),
                                  (b'{"type":1,"content":"casino\xff","n":%s}' % (b"9" * 5000), "casino\ufffd")):
                node.send("robot", payload, from_uid="eve")
                message = next(messages)
                node.reply(message, message.text)
                self.assertEqual(node.history("robot", login_uid="eve")[-1].text, text)

    def test_limits_change_while_the_node_runs(self):
        with wkim.sync.Node(self.data) as node:
            node.send("bob", bytes(5000))
            node.configure("limits.maxPayload", 4096)
            self.assertRaisesRegex(wkim.Error, "ETOOBIG", node.send, "bob", bytes(5000))
            self.assertRaisesRegex(wkim.Error, "EUNSUPPORTED", node.configure, "dataDir", "other")

    def test_a_backup_is_checked_and_overwrites_nothing(self):
        saved, data = self.data + "/saved", self.data + "/data"
        with wkim.sync.Node(data) as node:
            self.assertEqual(node.backup(saved), wkim.check_backup(saved))
            self.assertRaisesRegex(wkim.Error, "EEXIST", node.backup, saved)
        self.assertRaisesRegex(wkim.Error, "EEXIST", wkim.restore, saved, data)

    def test_a_rehearsal_makes_no_backups(self):
        with wkim.sync.Node(self.data + "/data") as node:
            node.backup(self.data + "/saved")
        wkim.restore(self.data + "/saved", self.data + "/trial", rehearsal=True)
        with wkim.sync.Node(self.data + "/trial") as node:
            self.assertRaisesRegex(wkim.Error, "a rehearsal makes no backups", node.backup, self.data + "/again")

    def test_a_backup_stream_counts_when_it_is_read_to_its_end(self):
        with wkim.sync.Node(self.data + "/data") as node:
            for _ in node.backup_stream(dedup=True):
                break
            self.assertEqual((node.backup_status().failures, node.backup_status().last_good_ms), (1, 0))
            with open(self.data + "/saved", "wb") as file:
                file.writelines(node.backup_stream())
            self.assertEqual(wkim.restore(file.name, self.data + "/copy").unix_ms, node.backup_status().last_good_ms)

    def test_calls_after_the_end_raise(self):
        with wkim.sync.Node(self.data) as node:
            node.close()
        for late, *arguments in ([node.send, "bob", "x"], [node.send_many, []], [node.metrics], [node.events],
                                 [node.listen, ANY_PORT], [node.configure, "connIdleTime", "1m"],
                                 [node.backup, self.data], [list, node.users()], [node.reload_certificates]):
            self.assertRaisesRegex(wkim.Error, "ESTOPPED", late, *arguments)

    def test_arguments_that_would_be_misread_raise(self):
        self.assertRaisesRegex(wkim.Error, "data_dir is empty", wkim.sync.Node, "")
        self.assertRaisesRegex(wkim.Error, "NUL", wkim.sync.Node(self.data + "\0x").__enter__)
        self.assertRaisesRegex(TypeError, "async def", wkim.sync.Node, self.data, on_send=asyncio.sleep)
        self.assertRaisesRegex(TypeError, "give a list", wkim.sync.Node(self.data).online, "alice")

    def test_threads_share_a_node(self):
        with wkim.sync.Node(self.data) as node:
            def work(name):
                for i in range(50):
                    node.send("bob", "%d" % i, from_uid=name)
            workers = [threading.Thread(target=work, args=("user%d" % i,)) for i in range(4)]
            for worker in workers:
                worker.start()
            for worker in workers:
                worker.join()
            for i in range(4):
                texts = [m.text for m in node.history("bob", login_uid="user%d" % i)]
                self.assertEqual(texts, ["%d" % n for n in range(50)])

    def test_the_end_of_a_node_ends_its_calls_and_readers(self):
        with wkim.sync.Node(self.data) as node:
            messages, ends = node.messages(), []

            def read():
                for _ in messages:
                    pass
                ends.append("reader")

            def send():
                try:
                    while True:
                        node.send("bob", b"x", from_uid="alice")
                except wkim.Error as error:
                    ends.append(error.code)
            workers = [threading.Thread(target=read), threading.Thread(target=send), threading.Thread(target=send)]
            for worker in workers:
                worker.start()
            while not node.newest("bob", login_uid="alice").message_seq:
                pass
        for worker in workers:
            worker.join(LIMIT)
        self.assertEqual(sorted(map(str, ends)), sorted(["reader"] + [str(wkim.ErrorCode.ESTOPPED)] * 2))

    def test_nothing_is_left_of_a_node(self):
        def once():
            with tempfile.TemporaryDirectory() as data, wkim.sync.Node(data, NO_TOKENS, listen=ANY_PORT, on_send=bool) as node:
                node.send("bob", "hello", from_uid="alice")

        def held():
            gc.collect()
            return threads_of_process(), len(os.listdir("/proc/self/fd"))
        once()
        before, deadline = held(), time.monotonic() + LIMIT
        once()
        while any(now > then for now, then in zip(held(), before)):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def test_a_number_that_c_cannot_hold_is_refused(self):
        with wkim.sync.Node(self.data) as node:
            good = wkim.Outgoing("bob", "x", "alice")
            for words, wrong in (("channel_type is 257", lambda: node.send("bob", "x", channel_type=257)),
                                 ("expire_s is -1", lambda: node.send("bob", "x", expire_s=-1)),
                                 ("channel_type is 258", lambda: node.channel_set("g", channel_type=258)),
                                 ("limit is 4294967296", lambda: node.members("g", limit=2**32)),
                                 ("flags is 256", lambda: node.send_many([good, good._replace(flags=256)])),
                                 ("type is 263", lambda: codec.encode(codec.Packet(type=263))),
                                 ("version is 261", lambda: codec.decode(b"", 261))):
                self.assertRaisesRegex(wkim.Error, words, wrong)
            sent, = node.send_many([good._replace(client_msg_no="one", topic="weather", expire_s=900)])
            self.assertEqual([(m.message_id, m.client_msg_no, m.topic, m.expire_s, m.text)
                              for m in node.history("bob", login_uid="alice")],
                             [(sent.message_id, "one", "weather", 900, "x")])

    def test_events_outlive_the_node_and_unread_ones_are_counted(self):
        with wkim.sync.Node(self.data) as node:
            messages = node.messages()
            node.send_many([wkim.Outgoing("bob", b"x")] * 2000)
        self.assertEqual([m.message_seq for m in messages], list(range(1, 2001)))
        for give_up in list.clear, lambda streams: streams[0].close():
            with node:
                streams = [node.messages(to="bob")]
                node.send_many([wkim.Outgoing("bob", b"x"), wkim.Outgoing("eve", b"x")] * 3)
            with self.assertLogs("wkim") as logs:
                give_up(streams)
            self.assertIn("3 events", logs.output[0])

    def test_type_zero_is_a_person_in_all_calls(self):
        with wkim.sync.Node(self.data) as node:
            node.send("bob", "hi", from_uid="alice", channel_type=0)
            self.assertEqual(len(node.history("bob", login_uid="alice", channel_type=0)), 1)
            self.assertEqual(node.newest("bob", login_uid="alice", channel_type=0).message_seq, 1)
            node.members_change("bob", wkim.ListOp.ADD, ["eve"], of=wkim.List.DENY, channel_type=0)
            for kind in 0, 1:
                self.assertTrue(node.is_member("bob", "eve", of=wkim.List.DENY, channel_type=kind))

    def test_history_is_not_cut_by_the_size_of_a_page(self):
        with wkim.sync.Node(self.data) as node:
            for _ in range(60):
                node.send("g", bytes(700000), channel_type=2)
            for first, last, where in ((1, 60, {}), (6, 60, dict(limit=55, forward=True)),
                                       (2, 56, dict(start_seq=2, limit=55, forward=True)),
                                       (2, 57, dict(start_seq=2, end_seq=58, forward=True)),
                                       (4, 58, dict(start_seq=58, end_seq=3))):
                self.assertEqual([m.message_seq for m in node.history("g", channel_type=2, **where)],
                                 list(range(first, last + 1)))

    def test_a_command_is_deleted(self):
        with wkim.sync.Node(self.data) as node:
            messages = node.messages()
            for kind in 1, 2:
                node.send("bob", "do", from_uid="alice", channel_type=kind, flags=wkim.Flag.SYNC_ONCE)
                self.assertEqual(node.delete(next(messages)).count, 1)

    def test_a_batch_takes_what_a_send_takes(self):
        with wkim.sync.Node(self.data) as node:
            node.send_many(wkim.Outgoing("g", "x", channel_type=2, client_msg_no=t, topic=t) for t in ["\udcff"])
            self.assertEqual([(m.client_msg_no, m.topic) for m in node.history("g", channel_type=2)], [("\udcff",) * 2])

    def test_a_bad_configuration_names_the_key(self):
        with self.assertRaises(wkim.Error) as met:
            wkim.sync.Node(self.data, {"tokenAuthOm": True}).__enter__()
        self.assertIn("tokenAuthO", met.exception.text)


class Process(Folder):
    """Signals, forks and the end of a program: each runs in a process of its own, and must print no error."""

    def prints(self, expected, program):
        head = "import atexit, contextlib; from test_wkim import *; from wkim.sync import Node\n"
        environment = dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path))
        done = subprocess.run([sys.executable, "-Bu", "-Wignore", "-c", head + textwrap.dedent(program)],
                              cwd=self.data, env=environment, text=True, capture_output=True, timeout=LIMIT)
        self.assertEqual((done.returncode, done.stdout, "Traceback" in done.stderr), (0, expected, False), done.stderr)

    def test_a_signal_handler_closes_what_its_thread_is_using(self):
        self.prints("", """
            def soon(close):
                signal.signal(signal.SIGALRM, lambda *_: close())
                signal.setitimer(signal.ITIMER_REAL, 0.05)
            for use in (lambda: list(node.messages()), lambda: node.send("bob", "x"), lambda: node.metrics(),
                        lambda: node.send_many([wkim.Outgoing("bob", b"x")] * 5000)):
                node = Node("data").__enter__()
                stream = node.messages()
                soon(stream.close)
                list(stream)
                soon(node.close)
                with contextlib.suppress(wkim.Error):
                    while True:
                        use()
            Node("data").__enter__()""")

    def test_nodes_serve_after_the_main_thread_has_returned(self):
        self.prints("1 2\n1 2\n", """
            options, started = dict(config=NO_TOKENS, listen=ANY_PORT, on_login=lambda o: o.token == "good"), threading.Event()
            async def run():
                with Node("one", **options) as one:
                    async with wkim.Node("two", **options) as two:
                        addresses.extend(one.addresses + two.addresses)
                        started.set()
                        while clients.is_alive():
                            await asyncio.sleep(0.01)
            def log_in():
                threading.main_thread().join()
                for address in addresses:
                    print(*(int(Client(address).login("alice", token)) for token in ("good", "bad")))
            addresses, clients = [], threading.Thread(target=log_in)
            clients.start()
            threading.Thread(target=asyncio.run, args=(run(),)).start()
            started.wait()""")

    def test_atexit_and_daemon_threads_find_the_node_stopped(self):
        self.prints("ESTOPPED\n", """
            def send():
                try:
                    while True:
                        node.send("bob", "x")
                except wkim.Error as error:
                    print(error.code.name)
            node, daemon = Node("data"), threading.Thread(target=send, daemon=True)
            atexit.register(node.close)
            atexit.register(daemon.join)
            node.__enter__()
            daemon.start()""")

    def test_a_forked_child_leaves_the_node_alone(self):
        self.prints("0 True\n", """
            with Node("data", NO_TOKENS, listen=ANY_PORT, on_login=bool) as node:
                messages = node.messages()
                if not os.fork():
                    signal.alarm(LIMIT)
                    unittest.TestCase().assertRaisesRegex(wkim.Error, "ESTOPPED", node.send, "bob", "x")
                    sys.exit(len(list(messages)))
                print(os.wait()[1], Client(node.addresses[0]).login("alice") == SUCCESS)""")

    def test_the_library_does_not_end_a_node_in_a_forked_child(self):
        self.prints("0 True\n", """
            with Node("data", NO_TOKENS, listen=ANY_PORT) as node:
                address = node._native.address
                if not os.fork():
                    signal.alarm(LIMIT)
                    wkim.LIB.wkim_node_stop(address, 1000)
                    wkim.LIB.wkim_node_free(address)
                    os._exit(0)
                print(os.wait()[1], Client(node.addresses[0]).login("alice") == SUCCESS)""")

    def test_a_forked_worker_keeps_no_folder_port_or_client(self):
        self.prints("", """
            import multiprocessing
            with Node("data", NO_TOKENS, listen=ANY_PORT) as node:
                alice = Client(node.addresses[0])
                alice.login("alice")
                pool = multiprocessing.get_context("fork").Pool(1)
            with pool, Node("data", listen=node.addresses):
                while alice.socket.recv(1000):
                    pass""")

    def test_a_handler_of_the_log_may_call_the_node(self):
        self.prints("", """
            class Tell(logging.Handler):
                def emit(self, record):
                    if "admit" in record.getMessage():
                        told.put(node.send("admin", record.getMessage()))
            told = queue.Queue()
            logging.getLogger().addHandler(Tell())
            with Node("data", NO_TOKENS, listen=ANY_PORT, on_login=lambda _: time.sleep(LIMIT), admit_timeout=0.05) as node:
                Client(node.addresses[0]).login("alice")
                told.get()""")

    def test_a_task_that_is_cancelled_at_the_end_of_the_loop_leaves_the_folder_free(self):
        self.prints("", """
            node = wkim.Node("data")
            async def serve(started):
                async with node:
                    started.set()
                    await asyncio.sleep(LIMIT)
            async def main():
                started = asyncio.Event()
                task = asyncio.create_task(serve(started))
                await started.wait()
                task.cancel()
            asyncio.run(main())
            Node("data").__enter__()""")


class Pages(Folder):
    """What README.md and examples/ show.  They use the port that everybody uses."""

    def start(self, *program):
        environment = dict(os.environ, PYTHONUNBUFFERED="1", HOME=self.data)
        process = subprocess.Popen([sys.executable, *program], cwd=self.data, env=environment, text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

        def end():
            process.kill()
            process.wait()
            process.stdout.close()
        self.addCleanup(end)
        return process

    def wait_for_port(self, process, port):
        while process.poll() is None:
            try:
                return socket.create_connection(("127.0.0.1", port)).close()
            except ConnectionRefusedError:
                time.sleep(0.02)
        self.fail(process.stdout.read())

    def output(self, *command):
        return subprocess.check_output(command, text=True, timeout=2 * LIMIT)

    def serving(self, example):
        process = self.start(os.path.join(EXAMPLES, example))
        self.assertEqual(process.stdout.readline(), "clients connect to %s\n" % USUAL_PORT)
        return process

    def test_the_robot_of_the_readme_answers_published_sdks(self):
        with open(os.path.join(HERE, "..", "README.md"), encoding="utf-8") as f:
            program = re.search(r"```python\n(.*?)```", f.read(), flags=re.S)[1]
        with open(os.path.join(EXAMPLES, "bot.py"), encoding="utf-8") as f:
            self.assertEqual(f.read(), program)
        self.assertLessEqual(program.count("\n"), 15)
        self.wait_for_port(self.start("-c", program), 5200)
        for port in 5100, 5200:  # a listener on all interfaces would answer at this address too
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.2", port))
        said = self.output("node", TESTS + "/sdk/say.mjs", "ws://127.0.0.1:5200", "alice", "robot", "hello",
                           "to the casino", "bye")
        self.assertEqual(said, "You said: hello\nrefused with reason 11\nYou said: bye\n")
        self.assertEqual(self.output(os.environ["SAY"], "127.0.0.1:5100", "bob", "robot", "hello"), "You said: hello\n")

    def test_the_other_programs_of_the_readme(self):
        with open(os.path.join(HERE, "..", "README.md"), encoding="utf-8") as f:
            programs = f.read().partition("### In FastAPI and Django")[0]  # that section has only parts of programs
        _, group, *others = re.findall(r"```python\n(.*?)```", programs, flags=re.S)
        quiet = group.replace('from_uid="anna"', 'from_uid="anna", flags=wkim.Flag.QUIET')
        shown = ["anna Hello\n0\n", "anna Hello\nanna Hello\n1\n", "may stop: False\n0 differences\n", "2 2\n", "You said: hello\n"]
        for program, text in zip([quiet, group, *others], shown):  # they share the data
            self.assertEqual(subprocess.check_output([sys.executable, "-c", program], cwd=self.data, text=True, timeout=LIMIT), text)
        self.assertEqual(len(others) + 2, len(shown))

    def test_examples_that_end_by_themselves(self):
        shown = {"send": "stored as number 1\n", "receive": "alice to bob: hello\n",
                 "history": "message 3, message 4\nmessage 1, message 2\nmessage 0\n",
                 "group": "alice bob\nclimbers\n", "metrics": "# HELP ", "backup": "['before the backup']\n"}
        self.assertEqual({name[:-3] for name in os.listdir(EXAMPLES) if name.endswith(".py")},
                         {*shown, "embed", "authentication", "moderation", "bot", "cluster"})  # test/bindings/operators.py runs that
        for name, text in shown.items():
            with self.subTest(name), tempfile.TemporaryDirectory() as self.data:
                process = self.start(os.path.join(EXAMPLES, name + ".py"))
                output, _ = process.communicate(timeout=LIMIT)
                self.assertEqual(process.returncode, 0, output)
                self.assertIn(text, output)

    def test_example_embed(self):
        process = self.serving("embed.py")
        self.assertEqual(self.client(USUAL_PORT).login("alice"), wkim.Reason.AUTH_FAIL)
        self.alice(USUAL_PORT, token="secret")
        process.send_signal(signal.SIGINT)
        self.assertEqual((process.communicate(timeout=LIMIT)[0], process.returncode), ("ending\n", 0))

    def test_example_authentication(self):
        process = self.serving("authentication.py")
        self.assertEqual([self.client(USUAL_PORT).login("alice", token) for token in ("guess", "secret")],
                         [wkim.Reason.AUTH_FAIL, SUCCESS])
        self.assertIn("alice is in\n", process.stdout)

    def test_example_moderation(self):
        process = self.serving("moderation.py")
        alice = self.alice(USUAL_PORT, token="secret")
        self.assertEqual([alice.say("bob", text) for text in ("to the casino", "darn rain")],
                         [wkim.Reason.NOT_ALLOW_SEND, SUCCESS])
        self.assertEqual(next(line for line in process.stdout if "stored:" in line), "stored: '**** rain'\n")

    def test_the_javascript_sdk_chats_through_python_m_wkim(self):
        self.wait_for_port(self.start("-m", "wkim"), 5200)
        for uid in "anna", "ben":
            body = json.dumps({"uid": uid, "token": "any", "device_flag": 1}).encode()
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 5001, timeout=LIMIT)) as api:
                api.request("POST", "/user/token", body)
                self.assertEqual(api.getresponse().status, 200)
        self.assertEqual(self.client(USUAL_PORT).login("anna"), wkim.Reason.AUTH_FAIL)
        self.output("node", TESTS + "/bare/chat.mjs", "ws://127.0.0.1:5200")


def load_tests(loader, tests, _):
    return unittest.TestSuite([tests, loader.loadTestsFromNames(
        ["test_application", "test_remote", "test_client", "test_workers", "test_people", "test_operations", "test_paging",
         "test_push_secrets", "test_streaming", "test_client_rooms", "test_closing", "test_passing_on", "test_holding", "test_transfer",
         "test_restarts", "test_files"])])


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)    # a shell's background jobs ignore it, examples too then
    faulthandler.dump_traceback_later(10 * LIMIT, exit=True)
    sys.path.append(os.path.join(os.path.dirname(__file__), "../../../test/runner"))
    import results
    sys.exit(results.finish_unittest(unittest.main(exit=False, verbosity=2).result))
