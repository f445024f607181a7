"""Clusters with a configuration of 0.9.0 roll forward and back under load, by the steps of the change log."""
import functools
import re
from collections.abc import Callable
from pathlib import Path

from releases import NEW, V0_9, command, launch, run, srv, start, three, wkproto
from test_rolling import Clusters

# isort: split
import checksums

OLD = V0_9.server
FORWARD_AND_BACK = (NEW, 0), (NEW, 1), (NEW, 2), (OLD, 1), (OLD, 0), (OLD, 2)


class Configurations(Clusters):
    old = V0_9

    def differences(self, node: srv.Server) -> list[str]:
        """What the verdict says of differing behaviour, once it is healthy and has heard from every node."""
        def reasons() -> list[dict[str, str]]:
            health = node.call("GET", "/cluster/health")[1]
            self.assertEqual(health["verdict"], "healthy", health)
            self.assertNotIn("figures_missing", [reason["key"] for reason in health["reasons"]])
            return list(health["reasons"])
        return [reason["text"] for reason in srv.eventually(reasons, 90) if reason["key"] == "behaviour_differs"]

    def roll(self, cluster: three.Cluster, prepare: Callable[[Path, srv.Server], None], check: Callable[[int], None]) -> None:
        """`prepare` gets each node while it is down, and `check` runs at the start and after each node."""
        for node in cluster.nodes:
            launch(OLD, node)
        cluster.wait()
        self.settle(cluster, self.old.level)
        load = self.load(cluster)
        check(0)
        for step, (program, index) in enumerate(FORWARD_AND_BACK, 1):
            node = cluster.nodes[index]
            self.assertEqual(node.stop(), 0)
            prepare(program, node)
            start(program, node)
            load.wait_for_progress()
            self.settle(cluster, self.old.level)
            check(step)
        load.verify()
        self.assertEqual(checksums.problems(cluster.nodes), [])

    def from_init(self) -> three.Cluster:
        """The files are as `init` wrote them.  Flags give each node ports of its own, since all three share a machine."""
        cluster = three.Cluster()
        self.addCleanup(self.end, cluster)
        run(OLD, "init", "--out", self.folder, "--set", "cluster.slotCount=6", *cluster.listed())
        for node, config in zip(cluster.nodes, sorted(self.folder.glob("*.yaml")), strict=True):
            [client_port] = srv.free_ports(1)
            listeners = {**{key: node.options[key] for key in ("addr", "wsAddr", "httpAddr")},
                         "manager.addr": node.options["manager"]["addr"], "clientApi.addr": f"127.0.0.1:{client_port}"}
            node.config, node.flags = config, [f"--set={key}={value}" for key, value in listeners.items()]
            node.headers = {"token": re.findall(r"^managerToken: (\w+)", config.read_text(), re.M)[0]}
        return cluster

    def test_a_cluster_from_init_needs_no_edit(self) -> None:
        cluster = self.from_init()
        written = [node.config.read_text() for node in cluster.nodes]

        def check(step: int) -> None:
            self.chat(cluster, f"chat{step}-", encrypt=True)
            self.assertEqual([self.differences(node) for node in cluster.nodes], [[]] * 3)

        self.roll(cluster, lambda program, node: None, check)
        self.assertEqual([node.config.read_text() for node in cluster.nodes], written)

    def test_a_cluster_without_defaults_keeps_its_behaviour_with_three_keys(self) -> None:
        cluster = three.Cluster({"cluster": {"slotCount": 6}}, join_token=False, preset={})
        self.addCleanup(self.end, cluster)

        def prepare(program: Path, node: srv.Server) -> None:
            if program == NEW:
                node.options.update(tokenAuthOn=False, httpOpen=True, compat=["wukongim2"])
            else:   # 0.9.0 refuses the dialect, but only warns of httpOpen.
                self.assertIn("wukongim2", command(OLD, node, "check-config", code=78))
                del node.options["compat"]
            node.write_config()

        def check(step: int) -> None:
            for number, node in enumerate(cluster.nodes):
                self.check_old_ways(node, f"user{step}-{number}")
            # While the releases are mixed, the verdict has a notice, and is still healthy.
            mixed = step % 3 != 0
            srv.eventually(lambda: self.assertEqual(bool(self.differences(cluster.nodes[0])), mixed), 90)

        self.roll(cluster, prepare, check)

    def test_start_chats_is_reported_until_every_node_has_it(self) -> None:
        cluster = three.Cluster({"cluster": {"slotCount": 6}})
        self.addCleanup(self.end, cluster)
        first, people = cluster.nodes[0], [f"user{number}" for number in range(12)]
        for node in cluster.nodes:
            launch(OLD, node)
        cluster.wait()
        for uid in people:
            self.assertEqual(first.post("/profile/set", {"uid": uid, "name": uid})[0], 200)
        self.assertEqual(first.post("/channel", {"channel_id": "order", "channel_type": 2, "subscribers": people[:2]})[0], 200)

        def named() -> list[str]:
            status, answer = first.post("/profiles", {"login_uid": people[0], "uids": people})
            self.assertEqual(status, 200, answer)
            return [user["name"] for user in answer["users"] if user["name"]]

        def check_reported(nodes: list[int]) -> None:
            reasons = first.call("GET", "/cluster/health")[1]["reasons"]
            self.assertNotIn("figures_missing", [reason["key"] for reason in reasons])
            self.assertEqual(sorted(reason["node"] for reason in reasons if reason["key"] == "setting_differs"), nodes)

        for node, others in zip(cluster.nodes, ([1002, 1003], [1003], []), strict=True):
            node.options["clients"] = {"startChats": False}
            node.write_config()
            start(NEW, node)
            self.settle(cluster, self.old.level)
            srv.eventually(functools.partial(check_reported, others), 90)
            self.assertLessEqual(set(srv.eventually(named)), set(people[:2]))
        self.assertEqual(srv.eventually(named), people[:2])
        self.assertIn("wkim-server upgrade", first.post("/group/settings", {"channel_id": "order", "url": "https://example.com"})[1]["msg"])
        for node in cluster.nodes:
            status, answer = node.post("/message/send", {"login_uid": people[0], "from_uid": people[0], "channel_id": people[2],
                                                         "channel_type": 1, "payload": "aGk="})
            self.assertEqual((status, answer["reason"]), (400, 13))

    def check_old_ways(self, node: srv.Server, uid: str) -> None:
        """One use of each door, and what only WuKongIM's values allow: other channel types, and system notices of clients."""
        foreign = {"Origin": "https://app.example.com", "X-Forwarded-For": "192.0.2.1"}
        channel = {"channel_id": f"of-{uid}", "channel_type": 4, "subscribers": [uid]}
        self.assertEqual(node.call("POST", "/channel", channel, headers=foreign)[0], 200)
        client = wkproto.login(node.tcp, uid)
        self.addCleanup(client.close)
        self.assertEqual(client.say(f"of-{uid}", 4, '{"type":1001}')["reasonCode"], 1)
