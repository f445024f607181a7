"""Silent clients and stalled nodes: who is notified, and what a banned user can still send."""
import collections
import concurrent.futures
import signal
import unittest
from typing import Any

import three
from three import srv

# isort: split
import wkproto
from pushed import Pushed, register, say
from updates import User

ROOMS = ["red", "green", "blue", "grey"]
KINDS = "reading", "silent", "choosy", "leaving"    # The choosy ones acknowledge every other message.
Pair = tuple[str, str]                              # a uid and a message id


class Silent(three.Running, unittest.TestCase):
    def start(self) -> None:
        self.pushed, self.offline = Pushed(self), Pushed(self)
        self.cluster = self.serve({"cluster": {"slotCount": 8}, "push": {"httpAddr": self.pushed.url},
                                   "webhook": {"httpAddr": self.offline.url, "focusEvents": ["msg.offline"]}}).settle()
        self.clients: dict[str, wkproto.Client] = {}
        self.acknowledged: set[Pair] = set()
        self.owed: set[Pair] = set()
        self.cut_short: set[Pair] = set()   # The connection ended while the first notification was being decided.

    def connect(self, nodes: list[srv.Server]) -> None:
        for i in range(6):
            for kind in KINDS:
                uid = f"{kind}{i}"
                register(self.cluster, uid)
                self.clients[uid] = wkproto.login(nodes[i % len(nodes)].tcp, uid, ack=kind == "reading")
                self.addCleanup(self.clients[uid].close)
        for room in ROOMS:
            body = {"channel_id": room, "channel_type": 2, "subscribers": ["ann", *self.clients]}
            self.assertEqual(self.cluster.post("/channel", body)[0], 200)

    def send(self, channel_id: str, channel_type: int, recipients: list[str]) -> str:
        message_id: str = say(User(self.cluster, "ann", channel_id=channel_id, channel_type=channel_type))
        for uid in recipients:
            frame = self.clients[uid].wait("RECV", messageId=int(message_id))
            self.owed.add((uid, message_id))
            if uid.startswith("choosy") and frame["messageSeq"] % 2:
                self.clients[uid].recvack(frame)
            elif not uid.startswith("reading"):
                continue
            self.acknowledged.add((uid, message_id))
        return message_id

    def talk(self) -> None:
        for room in ROOMS * 2:
            self.send(room, 2, list(self.clients))
        for uid in self.clients:
            self.send(uid, 1, [uid])

    def close(self, kind: str, recent: set[Pair] | None = None) -> None:
        self.cut_short |= {pair for pair in recent or () if pair[0].startswith(kind)}
        for uid, client in self.clients.items():
            if uid.startswith(kind):
                client.close()

    def named(self) -> list[collections.Counter[Pair]]:
        return [collections.Counter((d["uid"], e["message_idstr"]) for e in self.pushed.accepted for d in e["devices"]),
                collections.Counter((uid, e["message_idstr"]) for e in self.offline.accepted for uid in e["to_uids"])]

    def named_wrongly(self) -> list[dict[Pair, int]]:
        """For each event, how often it has named somebody too often (positive) or too seldom (negative)."""
        counts = self.named()
        for named in counts:
            named.subtract(self.owed - self.acknowledged)
        return [{pair: count for pair, count in named.items() if count and not (count == 1 and pair in self.cut_short)}
                for named in counts]

    def test_a_message_is_acknowledged_or_notified_and_never_both(self) -> None:
        self.start()
        self.connect(self.cluster.nodes)
        self.talk()
        self.close("leaving", self.owed)
        srv.eventually(lambda: self.assertEqual(self.named_wrongly(), [{}, {}]), 40)

        # The end of a connection reports only what is new.
        self.close("choosy")
        last = self.send(ROOMS[0], 2, [uid for uid in self.clients if uid.startswith(("reading", "silent"))])
        self.owed |= {(uid, last) for uid in self.clients}
        self.close("silent", {(uid, last) for uid in self.clients})
        srv.eventually(lambda: self.assertEqual(self.named_wrongly(), [{}, {}]), 40)

    def test_reports_reach_the_next_leaders(self) -> None:
        self.start()
        victim, *gateways = self.cluster.nodes
        self.connect(gateways)
        self.talk()
        self.cluster.lose(victim)
        self.close("leaving")
        missed = self.owed - self.acknowledged
        srv.eventually(lambda: self.assertEqual([missed - set(named) for named in self.named()], [set(), set()]), 60)


class Stalled(three.Running, unittest.TestCase):
    def test_nothing_is_stored_after_the_end_of_access_was_answered(self) -> None:
        cluster = self.serve({"cluster": {"slotCount": 8}}).settle()
        asked, _, gateway = cluster.nodes
        ends: dict[str, tuple[str, dict[str, Any]]] = {}
        for i in range(4):
            ends[f"banned{i}"] = "/channel/info", {"channel_id": f"banned{i}", "channel_type": 1, "ban": 1}
            ends[f"muted{i}"] = "/channel/info", {"channel_id": f"muted{i}", "channel_type": 1, "send_ban": 1}
            ends[f"gone{i}"] = "/user/device_quit", {"uid": f"gone{i}"}
        room = {"channel_id": "room", "channel_type": 2}
        self.assertEqual(asked.post("/channel", {**room, "subscribers": ["ann", *ends]})[0], 200)
        clients = [wkproto.login(gateway.tcp, uid) for uid in ends]
        for client in clients:
            self.addCleanup(client.close)

        def end_access(request: tuple[str, dict[str, Any]]) -> None:
            """A request that the stalled node was given has an unknown outcome, and is repeated."""
            srv.eventually(lambda: self.assertEqual(asked.post(*request, timeout=60)[0], 200), 60)

        gateway.process.send_signal(signal.SIGSTOP)
        try:
            with concurrent.futures.ThreadPoolExecutor(len(ends)) as pool:
                list(pool.map(end_access, ends.values()))
            for client in clients:
                for _ in range(10):
                    client.send("room", 2, "too late")
        finally:
            gateway.process.send_signal(signal.SIGCONT)
        for client in clients:
            self.assertTrue(client.closed.wait(60))
        cluster.settle()
        status, answer = asked.post("/channel/messagesync", {**room, "login_uid": "ann", "limit": 1000})
        self.assertEqual((status, answer["messages"]), (200, []))


if __name__ == "__main__":
    unittest.main()
