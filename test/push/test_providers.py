"""wkim-push beside three nodes, and inside an embedding program. See README."""
import asyncio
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
from pushed import Pushed, devices, register, say
from updates import User
from wkim.push import ConfigError, Pusher

PROGRAM = [sys.executable, "-m", "wkim.push", "--config"]
SLOTS = 3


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
        with urllib.request.urlopen(url + "/stats", timeout=60) as stats:
            self.assertEqual(json.load(stats)["apns.unregistered"], 1)
        program.terminate()
        self.assertEqual(program.wait(60), 0)

    def embed(self, scenario, **config):
        """Runs scenario(node, pusher, send); send returns the Push once its devices have been tried."""
        async def run(folder):
            pusher, tried = Pusher({**self.config, **config}), asyncio.Queue()

            async def on_push(push):
                await pusher.send(push, node.push.unregister)
                tried.put_nowait(push)

            async def send(payload):
                await node.send("away", json.dumps(payload).encode(), from_uid="ann", flags=wkim.Flag.RED_DOT)
                return await tried.get()

            node = wkim.Node(folder, {"push.badge": True, "cluster.slotCount": SLOTS}, on_push=on_push)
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
            await send({"content": ["no text"], "push": 7})
            await node.conversation_clear("away", "ann", 2)
            await send({"content": "half \ud83d"})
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

    def test_a_bad_configuration_names_its_key(self):
        async def start(config):
            async with Pusher(config):
                pass

        for key, value in {"apns.keyFile": self.site.cert, "apns.topic": "", "apns.keyId": 7, "fcm.credentialsFile": self.file,
                           "web.keyFile": self.mocks["fcm"].key, "web.subject": "me", "caFile": self.site.folder / "absent",
                           "preveiw": False, "preview": "no", "forwardUrl": "nowhere"}.items():
            with self.subTest(key), self.assertRaisesRegex(ConfigError, f"^{key}: "):
                asyncio.run(start({**self.config, key: value}))


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False, verbosity=2).result))
