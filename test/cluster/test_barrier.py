"""The barrier behind `status --wait` and the rig's `settle`: what it waits for, and what it says meanwhile."""
import concurrent.futures
import threading
import unittest
from typing import Any

import gray
import three
import trimming
from failures import command, faults
from three import srv

OPTIONS = {"cluster": {"slotCount": 6}, "search": {"on": False}}


def get(node: srv.Server, path: str = "/cluster/status") -> Any:
    code, answer = node.call("GET", path)
    assert code == 200, answer
    return answer


def awaited(node: srv.Server) -> set[tuple[str, int | None]]:
    """What keeps the barrier closed now."""
    status = get(node, "/cluster/status?wait=0")
    assert status["at_rest"] == (not status["waits"]), status
    return {(wait["key"], wait.get("node")) for wait in status["waits"]}


class Barrier(three.Running, unittest.TestCase):
    def assert_times_out(self, node: srv.Server, reason: str, *flags: str) -> None:
        done = command(node, "status", "--wait", "--timeout", "1", *flags)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertRegex(done.stdout, rf"(?s)\nthe cluster is not at rest after 1 s, and waits for this:\n.*{reason}")

    def test_it_waits_for_planned_leaders_and_for_every_member(self) -> None:
        cluster = self.serve(OPTIONS).settle()
        first, second, third = cluster.nodes
        with cluster.hold("balancing"):
            slot = next(slot["id"] for slot in get(first)["slots"] if slot["leader"] != 1003)
            self.assertEqual(first.post(f"/cluster/slots/{slot}/leader", {"node_id": 1003})[0], 200)
            srv.wait_for(lambda: ("slot_transfers", 1003) in awaited(second))
            self.assert_times_out(first, "- ", "--ok-to-stop")
        cluster.settle()
        self.assertEqual([get(node)["slots"][slot]["leader"] for node in cluster.nodes], [1003] * 3)

        with third.paused():
            self.assertIn(("node_silent", 1003), awaited(first))
            self.assert_times_out(first, "node 1003")
            done = command(third, "status", "--wait", "--timeout", "1")
            self.assertEqual((done.returncode, done.stdout), (2, "wkim-server: no server has answered within 1 s\n"))
        third.kill()
        self.assert_times_out(first, "node 1003")
        self.assertEqual(command(third, "status", "--wait", "--timeout", "0").returncode, 2)
        with concurrent.futures.ThreadPoolExecutor() as pool:  # The command also waits for its own server.
            waiting = pool.submit(command, third, "status", "--wait", "--ok-to-stop")
            third.launch()
        self.assertEqual(waiting.result().returncode, 0, waiting.result().stdout)
        self.assertIn("this node may be stopped", waiting.result().stdout)

    def test_under_traffic_it_waits_only_for_what_came_before(self) -> None:
        cluster = self.serve(OPTIONS).settle()
        first, done, sent = cluster.nodes[0], threading.Event(), threading.Semaphore(0)

        def send(uid: str) -> None:
            for n in range(1 << 30):  # Each new chat passes through an outbox.
                if done.is_set():
                    return
                first.post("/message/send", {"from_uid": uid, "channel_id": f"{uid}-{n}", "channel_type": 1, "payload": "aGk="})
                sent.release()

        with concurrent.futures.ThreadPoolExecutor() as pool:
            senders = [pool.submit(send, uid) for uid in ("ann", "bob")]
            try:
                for _ in range(20):
                    self.assertTrue(sent.acquire(timeout=60))
                before = [slot["committed"] for slot in get(first)["slots"]]
                cluster.settle()
                for node in cluster.nodes:
                    self.assertEqual([slot for slot in get(node)["slots"] if slot["applied"] < before[slot["id"]]], [])
            finally:
                done.set()
        self.assertEqual([sender.result() for sender in senders], [None, None])
        cluster.settle()
        for node in cluster.nodes:
            self.assertIn('wkim_queue_depth{queue="outbox"} 0\n', node.call("GET", "/metrics", port="manager")[1])

    def test_a_single_node_waits_until_its_lists_are_healed(self) -> None:
        node, restored = (srv.Running.serve(self, OPTIONS, start=start) for start in (True, False))
        trimming.write(node, 1)
        self.assertEqual(node.settle()["waits"], [])
        for wrong in "301", "-1", "soon", "":
            self.assertEqual(node.call("GET", f"/cluster/status?wait={wrong}")[0], 400)
        self.assertEqual(command(node, "backup", "saved").returncode, 0)
        self.assertEqual(command(restored, "restore", str(node.root / "data/backups/saved")).returncode, 0)
        with restored.hold("healing"):
            restored.start()
            self.assertEqual(awaited(restored), {("slot_heals", None)})
        restored.settle()
        self.assertEqual(restored.stop(), 0)
        self.assertNotIn("under way", command(restored, "export", "--dry-run").stdout)

    def test_held_retention_runs_when_it_is_released(self) -> None:
        retention = {"on": True, "maxMessages": 1, "scanInterval": "1s"}
        node = srv.Running.serve(self, {**OPTIONS, "retention": retention}, start=False)
        with node.hold("retention"):
            trimming.write(node.start(), 3)
            self.assertEqual(node.stop(), 0)
            node.start().settle()  # A new leader begins with a pass.
            self.assertEqual(trimming.lengths(node), [3] * trimming.SLOTS)
        trimming.await_lengths(node, 1)

    def test_a_slow_disk_is_not_judged_while_health_is_held(self) -> None:
        cluster = self.serve(OPTIONS, start=False)
        first, _, slow = cluster.nodes
        disk = faults(slow)
        self.addCleanup(disk.end)

        def problems_under_traffic() -> set[tuple[str, int | None]]:
            first.post("/message/send", {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "aGk="})
            return {(reason["key"], reason.get("node")) for reason in gray.reasons(first)}

        with cluster.hold("health"):
            cluster.start().settle()
            disk.set("log", "sync", delay_ms=800)
            seen: set[tuple[str, int | None]] = set()
            # These syncs last for nine samples, and five would make the disk slow.
            srv.wait_for(lambda: seen.update(problems_under_traffic()) or disk.met("log", "sync") > 12, 120)
            self.assertEqual([key for key, _ in seen if key in ("disk_slow", "acks_slow")], [])
        srv.wait_for(lambda: ("disk_slow", 1003) in problems_under_traffic(), 120)

    def test_no_answer_during_a_start_contradicts_itself(self) -> None:
        cluster = self.serve({**OPTIONS, "cluster": {"slotCount": 40}}, start=False)  # Not all slots fit into `waits`.

        def has_settled(node: srv.Server) -> bool:
            try:
                code, status = node.call("GET", "/cluster/status")
            except ConnectionError:
                return False
            if code != 200:
                return False
            led = {slot["id"] for slot in status["slots"] if slot["leader"]}
            linked = {other["id"] for other in status["nodes"] if other["linked"]}
            for wait in status["waits"]:
                if ((wait["key"] == "slot_leaderless" and wait["slot"] in led)
                        or (wait["key"] == "controller_leaderless" and status["controller"])
                        or (wait["key"] == "node_silent" and wait["node"] in linked and srv.TIMED)):
                    raise RuntimeError(wait, status)
            return status["ready"] and not status["waits"]

        for _ in "founding", "restart":
            for node in cluster.nodes:
                node.launch()
            srv.wait_for(lambda: [has_settled(node) for node in cluster.nodes] == [True] * 3, 120)
            for node in cluster.nodes:
                node.kill()

    def test_a_node_that_has_served_is_not_said_to_have_just_started(self) -> None:
        first, second, _ = self.serve(OPTIONS).settle().nodes
        self.assertEqual(second.call("GET", "/readyz")[0], 200)
        first.kill()

        def has_new_leaders() -> bool:
            reasons = get(second, "/cluster/health")["reasons"]
            if any(reason["key"] == "node_starting" for reason in reasons):
                raise RuntimeError(reasons)
            return all(slot["leader"] not in (0, 1001) for slot in get(second)["slots"])
        srv.wait_for(has_new_leaders, 90)


if __name__ == "__main__":
    unittest.main()
