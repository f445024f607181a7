"""Damaged tables and differing replicas are found, remembered and repaired."""
import time

import three
from damage import NOISE, ROOMS, TEAM, Damage, flip, logged, reasons, reviews, table_of
from failures import command, configure
from three import srv

# isort: split
import checksums


class Repair(Damage):
    def test_damage_on_every_node_under_load_and_with_a_kill(self) -> None:
        nodes = self.fill(12)
        with self.stopped(*nodes):
            tables = [flip(table_of(node), share) for node, share in zip(nodes, (0.2, 0.5, 0.8), strict=True)]
        with self.load():
            for node in nodes:
                node.post("/cluster/verify", {})
            srv.wait_for(lambda: logged(nodes[1], "rows are refilled") or not tables[1].exists(), 120)
            nodes[1].kill()
            nodes[1].start(three.READY_S)
            self.await_repair(*tables)
        self.assertFalse(any(logged(node, "replicas_differ") for node in nodes))
        self.assert_whole(12)

    def test_a_backup_goes_around_damage_that_nobody_knew_of(self) -> None:
        nodes = self.fill(12)
        with self.stopped(*nodes):
            for node, share in zip(nodes, (0.2, 0.5, 0.8), strict=True):
                flip(table_of(node), share)
        done = command(nodes[0], "backup", "saved")
        self.assertEqual(done.returncode, 0, done.stdout)
        restored = srv.Server()
        self.addCleanup(restored.close)
        self.assertEqual(command(restored, "restore", next(nodes[0].root.rglob("saved"))).returncode, 0)
        self.assert_has_every_message(restored.start(three.READY_S))

    def test_blocks_with_all_slots_and_their_applied_indexes(self) -> None:
        nodes = self.fill(4, verifyInterval="3s")
        for room in ROOMS:
            srv.wait_for(lambda room=room: self.send(nodes[0], room, 16))
        nodes[2].stop()
        newest = max(path for path in nodes[2].root.rglob("*.sst") if b"namemessages" in path.read_bytes())
        tables = [flip(table, 0) for table in {newest, table_of(nodes[2], "metadata"), table_of(nodes[2], "default")}]
        configure(nodes[0], {"storage": {"verifyInterval": 0}})
        nodes[2].launch()
        self.await_repair(*tables)
        with self.stopped(nodes[0]):
            pass
        self.assert_whole(4)

    def test_a_finding_outlasts_a_restart_and_waits_for_a_verified_copy(self) -> None:
        first, second, third = self.fill(1)
        first.stop()
        with self.stopped(third):
            third_table = flip(table_of(third), 0.7)
        third.post("/cluster/verify", {})
        srv.wait_for(lambda: logged(third, "repair_waits"), 60)
        third.kill()
        second.stop()
        second_table = flip(table_of(second), 0.3)
        second.launch()
        third.start(three.READY_S)
        self.assertEqual(checksums.status(third)["damaged_tables"], 1)
        srv.wait_for(lambda: logged(second, "repair_waits"), 60)
        self.assertTrue(second_table.exists() and third_table.exists())
        first.start(three.READY_S)
        self.await_repair(second_table, third_table)
        self.assert_whole(1)

    def test_a_leader_that_differs_is_refilled_from_the_majority(self) -> None:
        nodes = self.fill(1)
        leader = self.cluster.leader_of(ROOMS[0])
        with self.stopped(leader), self.unmarked(leader):
            self.lose_a_block(leader, 0.5)
        other = next(node for node in nodes if node is not leader)
        self.cluster.settle()
        with self.load():
            other.post("/cluster/verify", {})
            self.assertEqual(checksums.finished(other)["differences"], 1)
            srv.wait_for(lambda: logged(leader, "replica_repaired"), 120)
        self.await_repair()
        self.assert_whole(1)

    def test_without_a_majority_a_difference_is_only_reported_until_a_merge(self) -> None:
        nodes = self.fill(1)
        with self.stopped(*nodes[1:]), self.unmarked(*nodes[1:]):
            self.lose_a_block(nodes[1], 0.3)
            self.lose_a_block(nodes[2], 0.7)
        nodes[0].post("/cluster/verify", {})
        srv.wait_for(lambda: all(checksums.status(node)["disputed_slots"] for node in nodes), 60)
        nodes[2].kill()
        with self.stopped(nodes[0]):
            pass
        srv.eventually(lambda: self.assertIn("replicas_differ", reasons(nodes[0])))
        self.assertEqual(checksums.status(nodes[0])["disputed_slots"], 1)
        self.assertFalse(any(logged(node, "refilled") for node in nodes))
        nodes[2].start(three.READY_S)
        self.assertEqual(command(nodes[0], "verify", "--merge").returncode, 0)
        self.await_repair()
        self.assertEqual(len({line["channel_id"] for line in reviews(*nodes)}), 2)
        srv.eventually(lambda: self.assertIn("merge_needs_review", reasons(nodes[0])))
        srv.wait_for(lambda: command(nodes[0], "status").returncode == 0, 60)  # it holds up no restart
        self.assertIn("verdict: degraded", command(nodes[0], "status").stdout)
        for node in nodes:
            for path in node.root.rglob("aside/*.review"):
                path.unlink()
        srv.eventually(lambda: self.assertNotIn("merge_needs_review", reasons(nodes[0])), 60)
        self.assert_whole(1)

    def test_messages_of_an_outvoted_replica_are_set_aside_and_come_back(self) -> None:
        whole, *others = nodes = self.fill(1)
        self.must(whole, "/channel", subscribers=["ann", "eve"], **TEAM)
        self.say(whole, "root")
        self.say(whole, "reply", topic="re:1")
        self.say(whole, "third")
        self.say(whole, "erased", "eve")
        self.say(whole, "last")
        self.say(whole, "unfound")
        unfound_by_id = self.say(whole, "unfound by id")["message_id"]
        self.must(whole, "/message/send", from_uid="ann", channel_id="old", channel_type=2, payload="b2xk", wait=1)
        self.scrub(*nodes)
        with self.stopped(*nodes), self.unmarked(*others):
            for node in others:
                for family in ("messages", "index"):
                    table_of(node, family).unlink()
                self.assertEqual(command(node, "repair-data").returncode, 1)
        srv.wait_for(lambda: whole.post("/cluster/slots/0/leader", {"node_id": three.FIRST_ID + 1})[0] == 200, 60)
        self.write(others[0])  # these take the numbers of lost messages, and get others on the whole replica
        self.say(others[0], "first")
        self.say(others[0], "second")
        self.say(others[0], "deleted")
        whole.post("/cluster/verify", {})
        srv.eventually(lambda: self.assertEqual(set(reasons(others[0])) - NOISE, {"rows_set_aside"}), 120)
        expired = next(whole.root.rglob("aside")) / "0-1000-00000000.messages"
        expired.touch()
        self.erase(whole, "eve")
        self.must(whole, "/message/delete", client_msg_nos=["deleted"], **TEAM)
        self.must(whole, "/message/send", from_uid="ann", channel_id="old", channel_type=2, payload="bmV3", wait=1)
        self.must(whole, "/messages/retention", channel_id="old", channel_type=2, through_seq=1)
        self.must(whole, "/message/delete", client_msg_nos=["unfound"], message_ids=[unfound_by_id], **TEAM)
        with self.load():
            self.assertEqual(command(whole, "verify", "--merge").returncode, 0)
            self.await_repair(expired)
        self.assertFalse(any(logged(node, "being merged") for node in nodes))  # the slot kept serving
        self.assertEqual(list(self.said(whole)), ["first", "second", "last", "root", "reply", "third"])
        self.assertIn("reply", self.said(whole, view="thread", root_seq=1))
        self.assertEqual(self.say(whole, "reply", topic="re:1")["message_seq"], self.said(whole)["reply"]["message_seq"])
        self.assertEqual(self.must(whole, "/channel/messagesync", login_uid="ann", enforce=False, channel_id="old", channel_type=2, limit=9)["messages"], [])
        self.renumbered = True
        self.assert_whole(1)
        self.assertEqual(sum(node.tail(100_000).count("replica_repaired slot=0") for node in nodes), 1)

    def test_lost_subscribers_come_back_unless_their_list_has_changed(self) -> None:
        whole, *others = nodes = self.fill(1)
        self.must(whole, "/channel", subscribers=["ann", "bob"], **TEAM)
        self.must(whole, "/channel", subscribers=["ann", "bob"], channel_id="changed", channel_type=2)
        self.must(whole, "/channel/blacklist_add", uids=["eve"], **TEAM)
        self.scrub(*nodes)
        with self.stopped(*nodes), self.unmarked(*others):
            for node in others:
                table_of(node, "metadata").unlink()
                self.assertEqual(command(node, "repair-data").returncode, 1)
        whole.post("/cluster/verify", {})
        srv.wait_for(lambda: logged(whole, "replica_repaired"), 120)
        self.must(whole, "/channel/subscriber_remove", subscribers=["bob"], channel_id="changed", channel_type=2)
        self.assertEqual(command(whole, "verify", "--merge").returncode, 0)
        srv.wait_for(lambda: list(whole.root.rglob("aside/*.merged")), 60)

        def listed(name: str, channel: str) -> list[str]:
            return sorted(whole.call("GET", f"/cluster/channels/{channel}/2/{name}")[1])
        self.assertEqual([listed("subscribers", "team"), listed("denylist", "team"), listed("subscribers", "changed")],
                         [["ann", "bob"], ["eve"], []])
        self.assertIn("changed", {line.get("channel_id") for line in reviews(whole)})
        self.assert_whole(1)

    def test_a_single_node_resumes_its_pass_and_names_repair_data(self) -> None:
        node, = self.fill(1, count=1, verifyRate="64KiB")
        with self.stopped(node):
            flip(table_of(node), 0.7)
        node.post("/cluster/verify", {})
        with self.stopped(node):
            stopped_ms = time.time() * 1000
            configure(node, {"storage": {"verifyRate": "32MiB"}})
        seen = checksums.finished(node)
        self.assertLess(seen["started_ms"], stopped_ms)
        self.assertEqual(seen["damaged_tables"], 1)
        with self.stopped(node):
            pass
        srv.eventually(lambda: self.assertIn("repair-data", reasons(node).get("state_damaged", "")))
        with self.stopped(node):
            self.assertEqual(command(node, "repair-data").returncode, 1)
        self.assertEqual(checksums.problems([node]), [])
