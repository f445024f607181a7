"""Nodes with a wrong clock lose nothing, use the cluster's time and say so."""
import base64
import os
import shutil
import time
import unittest

import failures as f
import three
from three import srv

# isort: split
import wkproto
from test_metrics import scrape

DAY_S = 86400
OPTIONS = {"cluster": {"slotCount": f.load.SLOTS},
           "retention": {"on": True, "maxAge": "30d", "scanInterval": "1s"}, "tokenAuthOn": True}
TWINS = {f.load.slot_of(name): name for name in (f"twin{i}" for i in range(200))}.values()  # one in each slot


class Site(three.Running, unittest.TestCase):
    def plan(self, count):
        self.cluster = self.serve(OPTIONS, start=False, count=count)
        self.nodes, self.sent = self.cluster.nodes, 0
        self.clock = f.faults(self.nodes[-1])

    def post(self, node, path, body):
        status, answer = node.post(path, body)
        self.assertEqual(status, 200, answer)
        return answer

    def send(self, node, room, **more):
        body = {**f.MESSAGE, "channel_id": room, "channel_type": 2, "client_msg_no": f"{room}-{self.sent}", **more}
        srv.eventually(lambda: self.post(node, "/message/send", body))

    def history(self, room):
        body = {"login_uid": "ann", "enforce": False, "channel_id": room, "channel_type": 2, "limit": 100}
        return srv.eventually(lambda: self.post(self.nodes[0], "/channel/messagesync", body))["messages"]

    def send_everywhere(self, **more):
        """Through the node with the wrong clock, to every slot."""
        for room in f.load.ROOMS:
            self.send(self.nodes[-1], room, **more)
        self.sent += 1

    def assert_all_kept_with_true_times(self, began_s):
        for room in f.load.ROOMS:
            messages = self.history(room)
            self.assertEqual(len(messages), self.sent)
            for message in messages:
                for stamp_s in message["timestamp"], ((message["message_id"] >> 22) + 1288834974657) / 1000:
                    self.assertTrue(began_s - 15 <= stamp_s <= time.time() + 2, message)

    def assert_tokens_and_mutes_last(self):
        """Set through the node with the wrong clock for an hour, and judged by the leader of every slot."""
        wrong = self.nodes[-1]
        for uid in f.load.ROOMS:
            self.post(wrong, "/user/token", {"uid": uid, "token": "t", "device_flag": 0, "expire": 3600})
            wkproto.login(self.nodes[0].tcp, uid, token="t").close()
            chat = {"channel_id": "ann", "channel_type": 1}
            self.post(wrong, "/message/send", {**f.MESSAGE, "channel_id": uid, "header": {"red_dot": 1}})
            self.post(wrong, "/conversations/settings", {"uid": uid, "mute_until": int(time.time()) + 3600, **chat})
            self.assertEqual(self.post(wrong, "/conversations/unread", {"uid": uid})["total"], 0)

    def await_problems(self, *wanted):
        """(key, node) of the problems with clocks, in every node's verdict."""
        def check():
            for node in self.nodes:
                reasons = node.call("GET", "/cluster/health")[1]["reasons"]
                self.assertCountEqual([(r["key"], r["node"] - three.FIRST_ID) for r in reasons if "clock" in r["key"]], wanted)
        srv.eventually(check, 60)

    def await_retention_pass(self):
        """Limits by count do not depend on the time. The second trim shows that a whole pass has ended."""
        for _ in range(2):
            for twin in TWINS:
                self.post(self.nodes[0], "/channel/retention", {"channel_id": twin, "channel_type": 2, "max_messages": 1})
                for _ in range(2):
                    self.send(self.nodes[0], twin, client_msg_no="")
            for twin in TWINS:
                srv.eventually(lambda twin=twin: self.assertEqual(len(self.history(twin)), 1), 60)


class Cluster(Site):
    def test_one_wrong_clock_of_three(self):
        self.plan(3)
        began_s, wrong = time.time(), self.nodes[-1]
        self.clock.step_clock(365 * DAY_S)
        self.cluster.start().settle()
        self.assertGreater(scrape(wrong).get("wkim_slot_leaders"), 0)
        for offset_s in 365 * DAY_S, -60 * DAY_S:
            self.clock.step_clock(offset_s)
            self.send_everywhere(expire=3600)
            self.await_problems(("clock_offset", 2))
            self.assertAlmostEqual(scrape(wrong).get("wkim_clock_offset_seconds"), offset_s, delta=10)
            self.assert_tokens_and_mutes_last()
            self.await_retention_pass()
            self.assert_all_kept_with_true_times(began_s)
        trace = wrong.call("GET", f"/message/trace?client_msg_no={f.load.ROOMS[0]}-0")[1]
        self.assertIn("known_since_ms", trace)
        self.assertLess(trace["known_since_ms"], time.time() * 1000)
        wrong.kill()
        wrong.start(three.READY_S)
        self.send_everywhere()
        self.clock.step_clock(0)
        self.await_problems()
        self.await_retention_pass()
        self.assert_all_kept_with_true_times(began_s)

    def test_two_nodes_that_start_with_different_clocks(self):
        self.plan(2)
        began_s = time.time()
        self.clock.step_clock(-60 * DAY_S)
        self.cluster.start()
        self.await_problems(("clock_undecided", 0), ("clock_undecided", 1))
        self.send_everywhere()
        self.clock.step_clock(0)
        self.await_problems()
        self.clock.step_clock(365 * DAY_S)
        self.await_problems(("clock_offset", 1))
        self.await_retention_pass()
        self.assert_all_kept_with_true_times(began_s)


class Single(Site):
    def test_a_file_stays_with_a_message_that_names_it_while_the_first_only_seems_expired(self):
        self.plan(1)
        node, room = self.nodes[0], {"channel_id": "team", "channel_type": 2}
        f.configure(node, {"files": {"dir": "files", "publicUrl": "http://127.0.0.1:1", "deleteAfter": "1s"}})
        node.start()
        self.post(node, "/channel", {**room, "subscribers": ["ann"]})

        def send(text, **more):
            body = {**room, "from_uid": "ann", "payload": base64.b64encode(text.encode()).decode(), **more}
            return self.post(node, "/message/send", body)["data"]["message_idstr"]

        def step(seconds):
            self.clock.step_clock(seconds)
            srv.wait_for(lambda: abs(node.post("/file/upload", {**room, **upload})[1]["expires_at"] - 900 - time.time() - seconds) < 600)

        upload = {"login_uid": "ann", "size": 1, "content_type": "a/b"}
        for first_offset_s, second_offset_s in (0, 7200), (-7200, 0):
            by_send, by_edit = (self.post(node, "/file/upload", {**room, **upload})["file_id"] for _ in range(2))
            step(first_offset_s)
            first, edited = send(f"{by_send} and {by_edit}", expire=3600), send("nothing")
            step(second_offset_s)
            send(by_send)
            self.post(node, "/message/update", {**room, "login_uid": "ann", "enforce": False, "message_id": edited, "expected_version": "0",
                                                "expected_content_epoch": "0", "request_id": "r", "payload": "eA==", "file_ids": [by_edit]})
            step(0)
            self.post(node, "/message/revoke", {**room, "login_uid": "ann", "enforce": False, "message_id": first})
            self.assertEqual([self.post(node, "/file/get", {"file_id": file})["state"] for file in (by_send, by_edit)], ["carried"] * 2)
            f.configure(node, {"retention": {"clockStepDelay": 0}})    # Otherwise the node would not follow a step back.
            node.process.send_signal(f.signal.SIGHUP)

    def test_a_file_comes_back_with_its_message_after_a_restore_under_a_wrong_clock(self):
        self.plan(1)
        node, room = self.nodes[0], {"channel_id": "team", "channel_type": 2}
        f.configure(node, {"files": {"dir": "files", "publicUrl": "http://127.0.0.1:1"}, "retention": {"on": False}})
        node.start()
        self.post(node, "/channel", {**room, "subscribers": ["ann", "bob"]})
        file = self.post(node, "/file/upload", {**room, "login_uid": "ann", "size": 1, "content_type": "a/b"})["file_id"]
        self.post(node, "/message/send", {**room, "from_uid": "ann", "payload": base64.b64encode(file.encode()).decode(), "expire": DAY_S})
        self.assertEqual(f.command(node, "backup", "night").returncode, 0)
        node.stop()
        shutil.rmtree(node.root / "data/data")
        self.assertEqual(f.command(node, "restore", str(node.root / "data/backups/night")).returncode, 0)

        def link():
            return node.post("/file/links", {**room, "login_uid": "bob", "enforce": True, "file_ids": [file]})[0]

        self.clock.step_clock(365 * DAY_S)
        node.start()
        self.await_problems(("clock_stepped", 0))
        self.assertEqual((link(), self.post(node, "/file/get", {"file_id": file})["state"]), (403, "carried"))
        f.configure(node, {"retention": {"clockStepDelay": 0}})    # As if the delay had passed.
        node.process.send_signal(f.signal.SIGHUP)
        srv.wait_for(lambda: self.post(node, "/file/get", {"file_id": file})["state"] == "ended")
        self.assertEqual(link(), 403)
        self.clock.step_clock(0)
        srv.wait_for(lambda: link() == 200)

    def test_a_clock_that_is_ahead_ends_no_note_of_an_erasure(self):
        self.plan(1)
        node = self.nodes[0]
        f.configure(node, {"files": {"dir": "files"}})
        node.start()
        meta = node.root / "data/files/meta"
        srv.wait_for((meta / "owner").exists, what="the mark")
        node.stop()
        recent, ended = meta / f"erased-{'a' * 32}", meta / f"erased-{'b' * 32}"
        for note, age_s in (recent, 0), (ended, 30 * DAY_S):
            note.write_text("1\n")
            os.utime(note, (time.time() - age_s,) * 2)
        self.clock.step_clock(365 * DAY_S)
        node.start()
        srv.wait_for(lambda: not ended.exists(), 90, "the sweep")
        node.stop()
        self.assertTrue(recent.exists())

    def test_a_step_delays_deletion_also_across_a_restart(self):
        self.plan(1)
        began_s, node = time.time(), self.cluster.start().nodes[0]
        self.clock.step_clock(-60 * DAY_S)
        self.await_problems(("clock_offset", 0))
        self.send_everywhere()
        self.clock.step_clock(0)
        self.await_problems()
        node.stop()
        self.clock.step_clock(365 * DAY_S)
        for end in node.stop, node.kill:
            node.start()
            self.await_problems(("clock_stepped", 0))
            self.await_retention_pass()
            self.assert_all_kept_with_true_times(began_s)
            end()
        node.start()
        f.configure(node, {"retention": {"clockStepDelay": 0}})
        node.process.send_signal(f.signal.SIGHUP)
        self.await_problems()
        srv.eventually(lambda: self.assertEqual([self.history(room) for room in f.load.ROOMS], [[]] * len(f.load.ROOMS)))

    def test_a_clock_that_goes_back_costs_no_message_and_repeats_no_id(self):
        self.plan(1)
        node, room = self.nodes[0], f.load.ROOMS[0]
        f.configure(node, {"retention": {"clockStepDelay": 0}})
        for offset_s, end in (0, node.kill), (-100, node.stop), (-365 * DAY_S, node.kill), (0, node.stop):
            self.clock.step_clock(offset_s)
            node.start()
            self.send_everywhere(expire=3600)
            self.send(node, f"only{offset_s}")
            kept = node.root / "data" / "data" / "CLOCK"    # A new node first writes it in the background.
            srv.wait_for(lambda kept=kept: kept.exists() and kept.stat().st_size, what="the saved time")
            end()
        node.start()
        self.await_retention_pass()
        messages = self.history(room)
        ids = [message["message_id"] for message in messages]
        self.assertEqual((len(ids), ids), (4, sorted(set(ids))))
        self.assertLess(messages[2]["timestamp"], time.time() - 364 * DAY_S)
        early = f"only{-365 * DAY_S}"
        self.assertEqual(len(self.history(early)), 1)
        self.clock.step_clock(31 * DAY_S)
        srv.eventually(lambda: self.assertEqual(self.history(room) + self.history(early), []), 60)
