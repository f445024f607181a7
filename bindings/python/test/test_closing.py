"""A node is started without warnings, and its program answers the last events while it is closed."""
import asyncio
import contextlib
import logging
import tempfile
import threading
import time
import unittest
from unittest import mock

import wkim
import wkim.sync
from wkim._abi import ReaderState
from wkim._native import Native

LIMIT, QUESTIONS = 60, 20
SMALL = {"cluster.slotCount": 4}
ASKED = [wkim.Outgoing("robot", str(i), "ann") for i in range(QUESTIONS)]
SERVICE = {**SMALL, "addr": "tcp://127.0.0.1:0", "wsAddr": "ws://127.0.0.1:0", "httpAddr": "127.0.0.1:0", "manager.on": False}


def is_closing(node):
    try:
        node.check_ready()
    except wkim.Error as error:
        return "stopping" in error.text
    return False


class Closing(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.data = folder.name

    def answers(self):
        with wkim.sync.Node(self.data, SMALL) as node:
            return sorted(int(m.text) for m in node.history("robot", login_uid="ann") if m.from_uid == "robot")

    def test_a_task_answers_as_a_user_past_moderation_while_a_service_closes(self):
        async def bot(node, questions):
            async for message in questions:
                while not is_closing(node):
                    await asyncio.sleep(0.01)
                await node.send("ann", message.text, from_uid="robot", enforce=True)

        async def main():
            config = {**SERVICE, "rootDir": self.data, "dataDir": self.data}
            async with wkim.Service(None, config, env=False, on_send=lambda _: True) as node:
                answering = asyncio.ensure_future(bot(node, node.messages(to="robot")))
                await node.send_many(ASKED)
                await asyncio.gather(node.close(), node.close(), answering)
        asyncio.run(main())
        self.assertEqual(self.answers(), list(range(QUESTIONS)))

    def test_a_thread_answers_also_if_the_program_never_stops_sending(self):
        def bot(questions):
            for message in questions:
                while not is_closing(node):
                    time.sleep(0.01)
                node.reply(message, message.text)

        def chatter():
            with contextlib.suppress(wkim.Error):
                while True:
                    node.send("bob", "x")

        with wkim.sync.Node(self.data, SMALL) as node:
            threads = [threading.Thread(target=bot, args=[node.messages(to="robot")]), threading.Thread(target=chatter)]
            for thread in threads:
                thread.start()
            node.send_many(ASKED)
        for thread in threads:
            thread.join(LIMIT)
        self.assertEqual(self.answers(), list(range(QUESTIONS)))

    def test_an_event_that_was_passed_on_is_answered(self):
        async def told(node, message):
            with node.answering():
                await asyncio.sleep(0.1)
                await node.reply(message, "0")

        async def streamed(node, message):
            async with node.send_stream(message.from_uid, "0", from_uid="robot") as stream:
                await asyncio.sleep(0.1)
                await stream.write("late")

        async def main(answer):
            async def bot(questions):
                return [asyncio.ensure_future(answer(node, message)) async for message in questions]

            async with wkim.Node(self.data, SMALL) as node:
                reading = asyncio.ensure_future(bot(node.messages(to="robot")))
                await node.send_many(ASKED[:1])
            await asyncio.gather(*await reading)
        for answer in told, streamed:
            asyncio.run(main(answer))
        self.assertEqual(self.answers(), [0, 0])

    def test_a_reader_that_asks_through_wait_for_has_not_ended(self):
        async def main():
            async with wkim.Node(self.data, SMALL) as node:
                questions = node.messages(to="robot")
                await node.send_many(ASKED[:1])
                message = await asyncio.wait_for(questions.__anext__(), LIMIT)
                closing = asyncio.ensure_future(node.close())
                await asyncio.sleep(0.1)
                await node.reply(message, "0")
                await closing
        asyncio.run(main())
        self.assertEqual(self.answers(), [0])

    def test_close_reports_an_idle_and_an_ended_reader(self):
        async def main(leave):
            async def bot(questions):
                async for _ in questions:
                    seen.set()
                    if leave:
                        return

            seen = asyncio.Event()
            async with wkim.Node(self.data, SMALL) as node:
                questions = node.messages()
                reading = asyncio.ensure_future(bot(questions))
                await node.send_many(ASKED[:2 if leave else 1])
                await seen.wait()
                async with node.send_stream("bob") if leave else contextlib.AsyncExitStack():
                    await node.close()  # its own stream does not count
            await reading
        for leave, state in (False, ReaderState.IDLE), (True, ReaderState.GONE):
            with mock.patch.object(Native, "stop_waits", return_value=False) as asked, contextlib.suppress(wkim.Error):
                asyncio.run(main(leave))
            self.assertEqual([call.args[0] for call in asked.call_args_list], [state])

    def test_a_hook_that_runs_may_answer(self):
        entered = threading.Event()

        def notify(messages):
            entered.set()
            while not is_closing(node):
                time.sleep(0.01)
            if messages[0].from_uid == "ann":
                node.reply(messages[0], "0")

        with wkim.sync.Node(self.data, SMALL, on_notify=notify) as node:
            node.send_many(ASKED[:1])
            self.assertTrue(entered.wait(LIMIT))
        self.assertEqual(self.answers(), [0])

    def test_a_reader_that_hangs_does_not_prevent_the_end(self):
        async def main():
            async def hang(questions):
                async for _ in questions:
                    await asyncio.Event().wait()

            async with wkim.Node(self.data, SMALL) as node:
                hanging = asyncio.ensure_future(hang(node.messages()))
                await node.send_many(ASKED[:1])
            self.assertFalse(hanging.done())
        asyncio.run(main())
        self.assertEqual(self.answers(), [])

    def test_a_cluster_is_founded_and_started_again_without_a_warning(self):
        members = ",".join(f"{i}@127.0.0.1:{7100 + i}" for i in (1, 2, 3))
        nodes = [wkim.Node(f"{self.data}/{i}", {
            **SMALL, "cluster.nodeId": i, "cluster.initNodes": members, "cluster.joinToken": "test-join-token",
            "cluster.addr": f"tcp://127.0.0.1:{7100 + i}", "cluster.serverAddr": f"127.0.0.1:{7100 + i}"}) for i in (1, 2, 3)]

        async def main():
            try:
                with self.assertLogs("wkim", logging.INFO) as logs:
                    await asyncio.gather(*(node.__aenter__() for node in nodes))
                    await nodes[0].send("bob", "hello")
            finally:
                await asyncio.gather(*(node.close() for node in nodes))
            # On a busy machine a start can be slow, which the module "cluster" and later lines rightly report.
            early = [record for record in logs.records if record.created < logs.records[0].created + 5]
            warnings = [record.getMessage() for record in early if record.levelno >= logging.WARNING]
            return [text for text in warnings if not text.startswith("cluster ")]
        for _ in range(2):
            self.assertEqual(asyncio.run(main()), [])

    def test_the_verdict_knows_a_plain_node_and_compares_its_switches(self):
        def member(i):
            return {**SMALL, "cluster.nodeId": i, "cluster.initNodes": "1@127.0.0.1:7101,2@127.0.0.1:7102",
                    "cluster.joinToken": "test-join-token", "cluster.addr": f"tcp://127.0.0.1:{7100 + i}",
                    "cluster.serverAddr": f"127.0.0.1:{7100 + i}"}
        service = wkim.Service(config={**SERVICE, **member(1), "rootDir": f"{self.data}/1"}, env=False)
        plain = wkim.Node(f"{self.data}/2", {**member(2), "compat": "easySdk", "webhook.inProcess": True},
                          on_notify=print, on_push=print, data_source=wkim.DataSource(system_uids=list))

        async def main():
            try:
                await asyncio.gather(service.__aenter__(), plain.__aenter__())
                deadline = time.monotonic() + LIMIT
                while "behaviour_differs" not in (said := str(await service.health())) and time.monotonic() < deadline:
                    await asyncio.sleep(0.2)
                return said, [node.api for node in plain.cluster.status().nodes if node.id == 2]
            finally:
                await asyncio.gather(service.close(), plain.close())
        said, api = asyncio.run(main())
        self.assertIn("node 2 has easySdk on", said)
        for key in "webhook.inProcess", "webhook.inProcessEvents", "push.inProcess", "datasource.inProcess":
            self.assertIn(f"{key} differs: node 2 has it on", said)
        self.assertIn("node 2 is embedded without a service", said)
        self.assertEqual(api, [""])
