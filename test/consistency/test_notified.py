"""Live or notified, and only the right device: random sign-ins, members and connections, with frozen nodes.  See README."""
import dataclasses
import itertools
import json
import os
import random
import signal
import time
import unittest

from world import Cluster, srv

# isort: split
import wkproto
from pushed import Pushed
from updates import ROOM, b64

LONG = bool(os.environ.get("LONG"))
ROUNDS = int(os.environ.get("ROUNDS", "6" if LONG else "1"))
SEED = int(os.environ.get("SEED") or (time.time() if LONG else 1))
USERS, FLAGS = [f"user{i}" for i in range(8)], (0, 1)
REGISTRATIONS_MAX = 10      # of a user; one more would drop the oldest


@dataclasses.dataclass
class Device:
    uid: str
    flag: int
    name: str       # its device id and its push token
    client: wkproto.Client | None = None
    node: srv.Server | None = None
    live: set = dataclasses.field(default_factory=set)

    def received(self):
        while self.client and (frame := self.client.wait("RECV", 0)):
            self.live.add(str(frame["messageId"]))
        return self.live


class Notified(unittest.TestCase):
    def setUp(self):
        self.random, self.counter = random.Random(SEED), itertools.count()
        self.pushed, self.offline = Pushed(self), Pushed(self)
        self.cluster = Cluster({"cluster": {"slotCount": 4}, "tokenAuthOn": True, "push": {"httpAddr": self.pushed.url},
                                "webhook": {"httpAddr": self.offline.url, "focusEvents": ["msg.offline"]}})
        self.addCleanup(self.cluster.close)
        self.cluster.start().settle()
        self.tokens, self.devices, self.members = {}, [], set(USERS)
        self.audience = {}      # message id: the names of the devices that may be notified of it
        self.ok("/channel", **ROOM, subscribers=USERS)

    def ok(self, path, node=None, **body):
        def accepted():
            status, answer = (node or self.cluster).post(path, body)
            self.assertEqual(status, 200, (path, body, answer))
            return answer
        return srv.eventually(accepted, 60)

    # ---- changes

    def forget(self, uid, flag):
        for device in [d for d in self.devices if (d.uid, d.flag) == (uid, flag)]:
            self.disconnect(device)
            self.devices.remove(device)

    def sign_in(self, uid, flag):
        """An app is a master device and gets a new token.  Browsers share one."""
        if sum(d.uid == uid for d in self.devices) == REGISTRATIONS_MAX:
            self.sign_out(uid, 1)
        if flag == 0 or (uid, flag) not in self.tokens:
            self.forget(uid, flag)
            self.tokens[uid, flag] = f"token{next(self.counter)}"
        self.ok("/user/token", uid=uid, token=self.tokens[uid, flag], device_flag=flag, device_level=1 - flag)
        device = Device(uid, flag, f"{uid}-{flag}-{next(self.counter)}")
        self.ok("/push/register", uid=uid, device_id=device.name, device_flag=flag, provider="fcm", token=device.name)
        self.devices.append(device)

    def sign_out(self, uid, flag):
        self.forget(uid, flag)
        self.tokens.pop((uid, flag), None)
        self.ok("/user/device_quit", uid=uid, device_flag=flag)

    def join_or_leave(self, uid, _flag):
        self.members ^= {uid}
        self.ok("/channel/subscriber_" + ("add" if uid in self.members else "remove"), **ROOM, subscribers=[uid])

    def connect(self, device):
        device.node = self.random.choice(self.cluster.nodes)
        device.client = wkproto.login(device.node.tcp, device.uid, flag=device.flag, device=device.name,
                                      token=self.tokens[device.uid, device.flag])
        self.addCleanup(device.client.close)

    def disconnect(self, device):
        if device.client:
            device.client.close()
        device.client = device.node = None

    def send(self, node):
        visibles = self.random.sample(USERS, self.random.choice([0, 0, 4]))
        payload = b64(json.dumps({"type": 1, "content": "hello", "visibles": visibles}))
        sent = self.ok("/message/send", node, **ROOM, from_uid="ann", payload=payload, header={"red_dot": 1},
                       client_msg_no=f"no{next(self.counter)}")["data"]["message_idstr"]
        self.audience[sent] = {d.name for d in self.devices if d.uid in self.members and d.uid in (visibles or USERS)}
        return sent

    # ---- checks

    def notified(self):
        return {(e["message_idstr"], d["token"]) for e in self.pushed.accepted for d in e["devices"]}

    def nobody_is_left_out(self, sent):
        notified = self.notified()
        self.assertEqual([(one, d.name) for one in sent for d in self.devices if d.name in self.audience[one]
                          and one not in d.received() and (one, d.name) not in notified], [], "neither live nor pushed")
        for uid in self.members:
            live = set().union(*(d.received() for d in self.devices if (d.uid, d.flag) == (uid, 0)))
            self.assertEqual(set(sent) - live - self.offline.named(uid), set(), f"{uid}: neither live nor in msg.offline")

    def nothing_waits(self, nodes):
        for node in nodes:
            self.assertIn('wkim_webhook_queue_depth{event="msg.push"} 0', node.call("GET", "/metrics", port="manager")[1])

    def play_round(self):
        for change in self.random.choices([self.sign_in, self.sign_out, self.join_or_leave], [8, 1, 1], k=30):
            change(self.random.choice(USERS), self.random.choice(FLAGS))
        for device in self.devices:
            if self.random.random() < 0.7:
                self.connect(device)
        frozen, *others = self.random.sample(self.cluster.nodes, 3)
        sent = [self.send(others[0]) for _ in range(3)]
        frozen.process.send_signal(signal.SIGSTOP)
        try:
            sent += [self.send(self.random.choice(others)) for _ in range(6)]
            srv.eventually(lambda: self.nobody_is_left_out(sent), 60)
            srv.eventually(lambda: self.nothing_waits(others), 60)
        finally:
            frozen.process.send_signal(signal.SIGCONT)
        self.assertEqual([(one, name) for one, name in self.notified() if name not in self.audience[one]], [],
                         "the wrong device was notified")
        for device in self.devices:
            self.disconnect(device)
        srv.eventually(lambda: self.assertEqual(self.cluster.post("/user/onlinestatus", USERS), (200, [])), 60)

    def test_live_or_notified(self):
        for number in range(1, ROUNDS + 1):
            print(f"SEED={SEED}, round {number}")
            self.play_round()


if __name__ == "__main__":
    unittest.main()
