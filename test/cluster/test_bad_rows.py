"""A row whose block is intact, but whose value does not decode, is damage and never a default."""
import subprocess
from typing import Any

from damage import TEAM, Damage, logged, reasons
from failures import command
from three import srv

# isort: split
import checksums

MESSAGES, ROLES = 1, 165  # numbers of tables
SPOIL_ROW = srv.ROOT / "build/test/cluster/spoil_row"
OTHER: dict[str, Any] = {"channel_id": "other", "channel_type": 2}


class BadRows(Damage):
    def start(self, count: int = 3) -> list[srv.Server]:
        """Afterwards Ann owns two groups in the only slot, and no log has their rows."""
        nodes = self.fill(1, count=count)
        for group in (TEAM, OTHER):
            self.must(nodes[0], "/channel", subscribers=["ann", "bob"], **group)
            self.must(nodes[0], "/group/member", member="ann", role="owner", **group)
        self.say(nodes[0], "hello")
        self.roles = self.must(nodes[0], "/group/info", **TEAM)
        self.assertIn("owner", str(self.roles))
        self.scrub(*nodes)
        return nodes

    def spoil(self, node: srv.Server, table: int = ROLES) -> None:
        state = next(node.root.rglob("state/FORMAT")).parent
        self.assertEqual(subprocess.check_output([SPOIL_ROW, state, str(table), "team"], text=True), "1\n")

    def lead(self, node: srv.Server) -> None:
        node_id = node.options["cluster"]["nodeId"]

        def leads() -> bool:
            node.post("/cluster/slots/0/leader", {"node_id": node_id})
            return bool(node.call("GET", "/cluster/slots/0/config")[1].get("leader_id") == node_id)
        srv.wait_for(leads, 60)

    def assert_repaired(self, node: srv.Server) -> None:
        srv.wait_for(lambda: logged(node, "replica_repaired"), 120)
        self.await_repair()
        self.lead(node)
        self.assertEqual(self.must(node, "/group/info", **TEAM), self.roles)
        self.assertIn("hello", self.said(node))
        self.assert_whole(1)

    def test_roles_give_503_and_a_verdict_until_another_replica_can_be_verified(self) -> None:
        first, second, third = self.start()
        third.stop()
        with self.stopped(first, second):
            self.spoil(first)
            self.spoil(second)
        srv.eventually(lambda: self.assertIn("damaged", str(first.post("/group/info", TEAM))), 60)
        self.assertEqual(first.post("/group/info", TEAM)[0], 503)
        srv.eventually(lambda: self.assertIn("state_damaged", reasons(first)))
        srv.wait_for(lambda: logged(first, "repair_waits") and logged(second, "repair_waits"), 60)
        self.assertFalse(logged(first, "refilled") or logged(second, "refilled"))
        third.start()
        first.post("/cluster/verify", {})
        srv.wait_for(lambda: logged(second, "replica_repaired"), 120)
        self.assertFalse(logged(third, "refilled"))  # two equal copies of the damage are no majority
        self.assert_repaired(first)

    def test_a_verification_finds_and_repairs_rows_that_nobody_has_read(self) -> None:
        first, _, third = self.start()
        with self.stopped(third):
            self.spoil(third)
            self.spoil(third, MESSAGES)
        first.post("/cluster/verify", {})
        self.assert_repaired(third)

    def test_a_replica_does_not_apply_a_command_to_defaults(self) -> None:
        first, _, third = self.start()
        with self.stopped(third):
            self.spoil(third)
        self.must(first, "/group/member", member="bob", role="admin", **TEAM)
        self.roles = self.must(first, "/group/info", **TEAM)
        self.assert_repaired(third)
        self.assertFalse(logged(third, "replicas_differ"))

    def test_a_single_node_serves_the_rest_and_names_repair_data(self) -> None:
        node, = self.start(count=1)
        with self.stopped(node):
            self.spoil(node)
        node.post("/cluster/verify", {})
        self.assertEqual(checksums.finished(node)["damaged_slots"], 1)
        self.assertTrue(logged(node, f"row_damaged slot=0 table={ROLES}"))
        with self.stopped(node):
            done = command(node, "check-data")
            self.assertEqual(done.returncode, 1, done.stdout)
            self.assertRegex(done.stdout, f'team" of table {ROLES} does not decode')
        srv.eventually(lambda: self.assertIn("repair-data", reasons(node).get("state_damaged", "")))
        for path, body in (("/group/info", {}), ("/group/member", {"member": "bob", "role": "owner"}),
                           ("/channel/subscriber_remove", {"subscribers": ["ann"]}), ("/channel", {"ban": 1}),
                           ("/channel/delete", {})):
            with self.subTest(path):
                self.assertEqual(node.post(path, {**TEAM, **body})[0], 503)
                self.assertEqual(node.post("/channel/subscriber_add", {**OTHER, "subscribers": ["cleo"]})[0], 200)
        _, refusal = node.post("/message/send", {**TEAM, "from_uid": "ann", "payload": "aGk=", "wait": 1})
        self.assertEqual(refusal["reason"], 15, refusal)  # The check could not be made.
        self.assertNotEqual(command(node, "backup", "saved").returncode, 0)
        self.assert_has_every_message(node)
        with self.stopped(node):
            self.assertEqual(command(node, "repair-data").returncode, 1)
        self.assertTrue(list(node.root.rglob("state.aside-*")))
        self.must(node, "/group/member", member="ann", role="owner", **TEAM)
        self.assertEqual(self.must(node, "/group/info", **TEAM), self.roles)
        self.assertEqual(checksums.problems([node]), [])
