"""Data below the floor of feature levels raises itself at the start, and at no other time.  This needs no old build: make old-data.

test_recorded.py checks the plain raise of every recorded node, backup and cluster, including those of two and five nodes.
"""
import itertools
import sys
import time
from pathlib import Path

from recordings import SETTINGS, await_webhooks, data_of, stored_level
from releases import FLOOR, LEVEL, NEW, ROOT, V0_1, V0_8, command, console, run, said, srv, three, with_a_new_level
from test_recorded import Recording

sys.path.append(str(ROOT / "test/fault"))

# isort: split
from disks import MIB, Disk


class Floor(Recording):
    """The base of the classes below, which name a release."""

    def start_without_the_last(self, count: int) -> tuple[list[srv.Server], int]:
        """The nodes wait, say for whom, and leave their data as the old release can open it."""
        cluster, dead = self.killed_cluster(count), three.FIRST_ID + count - 1
        living = cluster.nodes[:-1]
        for node in living:
            node.launch()
        for node in living:
            advice = rf"(?s)waits for node {dead}.*wkim-server discard {dead}"
            srv.eventually(lambda: self.assertRegex(said(NEW, node, "status"), advice), 60)   # noqa: B023
            self.assertEqual(stored_level(node), self.old.level)
        return living, dead

    def check_discard(self, count: int) -> None:
        living, dead = self.start_without_the_last(count)
        self.assertEqual(living[0].post("/channel", {"channel_id": "early", "channel_type": 2}, 60)[0], 503)
        srv.eventually(lambda: command(NEW, living[0], "discard", str(dead)), 60)
        self.assert_cluster_exports(living, f"nodes-{count}/export")

    def check_tools(self) -> None:
        node = self.killed()
        for words, code in ((["check-config"], 0), (["check-data"], 0), (["export", "--out", node.root / "export"], 1),
                            (["check-backup", self.recording / "backup"], 0), (["restore", self.recording / "backup"], 1),
                            (["import", self.recording / "export", "--merge", "--dry-run"], 0)):
            command(NEW, node, *words, code=code)
            self.assertEqual(stored_level(node), self.old.level, words)
        for flags in [], ["--merge"], ["--continue", "--dry-run"]:
            last_line = command(NEW, node, "import", self.recording / "export", *flags, code=2).splitlines()[-1]
            self.assertIn("start and stop the node once, then import", last_line)
            self.assertEqual(stored_level(node), self.old.level, flags)
        self.assert_opens(node)

    def assert_opens(self, node: srv.Server) -> None:
        node.start(60)
        srv.wait_for(self.hook.messages, 60, "the webhook that was waiting")
        await_webhooks(node)
        self.assert_raised(node)
        run("rm", "-rf", node.root / "export")
        self.assert_exports(node)


class FromLevel7(Floor):
    old = V0_8

    @with_a_new_level
    def test_the_verdict_asks_for_the_upgrade_until_it_is_done(self) -> None:
        def notices() -> list[dict[str, str]]:
            health = node.call("GET", "/cluster/health")[1]
            return [reason for reason in health["reasons"] if reason["key"] == "upgrade_available"]

        node = self.killed().start(60)
        (notice,) = notices()
        self.assertEqual(notice["severity"], "notice")
        self.assertIn(f"the feature level is {FLOOR}, and new features wait for level {LEVEL}", notice["text"])
        self.assertIn("`wkim-server upgrade`", notice["advice"])
        self.assertIn(notice["text"], said(NEW, node, "status"))
        command(NEW, node, "upgrade")
        self.assertEqual(notices(), [])

    def test_three_nodes_go_on_once_the_dead_one_is_discarded(self) -> None:
        self.check_discard(3)

    def test_five_nodes_go_on_once_the_dead_one_is_discarded(self) -> None:
        self.check_discard(5)

    def test_one_of_two_nodes_goes_on_after_a_recovery(self) -> None:
        living, dead = self.start_without_the_last(2)
        srv.eventually(lambda: command(NEW, living[0], "recover", str(dead), "--yes"), 60)
        self.added = ['{"t":"skipped","channel_id":"","channel_type":0,"seq":0,"count":1000000}']     # Lost numbers are not used again.
        self.assert_cluster_exports(living, "nodes-2/export")

    def test_a_member_that_comes_late_completes_the_raise(self) -> None:
        cluster = self.killed_cluster(3)
        *early, late = cluster.nodes
        for node in early:
            node.launch()
        srv.eventually(lambda: self.assertIn("waits for node 1003", said(NEW, early[0], "status")), 60)
        late.launch()
        self.assert_cluster_exports(cluster.nodes, "nodes-3/export")

    def test_tools_that_read_or_refuse_do_not_raise(self) -> None:
        self.check_tools()

    def test_on_a_full_disk_a_node_fails_and_changes_nothing(self) -> None:
        def files() -> dict[Path, bytes]:
            """RocksDB creates some files, which stay empty."""
            return {path: path.read_bytes() for folder in ("state", "log")
                    for path in (data_of(node) / folder).rglob("*") if path.is_file() and path.stat().st_size}

        node = self.killed()
        disk = self.enterContext(Disk(self.folder / "disk", 32 * MIB, "tmpfs"))
        run("mv", data_of(node), disk.path)
        data_of(node).symlink_to(disk.path / "data")
        (data_of(node) / "BALLAST").unlink()    # Otherwise the node would make room by itself.
        disk.leave_free(0)
        before = files()
        self.assertIn("No space left", command(NEW, node, "server", code=1))
        self.assertTrue(files() == before, "the node has changed its data")
        disk.leave_free(16 * MIB)
        self.assert_opens(node)


class FromLevel1(Floor):
    old = V0_1

    def test_three_nodes_go_on_once_the_dead_one_is_discarded(self) -> None:
        self.check_discard(3)

    def test_tools_that_read_or_refuse_do_not_raise(self) -> None:
        self.check_tools()

    def test_a_repair_keeps_the_level_and_the_data(self) -> None:
        node = self.killed()
        (data_of(node) / "state/rows/CURRENT").write_text("damaged")
        self.assertIn("state: written anew", command(NEW, node, "repair-data"))
        self.assertEqual(stored_level(node), self.old.level)
        self.assert_opens(node)

    def test_a_single_node_becomes_a_cluster(self) -> None:
        self.assert_opens(self.killed(cluster={"joinToken": three.JOIN_TOKEN}))

    def test_the_password_of_each_node_then_works_on_all(self) -> None:
        """At level 1, each node has generated a password for its own console."""
        cluster = self.killed_cluster(3, {key: value for key, value in SETTINGS.items() if key not in ("auth", "jwt")})
        passwords = [digit * 64 for digit in "abc"]
        for node, password in zip(cluster.nodes, passwords, strict=True):
            (node.root / "data/admin.password").write_text(password)
        cluster.start()

        def all_work() -> None:
            try:
                for node, password in itertools.product(cluster.nodes, passwords):
                    console.login(node.ports["manager"], "admin", password)
            except AssertionError:
                time.sleep(7)   # Ten wrong passwords in a minute would lock this address out.
                raise
        srv.eventually(all_work, 60)
        self.assertEqual([console.password(node) for node in cluster.nodes], passwords)
