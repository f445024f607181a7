"""wkim-push beside three nodes, and inside an embedding program. See README."""
import asyncio
import base64
import hmac
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ("cluster", "api", "runner")]
import providers
import results
import server as srv
import three
import wkim
import wkproto
from cryptography.hazmat.primitives import serialization
from pushed import Pushed, devices, register, say
from updates import User, edit
from wkim.push import ConfigError, Pusher, _config, _web

PROGRAM = [sys.executable, "-m", "wkim.push", "--config"]
SLOTS = 3


async def until(condition):
    while not condition():
        await asyncio.sleep(0.05)


async def start(config):
    async with Pusher(config):
        pass


class Providers(three.Running, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        assert not pathlib.Path("/proc/net/route").read_text().splitlines()[1:], "run this through test/network.sh"
        for name in [name for name in os.environ if name.lower().endswith("_proxy") or name.startswith("GOOGLE_")]:
            del os.environ[name]
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.site = site = providers.Site(pathlib.Path(folder.name), cls.addClassCleanup)
        cls.mocks = {"apns": providers.Apns(site), "fcm": providers.Fcm(site), "web": providers.Web(site)}
        cls.config = {"caFile": str(site.cert), **{name: mock.config for name, mock in cls.mocks.items()}}
        cls.file = site.folder / "push.yaml"
        cls.file.write_text(json.dumps(cls.config))
        cls.mocks["web"].public_key = subprocess.check_output([*PROGRAM, cls.file, "--web-key"], text=True).strip()

    def setUp(self):
        for mock in self.mocks.values():
            mock.reset()

    def expect(self, **texts):
        srv.eventually(lambda: self.assertEqual(
            {name: {uid: sorted(set(mock.shown(uid))) for uid in texts} for name, mock in self.mocks.items()},
            dict.fromkeys(self.mocks, texts)), 120)

    def test_beside_a_cluster_whose_leader_dies(self):
        (port,) = srv.free_ports(1)
        url = f"http://127.0.0.1:{port}"
        cluster = self.serve({"push": {"httpAddr": url}, "webhook": {"secret": "shared"}, "cluster": {"slotCount": SLOTS},
                              "managerToken": "manager-token"}, token="manager-token")
        leader = cluster.settle().leader_of("room")
        survivor = next(node for node in cluster.nodes if node is not leader)
        ann = User(survivor, "ann")
        ann.ok("/channel", subscribers=["ann", *providers.USERS])
        for uid in providers.USERS:
            for name, mock in self.mocks.items():
                register(cluster, uid, name, provider=name, **mock.device(uid))
        self.addCleanup(wkproto.login(survivor.tcp, "online").close)
        ann.ok("/conversations/settings", uid="muted", mute_until=-1)

        # wkim-push does not run yet, so these are still queued when their leader dies.
        ann.ok("/message/revoke", message_id=say(ann, "recalled"))
        say(ann, "first")
        ann.ok("/conversations/read", uid="read", message_seq=2)
        cluster.lose(leader)
        self.file.write_text(json.dumps({**self.config, "addr": f"127.0.0.1:{port}", "secret": "shared",
                                         "apiUrl": survivor.base, "managerToken": "manager-token"}))
        program = providers.launch(self.addCleanup, port, *PROGRAM, self.file)
        self.expect(away=["first"])
        srv.eventually(lambda: self.assertEqual(devices(survivor, "dead"), {}), 60)
        say(ann, "second", mention={"uids": ["muted"]})
        self.expect(away=["first", "second"], muted=["second"], read=["second"], online=[], dead=[])

        with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
            urllib.request.urlopen(url, b"{}", 60)
        changing = {"X-WK-Signature": "sha256=00", "Content-Type": "application/json",
                    "X-WK-Signature-Next": "sha256=" + hmac.digest(b"shared", b"{}", "sha256").hex()}
        with self.assertRaisesRegex(urllib.error.HTTPError, "400"):  # The signature counts, but this is no event.
            urllib.request.urlopen(urllib.request.Request(url, b"{}", changing), timeout=60)
        with urllib.request.urlopen(url + "/stats", timeout=60) as stats:
            self.assertEqual(json.load(stats)["apns.unregistered"], 1)
        program.terminate()
        self.assertEqual(program.wait(60), 0)

    def embed(self, scenario, options=None, **config):
        """Runs scenario(node, pusher, send); send returns the Push once its devices have been tried."""
        async def run(folder):
            pusher, tried = Pusher({**self.config, **config}), asyncio.Queue()

            async def on_push(push):
                await pusher.send(push, node.push.unregister)
                tried.put_nowait(push)

            async def send(payload, to="away", sender="ann", topic=""):
                await node.send(to, json.dumps(payload).encode(), from_uid=sender, flags=wkim.Flag.RED_DOT, topic=topic)
                return await tried.get()

            node = wkim.Node(folder, {"push.badge": True, "cluster.slotCount": SLOTS, **(options or {})}, on_push=on_push)
            async with pusher, node:
                await asyncio.wait_for(scenario(node, pusher, send), 90)

        with tempfile.TemporaryDirectory() as folder:
            asyncio.run(run(folder))

    def test_texts_through_a_proxy(self):
        proxy = providers.Proxy({mock.url for mock in self.mocks.values()})
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)

        async def scenario(node, pusher, send):
            for name, mock in self.mocks.items():
                await node.push.register("away", name, name, **mock.device("away"))
            push = await send({"content": "unused", "push": {"title": "Ann", "body": "own"}})
            await pusher.send(push, node.push.unregister)  # a repeated event shows nothing
            await node.conversation_read("away", "ann", 1)
            await send({"content": ["no text"], "push": 7}, topic="re:1")
            await node.conversation_clear("away", "ann", 2)
            await send({"content": "half \ud83d"}, topic="字" * 43)
            await send({"content": '😀"字' * 3000})
            await node.conversation_configure("away", "ann", mute_until=wkim.MUTE_ALWAYS, extra="draft")
            self.assertEqual(await node.unread_total("away"), wkim.UnreadTotal(0, 2, 0))
            self.assertEqual(await node.conversation_settings("away", [wkim.ChannelPosition("ann", 1)]),
                             [wkim.ConversationSettings(-1, "draft", 0)])

        self.embed(scenario, proxy=proxy.url)
        for mock in self.mocks.values():
            *short, long = mock.shown("away")
            self.assertEqual(short, ["own", "New message", "half ?"])
            self.assertRegex(long, '^[😀"字]{1200,1400}…$')
        payloads = self.mocks["apns"].payloads("away")
        self.assertEqual([(p["channel_id"], p["aps"]["badge"]) for p in payloads], [("ann", n) for n in (1, 1, 1, 2)])
        self.assertEqual([p.get("topic") for p in payloads], [None, "re:1", None, None])
        self.assertEqual((payloads[0]["aps"]["alert"]["title"], proxy.reached), ("Ann", proxy.allowed))

    def test_failures_keep_their_tokens_and_repeat_no_other_device(self):
        fcm, web, vendor = self.mocks["fcm"], self.mocks["web"], Pushed(self)
        unlisted = self.site.https(web.relay)

        async def scenario(node, pusher, send):
            for token in "away", "throttled", "unavailable", "invalid", "lost":
                await node.push.register("away", token, "fcm", token)
            await node.push.register("away", "apple", "apns", "not-a-token")
            await node.push.register("away", "vendor", "huawei", "h")
            for name, change in {"moved": {"endpoint": web.url + "/moved"}, "unlisted": {"endpoint": unlisted + "/other"},
                                 "garbled": {"p256dh": "AAAA"}}.items():
                await node.push.register("away", name, "web", **{**web.device(name), **change})
            push = await send({"content": "private"})
            while pusher.counts["fcm.sent"] < 3:
                await asyncio.sleep(0.05)
            self.assertEqual(pusher.counts, {"fcm.sent": 3, "fcm.failed": 2, "fcm.rejected": 2, "apns.rejected": 1,
                                             "web.rejected": 3, "forward.sent": 1})
            self.assertEqual(len(await node.push.devices("away")), 10)
            self.assertEqual(vendor.accepted, [{**push.event, "devices": [push.event["devices"][6]]}])

        with self.assertLogs("wkim.push"):
            self.embed(scenario, preview=False, text="Psst", forwardUrl=vendor.url)
        self.assertEqual(fcm.tries, {"away": 1, "throttled": 2, "unavailable": 2, "invalid": 1, "lost": 1})
        self.assertEqual((fcm.shown("away"), web.paths), (["Psst"], ["/moved"]))

    def beside_a_node(self, **config):
        (port,) = srv.free_ports(1)
        node = srv.Server({"push": {"httpAddr": f"http://127.0.0.1:{port}", "badge": True}, "cluster": {"slotCount": SLOTS}})
        self.addCleanup(node.close)
        node.start()
        self.file.write_text(json.dumps({**self.config, **config, "addr": f"127.0.0.1:{port}", "apiUrl": node.base}))
        providers.launch(self.addCleanup, port, *PROGRAM, self.file)

        def counts():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/stats", timeout=60) as stats:
                return json.load(stats)

        return node, counts

    def test_a_retry_asks_the_node_first(self):
        fcm, vendor = self.mocks["fcm"], Pushed(self)
        node, counts = self.beside_a_node(forwardUrl=vendor.url)
        users = ["signed-out", "replaced", "reader", "muter", "leaver", "restarted"]
        fcm.down, vendor.status = True, 503
        ann, to_peer = User(node, "ann"), User(node, "ann", channel_id="peer", channel_type=1)
        ann.ok("/channel", subscribers=["ann", *users])
        for uid in [*users, "peer"]:
            register(node, uid, token=uid)
        for uid in "reader", "restarted":
            register(node, uid, "other", provider="huawei")
        edited, recalled = say(ann, "first text"), say(to_peer, "recalled")
        srv.wait_for(lambda: len(fcm.tries) == 7 and vendor.refused, 60, "the first tries")
        to_peer.ok("/message/revoke", message_id=recalled)
        ann.ok("/message/update", **edit(edited, '{"content": "second text"}'))
        ann.ok("/push/unregister", uid="signed-out", device_id="phone")
        register(node, "next", token="replaced")
        register(node, "restarted", token="restarted")
        ann.ok("/conversations/clearUnread", uid="reader")
        ann.ok("/conversations/settings", uid="muter", mute_until=-1)
        ann.ok("/channel/subscriber_remove", subscribers=["leaver"])
        srv.eventually(lambda: self.assertEqual(devices(node, "replaced"), {}))
        fcm.down, vendor.status = False, 200
        srv.eventually(lambda: self.assertEqual([counts().get(name) for name in ("fcm.obsolete", "fcm.sent", "forward.sent")],
                                                [6, 1, 1]), 120)
        self.assertEqual({uid: fcm.shown(uid) for uid in fcm.messages}, {"restarted": ["second text"]})
        self.assertEqual([device["uid"] for event in vendor.accepted for device in event["devices"]], ["restarted"])

    def test_an_embedded_retry_asks_the_node_first(self):
        fcm, users = self.mocks["fcm"], ["signed-out", "reader", "recalled", "away"]
        fcm.down = True

        async def scenario(node, pusher, send):
            for uid in users:
                await node.push.register(uid, "phone", "fcm", uid)
            pushes = {uid: await send({"content": "hello"}, uid) for uid in users}
            await node.push.unregister("signed-out", "phone")
            await node.conversation_read("reader", "ann", 1)
            await node.updates("recalled", login_uid="ann").revoke(pushes["recalled"].message.message_id)
            fcm.down = False
            await until(lambda: pusher.counts["fcm.obsolete"] + pusher.counts["fcm.sent"] == len(users))

        with self.assertLogs("wkim.push"):
            self.embed(scenario)
        self.assertEqual(list(fcm.messages), ["away"])

    def test_the_title_that_the_node_gives_replaces_that_of_the_payload(self):
        fcm = self.mocks["fcm"]
        fcm.down = True

        async def scenario(node, pusher, send):
            await node.push.register("away", "phone", "fcm", "away")
            push = await send({"content": "first", "push": {"title": "Ann"}})
            edited = json.dumps({"content": "edited", "push": {"title": "Support"}}).encode()
            await node.updates("away", login_uid="ann").edit(push.message.message_id, edited)
            fcm.down = False
            await until(lambda: pusher.counts["fcm.sent"])

        with self.assertLogs("wkim.push"):
            self.embed(scenario, {"clients.systemContent": False})
        self.assertEqual([m["notification"] for m in fcm.messages["away"]], [{"title": "Ann", "body": "edited"}])

    def test_names_come_from_the_profiles(self):
        fcm = self.mocks["fcm"]
        node, _ = self.beside_a_node()
        ann = User(node, "ann")
        ann.ok("/channel", subscribers=["ann", "away"])
        for whose, name in ({"uid": "ann"}, '<b>"Ann" {0}'), (ann.channel, "团队"):
            self.assertEqual(node.post("/profile/set", {**whose, "name": name})[0], 200)
        register(node, "away", provider="fcm", **fcm.device("away"))
        say(ann, "hi")
        srv.eventually(lambda: self.assertEqual([m["notification"] for m in fcm.messages["away"]],
                                                [{"title": "团队", "body": '<b>"Ann" {0}: hi'}]))

    def test_chats_are_grouped_and_follow_reads_and_recalls(self):
        apns, fcm, web = self.mocks.values()
        node, counts = self.beside_a_node(updateBadge=True, withdraw=True, withdrawnText="gone")
        ann, cleo = User(node, "ann"), User(node, "cleo", channel_id="away", channel_type=1)
        ann.ok("/channel", subscribers=["ann", "away"])
        for name, mock in self.mocks.items():
            register(node, "away", name, provider=name, **mock.device("away"))
        subscription = web.device("shopper")
        ann.ok("/push/register", uid="shopper", device_id="browser", provider="web:shop", endpoint=subscription["endpoint"],
               keys=subscription)
        self.assertEqual(devices(node, "shopper")["browser"]["provider"], "web:shop")
        ids = {}
        for number, (user, text) in enumerate([(ann, "a1"), (ann, "a2"), (cleo, "c1"), (ann, "a3"), (cleo, "c2")], 1):
            ids[text] = say(user, text)
            srv.eventually(lambda n=number: self.assertEqual(counts(), {f"{name}.sent": n for name in self.mocks}), 60)

        def expect(*state):
            srv.eventually(lambda: self.assertEqual([apns.iphone("away"), fcm.iphone("away")], [state] * 2), 60)

        expect([["a1", "a2", "a3"], ["c1", "c2"]], 5, 5)
        self.assertEqual(fcm.android("away"), (["a3", "c2"], 5))
        ann.ok("/conversations/clearUnread", uid="away")
        expect([["a1", "a2", "a3"], ["c1", "c2"]], 2, 5)
        cleo.ok("/conversations/read", uid="away", channel_id="cleo", message_seq=2)
        ann.ok("/message/revoke", message_id=ids["a2"])
        cleo.ok("/message/revoke", message_id=ids["c2"])
        expect([["a1", "gone", "a3"], ["c1", "gone"]], 0, 5)
        self.assertEqual(fcm.android("away")[0], ["a3", "gone"])
        srv.eventually(lambda: self.assertEqual(counts().get("web.withdrawn"), 2), 60)
        tags = {payload["tag"]: payload["body"] for payload in web.payloads("away")}
        self.assertEqual(tags, {"2:room": "a3", "1:cleo": "gone", ids["a2"]: "gone"})

    def test_only_news_is_withdrawn_and_a_browser_is_shown_every_push(self):
        fcm = self.mocks["fcm"]
        node, counts = self.beside_a_node(updateBadge=True, withdraw=True)
        ann = User(node, "ann")
        ann.ok("/channel", subscribers=["ann", "away", "idle"])
        register(node, "away", token="away", device_flag=1)
        register(node, "idle", token="idle")
        ids = [say(ann) for _ in range(4)]
        srv.wait_for(lambda: counts().get("fcm.sent") == 8, 60)
        ann.ok("/conversations/read", uid="away", message_seq=2)
        ann.ok("/messages/retention", through_seq=1)
        ann.ok("/message/delete", message_seqs=[2, 3])
        srv.wait_for(lambda: counts().get("fcm.withdrawn", 0) >= 3 and counts().get("fcm.badge"), 60)
        ann.ok("/message/revoke", message_id=ids[3])

        def withdrawn(uid):
            return {m["data"]["message_seq"]: m for m in fcm.messages[uid] if "recalled" in m.get("data", ())}

        srv.wait_for(lambda: "4" in withdrawn("away") and "4" in withdrawn("idle"), 60)
        self.assertEqual([sorted(withdrawn(uid)) for uid in ("away", "idle")], [["3", "4"], ["2", "3", "4"]])
        self.assertEqual(withdrawn("idle")["4"]["android"]["notification"]["channel_id"], "wkim_silent")
        self.assertEqual([m["webpush"]["notification"]["silent"] for m in fcm.messages["away"]], [False] * 4 + [True] * 2)

    def test_a_burst_keeps_within_the_stream_limit(self):
        server = providers.ApnsStreams(self.site)
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        tokens = [f"{'wrong' if n % 10 == 5 else 'right'}{n}" for n in range(40)]

        async def scenario(node, pusher, send):
            await node.push.register("away", "phone", "apns", "first")
            event = (await send({"content": "hello"})).event
            burst = {**event, "devices": [{**event["devices"][0], "device_id": token, "token": token} for token in tokens]}
            async with Pusher({**self.config, "apns.url": server.url}) as fresh:
                await fresh.send(wkim._hooks.read_push(burst), node.push.unregister)
            self.assertEqual(fresh.counts, {"apns.sent": 36, "apns.rejected": 4})

        with self.assertLogs("wkim.push") as log:
            self.embed(scenario)
        self.assertEqual(sorted(server.tokens), sorted(token for token in tokens if "right" in token))
        self.assertTrue(server.refused and server.peak > 1, (server.refused, server.peak))
        self.assertIn("sandbox does not match", log.output[-1])

    def test_several_apps(self):
        apns, fcm, web = self.mocks.values()
        apps = {"shop": {"apns": {"topic": "org.example.shop"}, "fcm": fcm.config, "web": {"subject": "mailto:shop@chat.example"}}}

        async def scenario(node, pusher, send):
            await node.push.register("away", "chat", "apns", **apns.device("away"))
            await node.push.register("away", "shop", "apns:shop", **apns.device("shop"))
            await node.push.register("away", "android", "fcm:shop", fid="shop")
            await node.push.register("away", "browser", "web:shop", **web.device("shop"))
            await node.push.register("away", "refused", "web", **{**web.device("away"), "endpoint": web.url + "/refused"})
            await send({"content": "hello"})
            self.assertEqual(pusher.counts, dict.fromkeys(
                ["apns.sent", "apns:shop.sent", "fcm:shop.sent", "web:shop.sent", "web.rejected"], 1))

        with self.assertLogs("wkim.push") as log:
            self.embed(scenario, apps=apps)
        self.assertEqual([mock.shown("shop") for mock in self.mocks.values()], [["hello"]] * 3)
        self.assertRegex(log.output[0], "403.*BadJwtToken")

    def test_keys_as_people_have_them(self):
        text, file = pathlib.Path(self.config["web"]["keyFile"]).read_text(), self.site.folder / "given"
        key, public = serialization.load_pem_private_key(text.encode(), None), self.mocks["web"].public_key
        private = base64.urlsafe_b64encode(key.private_numbers().private_value.to_bytes(32, "big")).decode().rstrip("=")
        printed = f"\n=====\n\nPublic Key:\n{public}\n\nPrivate Key:\n{private}\n\n=====\n"
        body = "".join(text.splitlines()[1:-1])

        def given(content):
            file.write_bytes(content if isinstance(content, bytes) else content.encode())
            return str(file)

        for form in (private, printed, printed.replace("\n", "\r\n").encode("utf-8-sig"),
                     json.dumps({"publicKey": public, "privateKey": private}),
                     f"VAPID_PUBLIC_KEY={public}\nVAPID_PRIVATE_KEY='{private}'", json.dumps(text), text.replace("\n", "\\n"),
                     text.replace("\n", " "), body, base64.b64decode(body), base64.b64encode(text.encode())):
            with self.subTest(form):
                config = {**self.config, "web.keyFile": given(form), "apns.keyFile": str(file)}
                self.assertEqual(_web.public_key(_config.load(config, _config.DEFAULTS)), public)
                asyncio.run(start(config))
        locked = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                   serialization.BestAvailableEncryption(b"word"))
        for name, form, cause in (("web.keyFile", public, "a public key"), ("apns.keyFile", text[:-40], "cut off"),
                                  ("web.keyFile", printed.replace(private, "B" * 43), "not a pair"),
                                  ("apns.keyFile", locked, "encrypted"), ("apns.keyFile", "words", "no private key"),
                                  *((name, form, "given is not UTF-8") for name in ("web.keyFile", "fcm.credentialsFile")
                                    for form in (b"\x30\x82\xff", *map(printed.encode, ("utf-16", "utf-16-le", "utf-32")))),
                                  ("apns.keyFile", self.site.cert.read_text(), "a certificate"), ("caFile", text, "no cert"),
                                  ("fcm.credentialsFile", '{"project_info": {}}', "google-services.json"),
                                  ("apps.shop.apns.keyFile", "", "no private key")):
            with self.subTest(cause), self.assertRaisesRegex(ConfigError, f"^{name}: .*{cause}"):
                asyncio.run(start({**self.config, name: given(form)}))
        with self.assertRaisesRegex(ConfigError, "^apns.keyFile: must be the path of a file, not the key itself$"):
            asyncio.run(start({**self.config, "apns.keyFile": text}))

    def test_a_bad_configuration_names_its_key(self):
        for key, value in {"apns.keyFile": self.site.cert, "apns.topic": "", "apns.keyId": 7, "fcm.credentialsFile": self.file,
                           "web.keyFile": self.mocks["fcm"].key, "web.subject": "me", "caFile": self.site.folder / "absent",
                           "preveiw": False, "preview": "no", "forwardUrl": "nowhere", "apps.shop": "x",
                           "apps.shop.apns.topik": "x", "apps.shop.apns.topic": ""}.items():
            with self.subTest(key), self.assertRaisesRegex(ConfigError, f"^{key}: "):
                asyncio.run(start({**self.config, key: value}))


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False, verbosity=2).result))
