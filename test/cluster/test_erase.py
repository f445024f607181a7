"""Erasing a user, and scrubbing the bytes from the data folders."""
import contextlib
import shutil
import unittest

import three
from three import srv

# isort: split
import wkproto
from manager import ACCOUNTS, Manager, b64, send

# Without compression, a search of the files finds what they hold.
OPTIONS = {**ACCOUNTS, "storage": {"compression": "none"}}
SECRET, KEPT = "private-to-ann", "written-by-anna"
GROUPS = [f"g{i}" for i in range(8)]
OTHERS = ["zoe", "al", "mia", "an"]


def files_with(node, text):
    found = []
    for path in node.root.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and text.encode() in path.read_bytes():    # not mapped, because the node may shorten it
                found.append(path)
    return found


class Erasing(unittest.TestCase):
    def post(self, path, **body):
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def populate(self):
        for flag in (0, 1, 77):
            self.post("/user/token", uid="ann", token=SECRET, device_flag=flag, device_level=0)
        self.post("/user/token", uid="anna", token="t", device_flag=0, device_level=0)
        for group in GROUPS:
            self.post("/channel", channel_id=group, channel_type=2, subscribers=["ann", "anna"])
            send(self.server, "ann", group, SECRET)
            send(self.server, "anna", group, KEPT)
        self.post("/channel/subscriber_remove", channel_id="g0", channel_type=2, subscribers=["ann"])
        self.post("/channel/blacklist_add", channel_id="ann", channel_type=1, uids=["eve"])
        send(self.server, "anna", "ann", KEPT, kind=1)
        send(self.server, "ann", "anna", SECRET, kind=1)
        send(self.server, "ann", "g1", SECRET, header={"sync_once": 1})
        self.post("/message/send", from_uid="ann", subscribers=["anna"], header={"sync_once": 1}, payload=b64(SECRET))
        send(self.server, "ann", "g2", SECRET, client_msg_no="stream", is_stream=1)
        for i, kind in enumerate(("stream.delta", "stream.close")):
            self.post("/message/event", channel_id="g2", channel_type=2, from_uid="ann", client_msg_no="stream",
                      event_id=f"e{i}", event_type=kind, payload={"kind": "text", "delta": SECRET})

    def flood(self, count, repeat=20):
        client = wkproto.login(self.server.tcp, "ann")
        self.addCleanup(client.close)
        for i in range(count):
            (client.say if i % 200 == 199 else client.send)("g3", 2, SECRET.encode() * repeat)

    def expect_erased(self, admin):
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid="ann")["state"], "done"), 90)
        self.assertEqual(admin.column("from_uid", "messages"), ["anna"] * (len(GROUPS) + 1))
        self.assertEqual(admin.column("uid", "users"), ["anna"])
        self.assertEqual(admin.get("user", uid="ann")["devices"], [])
        self.assertEqual(admin.column("channel_id", "user/conversations", uid="ann"), [])
        self.assertLessEqual(set(GROUPS), set(admin.column("channel_id", "user/conversations", uid="anna")))
        self.assertEqual(admin.column("uid", "channel/members", channel_id="ann", channel_type=1, list="denylist"), [])
        for group in GROUPS:
            self.assertEqual(admin.column("uid", "channel/members", channel_id=group, channel_type=2), ["anna"])
        srv.eventually(lambda: self.assertEqual(admin.column("uid", "connections"), []))

    def populate_others(self):
        """Users who are erased together with ann.  The nth has n + 1 groups, and a message in each and to the next one."""
        for n, uid in enumerate(OTHERS):
            self.post("/user/token", uid=uid, token=SECRET, device_flag=0, device_level=0)
            send(self.server, uid, OTHERS[n - 1], SECRET, kind=1)
            for group in GROUPS[:n + 1]:
                self.post("/channel/subscriber_add", channel_id=group, channel_type=2, subscribers=[uid])
                send(self.server, uid, group, SECRET)

    def erase_others(self, admin):
        for uid in OTHERS:
            self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 202)

    def await_others(self, admin):
        for uid in OTHERS:
            srv.eventually(lambda u=uid: self.assertEqual(admin.get("user/erase", uid=u)["state"], "done"), 90)
            self.assertEqual(admin.column("channel_id", "user/conversations", uid=uid), [])

    def scrub(self, nodes):
        admins = [Manager([node], "admin") for node in nodes]
        for admin in admins:
            self.assertEqual(admin.call("POST", "storage/scrub")[0], 202)
        for admin in admins:
            srv.eventually(lambda a=admin: self.assertEqual((s := a.get("storage/scrub"))["state"], "done", s), 60)

    def expect_scrubbed(self, nodes):
        self.assertTrue(all(files_with(node, SECRET) for node in nodes))
        self.scrub(nodes)
        for node in nodes:
            self.assertEqual(files_with(node, SECRET), [])
            self.assertTrue(files_with(node, KEPT))


class OneNode(srv.Running, Erasing):
    def test_erase_scrub_restart_and_erase_again(self):
        node = self.server = self.serve(OPTIONS)
        admin = Manager([node], "admin")
        self.populate()
        self.populate_others()
        self.scrub([node])
        self.flood(3000)
        self.assertEqual({path.suffix for path in files_with(node, SECRET)}, {".sst", ".seg"})
        self.assertEqual(admin.call("GET", "user/erase", uid="ann")[0], 404)
        for uid in ("", " ", "ann@anna", "a" * 3000):
            self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 400)
        self.assertEqual(admin.call("POST", "user/erase", uid="ann")[0], 202)
        self.erase_others(admin)
        self.await_others(admin)
        self.expect_erased(admin)
        for n, uid in enumerate(OTHERS):
            done = admin.get("user/erase", uid=uid)
            self.assertEqual((done["messages"], done["memberships"]), (n + 2, n + 1))
        done = admin.get("user/erase", uid="ann")
        self.assertEqual((done["messages"], done["memberships"]), (3000 + len(GROUPS) + 4, len(GROUPS)))
        self.expect_scrubbed([node])
        node.kill()
        node.start()
        self.expect_erased(admin)

        # The uid can be used again.  This erasure is interrupted, and meets a truncated history.
        self.post("/channel", channel_id="cut", channel_type=2, subscribers=["ann"])
        for _ in range(3):
            send(node, "ann", "cut", SECRET)
        self.post("/messages/retention", channel_id="cut", channel_type=2, through_seq=2)
        for uid in ("ann", "nobody", "ann"):
            self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 202)
        node.kill()
        node.start()
        self.expect_erased(admin)
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid="nobody")["state"], "done"))
        self.expect_scrubbed([node])

    def test_recycled_segments_go_and_concurrent_writes_stay(self):
        small = {"segmentSize": "1MiB", "logSize": "6MiB", "memtableSize": "1MiB"}
        node = self.server = self.serve(srv.merged(OPTIONS, {"storage": small}))
        admin = Manager([node], "admin")
        self.populate()
        self.flood(1600, repeat=300)
        admin.call("POST", "user/erase", uid="ann")
        self.expect_erased(admin)
        srv.eventually(lambda: self.assertIn(".old", {path.suffix for path in files_with(node, SECRET)}))
        admin.call("POST", "storage/scrub")
        sent = []
        while (state := admin.get("storage/scrub")["state"]) == "running":
            sent.append(send(node, "bob", "eve", KEPT, kind=1))
        self.assertEqual((state, files_with(node, SECRET)), ("done", []))
        node.kill()
        node.start()
        self.assertEqual(admin.column("message_id", "messages", from_uid="bob", limit=1000), sent[::-1])


class ThreeNodes(three.Running, Erasing):
    def test_a_scrub_ends_right_after_a_slot_was_copied(self):
        cluster = self.server = self.serve(srv.merged(OPTIONS, {"cluster": {"slotCount": 2}}))
        self.populate()
        self.scrub(cluster.nodes)  # empties the logs, so that the replaced node needs copies
        replaced = cluster.nodes[2]
        replaced.stop()
        shutil.rmtree(replaced.root / "data")
        replaced.start(60)
        srv.wait_for(lambda: files_with(replaced, KEPT), 90)
        admin = Manager(cluster.nodes[:2], "admin")
        self.assertEqual(admin.call("POST", "user/erase", uid="ann")[0], 202)
        self.expect_erased(admin)
        self.expect_scrubbed(cluster.nodes[:2])

    def test_a_node_that_has_missed_an_erasure_is_scrubbed(self):
        """test/unit/sim/test_jobs.c kills nodes during erasures."""
        cluster = self.server = self.serve(OPTIONS)
        self.populate()
        cluster.settle()
        absent = cluster.nodes[0]
        absent.kill()
        admin = Manager(cluster.up, "admin")
        srv.eventually(lambda: self.assertEqual(admin.call("POST", "user/erase", uid="ann")[0], 202))
        self.expect_erased(admin)
        srv.eventually(lambda: self.assertTrue(any("user_erased" in node.tail(1000) for node in cluster.up)))
        self.expect_scrubbed(cluster.up)
        absent.start(60)
        self.expect_scrubbed([absent])
        self.expect_erased(Manager([absent], "admin"))
