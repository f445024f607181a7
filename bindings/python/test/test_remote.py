"""The remote node: the application tests again, and faults between it and its servers."""
import annotationlib
import asyncio
import concurrent.futures
import contextlib
import http.client
import http.server
import inspect
import os
import pathlib
import select
import socket
import ssl
import sys
import threading

import test_application
import wkim
import wkim.sync
from test_wkim import TESTS, Folder
from wkim.sync import RemoteNode

sys.path += [TESTS + "/api", TESTS + "/cluster"]
import server as srv
import three

SERVICE = {"cluster.slotCount": 4, "addr": "tcp://127.0.0.1:0", "wsAddr": "ws://127.0.0.1:0", "httpAddr": "127.0.0.1:0",
           "manager.on": False, "managerToken": "secret", "mode": "release", "tokenAuthOn": False}
LOCAL = {"messages", "events", "changes", "listen", "stop_listening", "reload_certificates", "attach", "configure",
         "set_log_level", "backup", "backup_stream", "backup_status", "scrub", "file_store", "file_read",
         "hold", "wait_ready", "import_bundle", "import_continue", "import_v2", "export_bundle",
         *("cluster." + name for name in "slots_ready slot drain cancel_drain remove discard set_leader move_replica "
                                         "set_replicas proceed upgrade discovery refresh_discovery verify verification "
                                         "merge_replicas recover".split())}


class Served(Folder):
    def enter(self, resource):
        self.addCleanup(resource.__exit__, None, None, None)
        return resource.__enter__()

    def serve(self, config=None, **options):
        self.service = self.enter(wkim.sync.Service(
            config={**SERVICE, "rootDir": self.data, **(config or {})}, env=False, **options))
        self.url = self.service.address("httpAddr")
        return self.service

    def connect(self, urls=None, **options):
        return self.enter(RemoteNode(urls or self.url, **{"token": "secret", **options}))


class RemoteCalls(Served, test_application.Calls):
    def setUp(self):
        Folder.setUp(self)
        self.host = self.serve()
        self.node = self.connect()


class Proxy(http.server.ThreadingHTTPServer):
    """Serves a server's API under /im, and loses the next `lose` responses.  It gives the `canned` ones first."""

    def __init__(self, upstream, certificate=None):
        super().__init__(("127.0.0.1", 0), Forward)
        self.upstream, self.lose, self.calls = upstream.removeprefix("http://"), 0, []
        self.canned = []
        self.url = "http%s://localhost:%d/im/" % ("s" if certificate else "", self.server_port)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Forward(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.server.calls.append(self.path.rpartition("/")[2])
        if self.server.canned:
            self.rfile.read(int(self.headers["Content-Length"]))
            body = self.server.canned.pop(0)
            self.wfile.write(b"HTTP/1.1 200 -\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
            return
        with contextlib.closing(http.client.HTTPConnection(self.server.upstream)) as upstream:
            upstream.request("POST", self.path[len("/im"):], self.rfile.read(int(self.headers["Content-Length"])),
                             {"token": self.headers["token"] or "", "X-Forwarded-For": "192.0.2.1"})
            response = upstream.getresponse()
            body = response.read()
        if self.server.lose:
            self.server.lose -= 1
            self.close_connection = True
        else:
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (response.status, len(body), body))


def failure(code, reason):
    """A server's response to one call that failed (lib/remote/README)."""
    def block(data):
        return len(data).to_bytes(4, "big") + data

    number = code % 2**32
    varint = bytes(number >> shift & 0x7F | (0x80 if shift < 28 else 0) for shift in range(0, 35, 7))
    return b"WKR1" + bytes(4) + block(block(b"\4code" + block(varint) + b"\6reason" + block(bytes([reason]))))


def methods(node):
    parts = {name + ".": part for name in dir(node)
             if name[0] != "_" and type(part := getattr(node, name)).__module__.startswith("wkim")}
    for prefix, part in {"": node, "updates.": node.updates("a", login_uid="b"), **parts}.items():
        for name, method in inspect.getmembers(part, inspect.ismethod):
            if name[0] != "_" and name != "close":
                yield prefix + name, method


def outcome(method, samples):
    """The type of the result, or the error, for sample arguments."""
    def sample(annotation):
        return next((value for word, value in samples.items() if word in annotation), 1)

    parameters = inspect.signature(method, annotation_format=annotationlib.Format.STRING).parameters
    try:
        result = method(**{name: sample(p.annotation) for name, p in parameters.items()
                           if name == "login_uid" or p.default is p.empty and p.kind != p.VAR_KEYWORD})
        return type(list(result) if inspect.isgenerator(result) else result).__name__
    except wkim.Error as error:
        return str(error)


class Remote(Served):
    def test_every_method_behaves_as_embedded_or_is_listed(self):
        embedded = self.serve({"rootDir": self.data + "/embedded", "feed.on": True})
        self.serve({"feed.on": True})
        remote, twins, message_id = self.connect(), dict(methods(embedded)), embedded.new_message_id()
        for node in embedded, remote:
            node.send("a", "hello", from_uid="b", message_id=message_id)
        samples = {"Message": remote.history("a", login_uid="b")[0], "socket": self.enter(socket.socket()),
                   "Sequence[str]": ["a"], "Sequence": [], "Iterable": [], "Path": self.data + "/backup",
                   **dict.fromkeys(["str", "Payload", "Data"], "a"), "bytearray": b"a"}
        refused = set()
        for name, method in methods(remote):
            with self.subTest(name):
                if "docs/features/remote.md" in (result := outcome(method, samples)):
                    refused.add(name)
                else:
                    self.assertEqual(result, outcome(twins[name], samples))
        self.assertEqual(refused, LOCAL)

    def test_batches_keep_their_order_and_split_at_the_body_limit(self):
        self.serve({"limits.maxHttpBody": 40000})
        node = self.connect()
        messages = [wkim.Outgoing("ab"[i % 2], str(i), "ba"[i % 2]) for i in range(600)]
        *sent, bad, big = node.send_many([*messages, wkim.Outgoing("a@b", ""), wkim.Outgoing("c", bytes(500000))])
        self.assertEqual([s.message_seq for s in sent], list(range(1, 601)))
        self.assertEqual((bad.code, big.code), (wkim.ErrorCode.EINVAL, wkim.ErrorCode.ETOOBIG))
        self.assertEqual(node.history("a", login_uid="b", limit=600), self.service.history("a", login_uid="b", limit=600))

    def test_asyncio_searches_and_outlives_its_loop(self):
        self.serve({"search.on": True})
        node = wkim.RemoteNode(self.url, token="secret")
        asyncio.run(node.send("bob", "hello world", from_uid="ann"))

        async def main():
            async with node:
                await asyncio.gather(*(node.store.put("p", str(i), "") for i in range(100)))
                self.assertEqual(len([record async for record in node.store.scan("p")]), 100)
                while not (await node.search("bob", payload={"content": "world"}))["total"]:
                    await asyncio.sleep(0.1)
            with self.assertRaisesRegex(wkim.Error, "ESTOPPED"):
                await node.unread("bob")
        test_application.run(main())

    def test_asyncio_moves_to_another_loop_unless_its_own_is_running(self):
        self.serve()
        node, first = wkim.RemoteNode(self.url, token="secret"), asyncio.new_event_loop()
        self.addCleanup(first.close)
        first.run_until_complete(node.send("bob", "one"))
        second = self.enter(contextlib.closing(asyncio.new_event_loop()))
        self.assertEqual(second.run_until_complete(node.send("bob", "two")).message_seq, 2)

        async def main():
            await node.send("bob", "three")
            with self.assertRaisesRegex(wkim.Error, "another event loop"):
                await asyncio.to_thread(asyncio.run, node.send("bob", "refused"))
            self.assertEqual((await node.send("bob", "four")).message_seq, 4)
            await node.close()
        first.run_until_complete(main())

    def test_workers_start_on_different_urls(self):
        self.serve()
        proxies = [self.enter(Proxy(self.url)) for _ in range(2)]
        for _ in range(40):
            self.connect([proxy.url for proxy in proxies]).close()
            if all(proxy.calls for proxy in proxies):
                return
        self.fail("all used one URL")

    def test_handlers_that_edit_do_not_wait_for_each_other(self):
        everyone = threading.Barrier(wkim._blocking.WORKERS, timeout=60)

        def edit(uid, text):
            return service.updates("bob", login_uid=uid).edit(ids[uid], text, enforce=True).version

        def on_send(offer):
            if offer.text == "outer":
                everyone.wait()
                edit(offer.uid, "inner")
            return offer.text == "inner"
        service = self.serve(on_send=on_send, admit_timeout=20)
        ids = {uid: service.send("bob", "old", from_uid=uid).message_id for uid in map(str, range(everyone.parties))}
        with concurrent.futures.ThreadPoolExecutor(everyone.parties) as pool:
            for outer in [pool.submit(edit, uid, "outer") for uid in ids]:
                self.assertRaisesRegex(wkim.Error, "EDENIED", outer.result)
        self.assertEqual({service.history("bob", login_uid=uid)[0].text for uid in ids}, {"inner"})

    def test_https_with_a_private_ca_a_prefix_and_wrong_settings(self):
        self.serve()
        certificate = srv.certificate(pathlib.Path(self.data))
        proxy = self.enter(Proxy(self.url, certificate))
        self.assertEqual(self.connect(proxy.url, ca_file=certificate[0]).send("bob", "hi").message_seq, 1)
        for url, options, cause in [
                (proxy.url, {}, "certificate"), (self.url, {"token": "wrong"}, "managerToken"),
                (proxy.url.replace("localhost", "127.0.0.1"), {"ca_file": certificate[0]}, "certificate"),
                (self.url + "/elsewhere", {}, "HTTP 404"), (self.url, {"token": "a\r\nb: c"}, "line break"),
                (self.url, {"ca_file": self.data + "/none"}, "CA file"), (self.url[7:], {}, "form")]:
            self.assertRaisesRegex(wkim.Error, "ECONFIG.*" + cause, self.connect, url, **options)

    def test_after_a_lost_response_only_safe_calls_are_repeated(self):
        self.serve()
        proxy = self.enter(Proxy(self.url))
        node = self.connect(proxy.url)
        proxy.lose = 1
        self.assertRaisesRegex(wkim.Error, "EUNKNOWN", node.store.compare_and_swap, "p", "k", 0, "v")
        self.assertEqual(proxy.calls.count("wkim_store_compare_and_swap"), 1)
        proxy.lose = 2
        self.assertEqual(node.store.get("p", "k").value, b"v")
        proxy.lose = 2
        self.assertEqual([node.send("bob", "hi").message_seq for _ in range(2)], [1, 2])
        proxy.lose = 1
        self.assertRaisesRegex(wkim.Error, "EUNKNOWN", node.send, "bob", "typing", flags=wkim.Flag.NO_PERSIST)

    def test_a_server_that_stops_or_cannot_check_refuses_nothing(self):
        self.serve()
        proxy = self.enter(Proxy(self.url))
        node = self.connect(proxy.url)
        not_begun, under_way = failure(wkim.ErrorCode.ESTOPPED, 0), failure(wkim.ErrorCode.ESTOPPED, 15)
        proxy.canned = [not_begun, under_way]
        self.assertEqual(node.send("ben", "hello").message_seq, 1)
        proxy.canned = [not_begun]
        node.store.put("a", "b", b"c")
        proxy.canned = [under_way]
        self.assertRaisesRegex(wkim.Error, "EUNKNOWN.*stopping", node.store.put, "a", "b", b"d")
        proxy.canned = [under_way]
        self.assertEqual(node.store.get("a", "b").value, b"c")
        proxy.canned = [failure(wkim.ErrorCode.EBUSY, 15)]
        self.assertRaisesRegex(wkim.Error, "EBUSY", node.send, "ben", "hello")

    def test_a_server_without_deduplication_or_token_refuses_what_needs_them(self):
        self.serve({"message.idempotent": False, "managerToken": "", "httpOpen": True})
        proxy = self.enter(Proxy(self.url))
        node = self.connect(proxy.url, token="")
        proxy.lose = 1
        self.assertRaisesRegex(wkim.Error, "EUNKNOWN.*idempotent", node.send, "bob", "once")
        self.assertEqual(node.send("bob", "next").message_seq, 2)
        self.assertRaisesRegex(wkim.Error, "managerToken", node.cluster.status)

    def test_a_silent_server_is_passed_over_and_a_restart_is_waited_for(self):
        self.serve()
        silent = self.enter(socket.create_server(("127.0.0.1", 0)))
        for _ in range(40):  # until one has started on the silent server
            self.assertTrue(self.connect(["http://127.0.0.1:%d" % silent.getsockname()[1], self.url], timeout=8).ready)
            if select.select([silent], [], [], 0)[0]:
                break
        else:
            self.fail("none started there")
        node = self.connect()
        node.check_ready()
        self.service.close()
        self.assertFalse(node.ready)
        self.assertRaisesRegex(wkim.Error, "EAGAIN", node.check_ready)
        self.assertRaisesRegex(wkim.Error, "EAGAIN.*" + self.url, self.connect, timeout=0.3)
        write = self.enter(concurrent.futures.ThreadPoolExecutor()).submit(node.store.put, "p", "k", "v")
        self.serve({"httpAddr": self.url.removeprefix("http://")})
        self.assertEqual(write.result(), self.service.store.get("p", "k").version)

    def test_an_outage_has_its_reason(self):
        def members(*_):
            raise ConnectionError("the database is restarting")

        service = self.serve(data_source=wkim.DataSource(subscribers=members))
        for node in service, self.connect():
            with self.assertRaises(wkim.Error) as caught:
                node.send("team", "hello", from_uid="robot", channel_type=wkim.ChannelType.GROUP, enforce=True)
            error = caught.exception
            self.assertEqual((type(error), error.code.name), (wkim.Error, "EBUSY"))
            self.assertEqual((error.reason, error.outcome()), (wkim.Reason.SYSTEM_ERROR, wkim.Outcome.RETRY))
            with self.assertRaises(wkim.Error) as other:
                node.channel_get("missing")
            self.assertFalse(hasattr(other.exception, "reason"), "programs tell refusals from other errors by it")

    def test_other_tasks_run_while_a_probe_waits(self):
        async def main():
            asked = asyncio.Event()

            async def refuse(_, writer):  # on the probe's own loop
                asked.set()
                writer.close()

            async with await asyncio.start_server(refuse, "127.0.0.1") as server:
                node = wkim.RemoteNode("http://127.0.0.1:%d" % server.sockets[0].getsockname()[1], timeout=1)
                with self.assertRaises(wkim.Error):
                    await node.probe()
                self.assertTrue(asked.is_set())
                await node.close()
            async with wkim.RemoteNode(self.serve().address("httpAddr"), token="secret") as node:
                await node.probe()
                await asyncio.to_thread(node.stats)
        asyncio.run(main())
        self.service.probe()

    def test_threads_and_a_forked_child_go_on_while_a_cluster_node_dies(self):
        cluster = three.Cluster({"cluster": {"slotCount": 4}})
        self.addCleanup(cluster.close)
        node = self.connect([server.base for server in cluster.start().nodes], timeout=90)
        if not (child := os.fork()):
            try:
                node.send("child", "hi", from_uid="ann")
                node.close()
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(len(node.history("child", login_uid="ann")), 1)
        in_use = next(one for one in cluster.nodes if one.options["cluster"]["nodeId"] == node.stats().node_id)

        def send(i):
            if i == 50:
                in_use.kill()
            return node.send("team%d" % (i % 8), str(i), channel_type=2).message_seq

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(sorted(pool.map(send, range(160))), sorted(list(range(1, 21)) * 8))
