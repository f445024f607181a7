"""The package against a node in this process; ends with "N passed, N failed"."""
import asyncio
import gc
import glob
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

import wkim
import wkim.sync
from wkim import codec

HERE = os.path.dirname(os.path.abspath(__file__))
LIMIT = 60


def threads_of_process():
    return len(os.listdir("/proc/self/task"))


class Folder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.data = folder.name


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

    def test_errors_have_code_text_and_reason(self):
        async def body(node):
            with self.assertRaises(wkim.Error) as met:
                await node.send("", "nobody", from_uid="alice", channel_type=wkim.ChannelType.GROUP)
            self.assertEqual(met.exception.code, wkim.ErrorCode.EINVAL)
            self.assertIn("channel_id", met.exception.text)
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

    def test_a_client_speaks_the_protocol_with_encryption(self):
        async def body(node):
            host, port = node.addresses[0][len("tcp://"):].split(":")
            reader, writer = await asyncio.open_connection(host, int(port))
            data = b""

            async def exchange(packet):
                nonlocal data
                writer.write(codec.encode(packet))
                while (found := codec.decode(data)) is None:
                    data += await reader.read(65536)
                data = data[found[1]:]
                return found[0]
            cipher = codec.Cipher()
            answer = await exchange(codec.Packet(type=codec.PacketType.CONNECT, version=5, uid="alice", device_id="d",
                                                 key=cipher.client_key))
            self.assertEqual((answer.type, answer.reason), (codec.PacketType.CONNACK, wkim.Reason.SUCCESS))
            cipher.derive(answer.key, answer.salt)
            fields = dict(type=codec.PacketType.SEND, client_seq=1, client_msg_no="1", channel_id="bob", channel_type=1,
                          payload=cipher.seal(b"secret"))
            answer = await exchange(codec.Packet(key=cipher.sign(codec.Packet(**fields)), **fields))
            self.assertEqual((answer.type, answer.reason), (codec.PacketType.SENDACK, wkim.Reason.SUCCESS))
            self.assertEqual([d.uid for d in await node.online(["alice", "bob"])], ["alice"])
            self.assertEqual((await node.history("bob", login_uid="alice"))[0].payload, b"secret")
            writer.close()
        self.run_on_node(body, {"tokenAuthOn": False}, listen="tcp://127.0.0.1:0")


class Threads(Folder):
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
            with tempfile.TemporaryDirectory() as data, wkim.sync.Node(data, listen="tcp://127.0.0.1:0") as node:
                node.send("bob", "hello", from_uid="alice")
            gc.collect()
            return threads_of_process(), len(os.listdir("/proc/self/fd"))
        once()
        self.assertEqual(once(), once())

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

    def test_a_bad_configuration_names_the_key(self):
        with self.assertRaises(wkim.Error) as met:
            wkim.sync.Node(self.data, {"tokenAuthOm": True}).__enter__()
        self.assertIn("tokenAuthO", met.exception.text)


class Pages(Folder):
    """What README.md and examples/ show.  They use the port that everybody uses."""

    def start(self, *program):
        environment = dict(os.environ, PYTHONUNBUFFERED="1")
        process = subprocess.Popen([sys.executable, *program], cwd=self.data, env=environment, text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

        def end():
            process.kill()
            process.communicate()
        self.addCleanup(end)
        return process

    def test_the_robot_answers_a_published_sdk(self):
        with open(os.path.join(HERE, "..", "README.md"), encoding="utf-8") as f:
            program = re.search(r"```python\n(.*?)```", f.read(), flags=re.S)[1]
        self.assertLessEqual(program.strip().count("\n") + 1, 15)
        robot = self.start("-c", program)
        while True:
            self.assertIsNone(robot.poll(), "the robot ended")
            try:
                socket.create_connection(("127.0.0.1", 5100)).close()
                break
            except ConnectionRefusedError:
                pass
        said = subprocess.run([os.environ["SAY"], "127.0.0.1:5100", "alice", "robot", "hello", "to the casino", "bye"],
                              capture_output=True, text=True, timeout=LIMIT)
        self.assertEqual((said.stdout.splitlines(), said.stderr),
                         (["You said: hello", "We do not talk about that here.", "You said: bye"], ""))

    def test_examples(self):
        shown = {"send": "stored as number 1\n", "receive": "alice to bob: hello\n",
                 "history": "message 3, message 4\nmessage 1, message 2\nmessage 0\n",
                 "group": "alice bob\nclimbers\n"}
        for path in sorted(glob.glob(os.path.join(HERE, "..", "examples", "*.py"))):
            name = os.path.basename(path)[:-3]
            with self.subTest(name), tempfile.TemporaryDirectory() as self.data:
                process = self.start(os.path.abspath(path))
                if name == "embed":
                    self.assertEqual(process.stdout.readline(), "clients connect to tcp://127.0.0.1:5100\n")
                    process.send_signal(signal.SIGINT)
                output, _ = process.communicate(timeout=LIMIT)
                self.assertEqual(process.returncode, 0, output)
                self.assertIn(shown.get(name, ""), output)

    def test_python_m_wkim_is_the_server(self):
        output, _ = self.start("-m", "wkim", "version").communicate(timeout=LIMIT)
        self.assertIn(wkim.__version__, output)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)    # a shell's background jobs ignore it, examples too then
    result = unittest.main(exit=False, verbosity=2).result
    failed = len(result.failures) + len(result.errors)
    print("%d passed, %d failed" % (result.testsRun - failed, failed))
    sys.exit(failed > 0)
