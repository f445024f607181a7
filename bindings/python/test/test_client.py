"""wkim.client, against a service on ports that the system chooses."""
import asyncio
import inspect
import json
import os
import pathlib
import queue
import select
import subprocess
import sys
import threading
import urllib.request
from unittest import mock

import test_application
import wkim
from test_remote import Served, srv
from test_wkim import LIMIT, TESTS
from wkim.client import Client, Gap, SyncClient

WITH_API = {"clientApi.addr": "127.0.0.1:0"}
PURE_BOT = """
import asyncio, os, select, sys, concurrent.futures.thread, random
del os.register_at_fork, os.fork, select.poll  # as on Windows
import wkim, wkim.sync
from wkim.client import SyncClient
with SyncClient(sys.argv[1], "bot", token="t", catch_up=sys.argv[2]) as bot:
    print(wkim.__version__, flush=True)
    message = bot.receive(60)
    assert type(message) is wkim.Message
    bot.reply(message, message.text * 2)
    try:
        bot.reply(message, "spam")
    except wkim.Refused as error:
        print(error, error.retryable)
try:
    wkim.sync.RemoteNode(sys.argv[2]).__enter__()
except OSError as error:
    print(error)
"""


class Clients(Served):
    def test_a_bot_runs_from_an_installation_without_the_library(self):
        build = pathlib.Path(wkim.__file__).parents[1]
        self.assertIn("Tag: py3-none-any", next(build.glob("pure/*.dist-info/WHEEL")).read_text())
        self.assertEqual([(build / "pure/wkim" / name).exists() for name in ("lib", "py.typed")], [False, True])
        service = self.serve({"tokenAuthOn": True, "clientApi.addr": "127.0.0.1:0"}, on_send=lambda o: o.text != "spam")
        service.token_set("bot", "t")
        bot = self.enter(subprocess.Popen(
            [sys.executable, "-c", PURE_BOT, service.address("wsAddr"), service.address("clientApi.addr")],
            env={**os.environ, "PYTHONPATH": f"{build}/pure:{build}/packages", "WKIM_LIBRARY": self.data + "/none.so"},
            stdout=subprocess.PIPE, text=True))
        self.assertEqual(bot.stdout.readline().strip(), wkim.__version__)
        service.send("bot", "好", from_uid="ann")
        self.assertRegex(bot.communicate(timeout=LIMIT)[0], "EDENIED: .*NOT_ALLOW_SEND False\n.*none.so.*only wkim.client")
        self.assertEqual([m.text for m in service.history("bot", login_uid="ann")], ["好", "好好"])

    def test_the_bot_of_the_manual_outlives_a_refused_answer(self):
        service = self.serve({"tokenAuthOn": True, **WITH_API})
        service.token_set("robot", "secret")
        service.token_set("ann", "t")
        service.people.block(["robot"], login_uid="ben")
        page = pathlib.Path(TESTS, "../docs/features/client.md").read_text(encoding="utf-8")
        program = page.split("```python\n")[1].split("```")[0].replace("ws://127.0.0.1:5200", service.address("wsAddr"))
        bot = self.enter(subprocess.Popen([sys.executable, "-c", program], stderr=subprocess.PIPE, text=True))
        self.addCleanup(bot.kill)
        ann = self.enter(SyncClient(service.address("wsAddr"), "ann", token="t"))
        srv.wait_for(lambda: service.online(["robot"]), LIMIT)
        service.send("robot", "one", from_uid="ben")
        self.assertTrue(select.select([bot.stderr], [], [], LIMIT)[0])
        self.assertRegex(bot.stderr.readline(), "no answer to ben: .*IN_DENYLIST")
        ann.send("robot", "two")
        self.assertEqual(ann.receive(LIMIT).text, "You said: two")

    def test_a_client_outlives_its_token(self):
        service, tokens = self.serve({"tokenAuthOn": True, "clientApi.addr": "127.0.0.1:0"}), []
        logins = queue.Queue()

        def token():
            tokens.append(f"t{len(tokens)}")
            service.token_set("bot", tokens[-1], expire=5)
            return tokens[-1]
        bot = self.enter(SyncClient(service.address("wsAddr"), "bot", token=token, on_connect=lambda: logins.put(1),
                                    catch_up=service.address("clientApi.addr")))
        for _ in range(2):
            logins.get(timeout=LIMIT)
        service.send("bot", "later", from_uid="ann")
        self.assertEqual(bot.receive(LIMIT).text, "later")

    def test_a_send_a_reply_and_a_stream_take_a_topic(self):
        service = self.serve({"tokenAuthOn": True, "clientApi.addr": "127.0.0.1:0", "clientApi.streams": True})
        for uid in "ann", "bot":
            service.token_set(uid, "t")
        ann, bot = (self.enter(SyncClient(service.address("wsAddr"), uid, token="t", catch_up=service.address("clientApi.addr")))
                    for uid in ("ann", "bot"))
        topic = f"re:{bot.send('ann', 'root').message_seq}"
        ann.send("bot", "question", topic=topic)
        question = bot.receive(LIMIT)
        bot.reply(question, "answer", topic=question.topic)
        bot.stream("ann", ["more"], topic=topic)
        bot.reply(question, "outside")
        self.assertEqual([ann.receive(LIMIT).topic for _ in range(4)], ["", topic, topic, ""])

    def test_errors_read_as_in_the_library(self):
        for code in range(-99, 2):
            error = wkim.Error(code, "x")
            self.assertEqual((str(error), error.retryable),
                             (wkim.LIB.wkim_err_name(code).decode() + ": x", wkim.LIB.wkim_err_retryable(code)))
            self.assertEqual(error.outcome(), wkim.LIB.wkim_err_outcome(code, 0))
        for reason in range(256):
            error, outcome = wkim.Refused(wkim.ErrorCode.EDENIED, "x", reason), wkim.LIB.wkim_err_outcome(wkim.ErrorCode.EDENIED, reason)
            self.assertEqual((error.outcome(), error.retryable), (outcome, False))

    def test_it_reads_the_recorded_messages(self):
        vectors = json.loads(pathlib.Path(TESTS, "vectors/jsonrpc.json").read_text())["serverToClient"]
        frames = [(json.loads(v["json"]), v["fields"]) for v in vectors if v["type"] == "RECV"]
        self.assertTrue(frames)
        for frame, want in frames:
            m = wkim.client._message("me", frame["params"])
            self.assertEqual([str(m.message_id), m.message_seq, m.from_uid, m.payload.hex()],
                             [want[name] for name in ("messageId", "messageSeq", "fromUid", "payloadHex")])

    def test_both_forms_of_json_rpc_give_the_same_messages(self):
        payloads = [b'{"a": 1.0,\n "\\u597d": "\xe5\xa5\xbd", "payload":{}}', b'{"n":%s}' % (b"9" * 30), b"[1]", b"\xff"]
        service = self.serve({"compat": "easySdk", "proto.namedSystemSender": True}, on_send=lambda offer: offer.text != "spam")
        bob = self.enter(SyncClient(service.address("wsAddr"), "bob"))
        for payload in payloads:
            service.send("bob", payload)
            message = bob.receive(LIMIT)
            self.assertEqual((message.payload, message.channel_id, message.from_uid), (payload, "bob@", ""))
        self.assertRaisesRegex(wkim.Refused, "NOT_ALLOW_SEND", bob.send, "ann", "spam")

    def test_port_0_is_reported_advertised_and_no_change_for_a_reload(self):
        config = {"manager.on": True, "manager.addr": "127.0.0.1:0", "limits.httpThreads": 2}
        service = self.serve(config)
        self.assertEqual(service.addresses, [service.address(k) for k in ("addr", "wsAddr", "httpAddr", "manager.addr")])
        self.assertRaisesRegex(wkim.Error, "wssAddr", service.address, "wssAddr")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.addheaders = [("token", "secret")]
        self.assertEqual(json.load(self.enter(opener.open(self.url + "/route")))["ws_addr"], service.address("wsAddr"))
        self.assertEqual(self.enter(opener.open(service.address("manager.addr") + "/livez")).status, 200)
        with self.assertLogs("wkim") as log:
            wkim._native.LOGGER.warning("reloading")
            service.reload()
            service.close()
        self.assertNotIn("needs_restart", str(log.output))

    def test_users_chat_are_refused_and_kicked(self):
        service, events = self.serve({"tokenAuthOn": True}, on_send=lambda offer: offer.text != "spam"), queue.Queue()
        url = service.address("wsAddr")
        service.token_set("ann", "a")
        service.token_set("bob", "b")
        self.assertRaisesRegex(wkim.Refused, "AUTH_FAIL", self.enter, SyncClient(url, "ann", token="guess"))
        ann = self.enter(SyncClient(url, "ann", token="a", on_event=events.put))
        bob = self.enter(SyncClient(url, "bob", token=lambda: "b"))
        sent, message = ann.send("bob", "你好"), bob.receive(LIMIT)
        self.assertEqual((message.message_id, message.to, message.text), (sent.message_id, "bob", "你好"))
        bob.reply(message, bytes(range(256)) * 2000)
        self.assertEqual(ann.receive(LIMIT).payload, bytes(range(256)) * 2000)
        srv.wait_for(lambda: service.stats().retry_queue == 0)
        self.assertRaisesRegex(wkim.Refused, "NOT_ALLOW_SEND", ann.send, "bob", "spam")
        self.assertRaisesRegex(wkim.Error, "ETOOBIG", ann.send, "bob", bytes(790000))
        self.assertRaisesRegex(wkim.Error, "EINVAL", ann.send, "bob", "hi", expire_s="never")
        self.assertRaisesRegex(wkim.Error, "ETIMEOUT", bob.receive, 0.05)
        with service.send_stream("ann", from_uid="bot") as stream:
            stream.write("piece")
            self.assertIn("piece", events.get(timeout=LIMIT)["data"])
        service.kick("bob")
        self.assertRaisesRegex(wkim.Refused, "KICK", bob.receive, LIMIT)
        ann.close()
        self.assertRaisesRegex(wkim.Error, "ESTOPPED", ann.send, "bob", "late")

    def test_a_bot_reconnects_over_tls_and_sends_what_was_waiting(self):
        certificate, key = srv.certificate(pathlib.Path(self.data))
        tls = {"wssAddr": "wss://127.0.0.1:0", "wssConfig.certFile": str(certificate), "wssConfig.keyFile": str(key)}
        tls["wssAddr"] = self.serve(tls).address("wssAddr")
        url, logins = tls["wssAddr"].replace("127.0.0.1", "localhost"), []
        self.assertRaisesRegex(wkim.Error, "certificate", self.enter, SyncClient(url, "bot"))

        async def main():
            async with Client(url, "bot", ca_file=certificate, timeout=LIMIT, on_connect=lambda: logins.append(1)) as bot:
                await asyncio.to_thread(self.service.close)
                sending = asyncio.gather(*(bot.send("ann", str(i)) for i in range(3)))
                await asyncio.to_thread(self.serve, tls)
                self.assertEqual([sent.message_seq for sent in await sending], [1, 2, 3])
                self.service.send("bot", "stop", from_uid="ann")
                with self.assertRaises(Gap):
                    await bot.receive(LIMIT)
                async for message in bot:
                    self.assertEqual((message.text, logins), ("stop", [1, 1]))
                    await bot.close()
        test_application.run(main())

    def test_addresses_are_those_of_listen_once_it_was_called(self):
        service = self.serve()
        mine = [service.listen("ws://127.0.0.1:0"), service.listen("tcp://127.0.0.1:0")]
        self.assertEqual(service.addresses, mine)
        service.stop_listening()
        self.assertEqual((service.addresses, service.address("httpAddr")), ([], self.url))

    def test_both_clients_declare_the_same_arguments(self):
        for name in ("__init__", "send", "reply", "receive"):
            self.assertEqual(inspect.signature(getattr(SyncClient, name)), inspect.signature(getattr(Client, name)))

    def test_a_notice_without_a_sender_is_answered_to_the_system_account(self):
        bot = self.enter(SyncClient(self.serve().address("wsAddr"), "bot"))
        self.service.send("bot", "notice")
        bot.reply(bot.receive(LIMIT), "noted")
        self.assertEqual([m.text for m in self.service.history(wkim.node.SYSTEM_UID, login_uid="bot")], ["notice", "noted"])

    def miss_one(self, before, after, **options):
        """A bot for which "missed" was stored during a restart, and "live" after it.  The server's configuration changes."""
        online, logins = threading.Event(), queue.Queue()
        url = self.serve({"tokenAuthOn": True, **before}).address("wsAddr")
        self.service.token_set("bot", "t")
        online.set()
        bot = self.enter(SyncClient(url, "bot", token=lambda: online.wait(LIMIT) and "t", on_connect=lambda: logins.put(1), **options))
        online.clear()
        self.service.close()
        self.serve({"tokenAuthOn": True, "wsAddr": url, **after}).send("bot", "missed", from_uid="ann")
        online.set()
        for _ in range(2):
            logins.get(timeout=LIMIT)
        self.service.send("bot", "live", from_uid="ann")
        return bot

    def expect_gap(self, bot):
        self.assertRaisesRegex(Gap, "missed during a reconnect", bot.receive, LIMIT)
        self.assertEqual(bot.receive(LIMIT).text, "live")

    def test_a_bot_catches_up_where_the_latest_login_says(self):
        bot = self.miss_one(WITH_API, WITH_API)
        self.assertEqual([bot.receive(LIMIT).text for _ in range(2)], ["missed", "live"])

    def test_the_named_api_gets_the_token_of_the_login(self):
        service, token = self.serve({"tokenAuthOn": True, **WITH_API}), mock.Mock(return_value="t")
        service.token_set("bot", "t")
        self.enter(SyncClient(service.address("wsAddr"), "bot", token=token))
        token.assert_called_once()

    def test_a_gap_is_reported_without_a_client_api(self):
        self.expect_gap(self.miss_one({}, {}))

    def test_a_gap_is_reported_if_the_named_api_never_worked(self):
        self.expect_gap(self.miss_one({**WITH_API, "files.publicUrl": "http://127.0.0.1:1"}, WITH_API))

    def test_a_gap_is_reported_if_the_named_api_stays_away(self):
        with mock.patch("wkim.client.CATCH_UP_S", 0):
            self.expect_gap(self.miss_one(WITH_API, {}))

    def test_gaps_can_be_ignored(self):
        self.assertEqual(self.miss_one(WITH_API, WITH_API, catch_up=False).receive(LIMIT).text, "live")

    def test_the_token_of_an_encrypted_connection_stays_encrypted(self):
        for url, address, want in (("ws://[::1]:5200/ws", ":5400", "http://[::1]:5400"), ("wss://a", ":5400", ""), ("ws://a", "", ""),
                                   ("wss://a", "http://a/im", ""), ("wss://a", "https://a/im", "https://a/im")):
            self.assertEqual(wkim._catch_up.named_url(url, address), want)

    def test_a_bot_catches_up_once_and_in_order(self):
        config = {"tokenAuthOn": True, "clientApi.addr": "127.0.0.1:0"}
        service, online, uid = self.serve(config), threading.Event(), "机器 bot"
        url, api = service.address("wsAddr"), service.address("clientApi.addr")
        service.token_set(uid, "t")
        service.members_change("team", wkim.ListOp.ADD, ["ann"])
        service.members_change("left", wkim.ListOp.ADD, ["ann", uid])
        service.send(uid, "before the first login", from_uid="ann")
        service.send(uid, "before the first login")
        service.send("team", "before the join", from_uid="ann", channel_type=2)
        self.assertRaisesRegex(wkim.Error, "404", self.enter, SyncClient(url, uid, token="t", catch_up=api + "/wrong"))
        online.set()
        bot = self.enter(SyncClient(url, uid, token=lambda: online.wait(LIMIT) and "t", catch_up=api))
        service.send("left", "live", from_uid="ann", channel_type=2)
        self.assertEqual(bot.receive(LIMIT).text, "live")
        bot.send("ann", "its own")

        online.clear()
        service.close()
        service = self.serve({**config, "wsAddr": url, "clientApi.addr": api.removeprefix("http://")})
        service.members_change("team", wkim.ListOp.ADD, [uid])
        service.members_change("left", wkim.ListOp.REMOVE, [uid])
        service.send("team", "missed", from_uid="ann", channel_type=2)
        service.send("left", "not for it", from_uid="ann", channel_type=2)
        service.send(uid, "missed")
        service.send(uid, "missed", from_uid="cat")
        service.send_many([wkim.Outgoing(uid, str(i), "ann") for i in range(450)])
        online.set()
        for i in range(450, 550):  # these race with the catch-up
            service.send(uid, str(i), from_uid="ann")
        got = {}
        for _ in range(553):
            message = bot.receive(LIMIT)
            got.setdefault((message.from_uid, message.to), []).append(message.text)
        self.assertEqual(got, {("ann", uid): [str(i) for i in range(550)], ("ann", "team"): ["missed"],
                               ("", uid): ["missed"], ("cat", uid): ["missed"]})
        service.send(uid, "end", from_uid="ann")
        self.assertEqual(bot.receive(LIMIT).text, "end")
