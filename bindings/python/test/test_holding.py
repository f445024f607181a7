"""A node or service is held before it is ready."""
import asyncio
import threading
from unittest import mock

import wkim
import wkim.sync
from test_closing import SERVICE
from test_wkim import ANY_PORT, LIMIT, Folder
from wkim._service import NativeService

CLUSTER = {"cluster.slotCount": 2, "cluster.joinToken": "the-join-token-of-this-test"}
PEER_PORT = 7200


def member(i, **keys):
    return {**CLUSTER, "cluster.addr": f"tcp://127.0.0.1:{PEER_PORT + i}", "cluster.serverAddr": f"127.0.0.1:{PEER_PORT + i}",
            **{f"cluster.{key}": value for key, value in keys.items()}}


WAITING = member(1, nodeId=1, initNodes=",".join(f"{i}@127.0.0.1:{PEER_PORT + i}" for i in (1, 2, 3)))
SEED = member(1, nodeId=1)


def joining(i):
    """It gets its id from the cluster, and is then made anew."""
    return member(i, seed=[f"127.0.0.1:{PEER_PORT + 1}"])


def waits_for_founders(node):
    return any("to found the cluster" in wait.text for wait in node.cluster.status().waits)


class Holding(Folder):
    def both(self, module, config, **options):
        """A node and a service, each with a client port and a folder of its own."""
        yield module.Node(f"{self.data}/node", config(2), listen=ANY_PORT, **options)
        yield module.Service(config={**SERVICE, **config(3), "rootDir": f"{self.data}/service"}, env=False, **options)

    def assert_raises(self, pattern, function, *arguments):
        self.assertRaisesRegex(wkim.Error, pattern, function, *arguments)

    def assert_serves(self, node):
        [address] = [address for address in node.addresses if address.startswith("tcp:")]
        self.assertIsNotNone(self.client(address).login("ann"))

    def test_a_thread_reads_the_wait_and_ends_it(self):
        for node in self.both(wkim.sync, lambda _: WAITING, ready_timeout=0):
            with self.subTest(type(node).__name__), node.hold() as held:
                self.assertIs(held, node)
                while not waits_for_founders(node):
                    self.assertFalse(node.wait_ready(0.05))
                self.assertEqual((node.wait_ready(0), node.ready, node.addresses), (False, False, []))
                self.assert_raises("EAGAIN.*wait_ready", node.messages)
                self.assert_raises("EAGAIN.*wait_ready", node.listen, ANY_PORT)
                self.assert_raises("EAGAIN.*wait_ready", node.configure, "limits.sendPerSecond", 5)
                self.assert_raises("EEXIST", node.__enter__)
                self.assert_raises("EEXIST", node.hold().__enter__)
                node.cluster.proceed()
                self.assertEqual([node.wait_ready(LIMIT), node.wait_ready(0)], [True, True])
                self.assert_serves(node)
                self.assertEqual(node.send("bob", "hello").message_seq, 1)
                node.messages().close()
            self.assert_raises("ESTOPPED", node.wait_ready)

    def test_a_task_is_cancelled_while_it_waits_and_goes_on(self):
        async def main(node):
            async with node.hold():
                while not waits_for_founders(node):
                    with self.assertRaises(TimeoutError):
                        await asyncio.wait_for(node.wait_ready(), 0.05)
                waiting = asyncio.gather(node.wait_ready(LIMIT), node.wait_ready(LIMIT))
                await node.cluster.proceed()
                self.assertEqual(await waiting, [True, True])
                self.assert_serves(node)
        for node in self.both(wkim, lambda _: WAITING):
            with self.subTest(type(node).__name__):
                asyncio.run(main(node))

    def test_a_joining_node_is_made_anew_although_each_wait_is_cancelled(self):
        async def main(node):
            async with node.hold():
                while not node.addresses:
                    waiting = asyncio.ensure_future(node.wait_ready())
                    await asyncio.sleep(0.01)
                    waiting.cancel()
                    await asyncio.wait([waiting])
                    node.cluster.status()
                self.assertGreater(node.cluster.status().node, 1)
                self.assert_serves(node)
                await node.send("bob", "hello")

        async def all_join():
            await asyncio.wait_for(asyncio.gather(*map(main, self.both(wkim, joining))), LIMIT)
        with wkim.sync.Node(f"{self.data}/seed", SEED):
            asyncio.run(all_join())

    def test_a_joining_node_keeps_its_handlers_in_a_thread(self):
        with wkim.sync.Node(f"{self.data}/seed", SEED):
            with wkim.sync.Node(self.data + "/2", joining(2), listen=ANY_PORT, on_login=lambda _: wkim.Reason.BAN).hold() as node:
                self.assertTrue(node.wait_ready(LIMIT))
                self.assertEqual([self.client(address).login("ann") for address in node.addresses], [wkim.Reason.BAN])

    def test_close_ends_the_wait_of_another_thread_and_frees_the_folder(self):
        def wait(node):
            try:
                node.wait_ready()
            except wkim.Error as error:
                codes.append(error.code)

        codes = []
        for node in self.both(wkim.sync, lambda _: WAITING):
            for _ in range(2):
                with node.hold():
                    thread = threading.Thread(target=wait, args=[node])
                    thread.start()
                    self.assertFalse(node.wait_ready(0.05))
                thread.join(LIMIT)
        self.assertEqual(codes, [wkim.ErrorCode.ESTOPPED] * 4)

    def test_a_task_that_is_cancelled_frees_the_folder(self):
        async def run(node, entered):
            async with node.hold():
                entered.set()
                await node.wait_ready()

        async def main(node):
            for inside in False, True, True:
                entered = asyncio.Event()
                task = asyncio.ensure_future(run(node, entered))
                await asyncio.wait_for(entered.wait() if inside else asyncio.sleep(0), LIMIT)
                task.cancel()
                await asyncio.wait([task])
                self.assertTrue(task.cancelled())
        for node in self.both(wkim, lambda _: WAITING):
            asyncio.run(main(node))

    def test_a_service_that_is_ready_at_once_has_its_addresses(self):
        with mock.patch.object(NativeService, "begin", lambda native: native.start(LIMIT)):
            with wkim.sync.Service(config={**SERVICE, "rootDir": self.data}, env=False).hold() as service:
                self.assertTrue(service.wait_ready(0))
                self.assert_serves(service)

    def test_the_block_begins_only_when_the_folder_is_free(self):
        config = {**SERVICE, "rootDir": self.data, "dataDir": self.data}
        with wkim.sync.Node(self.data, {"cluster.slotCount": 4}) as first:
            self.assertTrue(first.wait_ready(0))
            for node in wkim.sync.Node(self.data), wkim.sync.Service(config={**config, "storage.lockTimeout": "100ms"}, env=False):
                self.assert_raises("EBUSY.*in use", node.hold().__enter__)

    def test_the_usual_start_still_gives_up(self):
        for node in self.both(wkim.sync, lambda _: WAITING, ready_timeout=0.1):
            self.assert_raises("ETIMEOUT.*not ready after 0.1 s", node.__enter__)
