"""kill -9 of each node in turn, while back-ends send through the others."""
import base64
import http.client
import shutil
import threading
import time
import unittest

import three
import wkproto

ROOMS = ["room%d" % i for i in range(8)]
PAUSE_S = 0.02


class Sender(threading.Thread):
    """Sends to one room, each message until it is acknowledged, with the same client_msg_no."""

    def __init__(self, cluster, room):
        super().__init__(daemon=True)
        self.cluster, self.room, self.acked, self.ending = cluster, room, [], threading.Event()

    def run(self):
        n = 0
        while not self.ending.is_set():
            n += 1
            number = "%s-%d" % (self.room, n)
            while not self.send(number):
                time.sleep(PAUSE_S)
            time.sleep(PAUSE_S)

    def send(self, number):
        body = {"from_uid": "boss", "channel_id": self.room, "channel_type": 2, "client_msg_no": number, "wait": 1,
                "payload": base64.b64encode(number.encode()).decode()}
        try:
            status, answer = self.cluster.post("/message/send", body)
        except (OSError, http.client.HTTPException):
            return False
        if status != 200:
            return False
        self.acked.append((answer["data"]["message_seq"], number))
        return True


class Lost(three.Running, unittest.TestCase):
    def history(self, node, room, count):
        status, body = node.post("/channel/messagesync", {"login_uid": "boss", "enforce": False, "channel_id": room, "channel_type": 2,
                                                          "start_message_seq": 1, "pull_mode": 1, "limit": 10000})
        self.assertEqual(status, 200, body)
        found = [(m["message_seq"], base64.b64decode(m["payload"]).decode()) for m in body["messages"]]
        return found if len(found) <= count else found[:count + 1]

    def acknowledge_more(self, senders):
        """Every room goes on: no node that is gone holds one up."""
        before = [len(s.acked) for s in senders]

        def check():
            self.assertTrue(all(len(s.acked) > n + 3 for s, n in zip(senders, before)))
        three.srv.eventually(check, 30)

    def test_what_was_acknowledged_is_there_once_and_in_order(self):
        cluster = self.serve({"cluster": {"slotCount": 16}})
        senders = [Sender(cluster, room) for room in ROOMS]
        for sender in senders:
            sender.start()
        self.addCleanup(lambda: [s.ending.set() for s in senders])
        for node in cluster.nodes:
            self.acknowledge_more(senders)
            node.kill()
            self.acknowledge_more(senders)
            node.launch()
            cluster.wait()
        self.acknowledge_more(senders)
        for sender in senders:
            sender.ending.set()
        for sender in senders:
            sender.join(60)
            self.assertFalse(sender.is_alive())
            self.assertEqual([seq for seq, _ in sender.acked], list(range(1, len(sender.acked) + 1)))
            for node in cluster.nodes:
                self.assertEqual(self.history(node, sender.room, len(sender.acked)), sender.acked)

    def test_calls_wait_for_the_next_leader_when_the_last_is_back_at_once_with_an_empty_folder(self):
        cluster = self.serve({"cluster": {"slotCount": 16}})
        asked, wiped, _ = cluster.nodes
        ending, hasty = threading.Event(), []

        def send(uid):
            while not ending.wait(PAUSE_S):
                began = time.monotonic()
                status, answer = asked.post("/message/send", {"from_uid": "boss", "channel_id": uid,
                                                              "channel_type": 1, "payload": "aGk="})
                if "no node leads" in str(answer) and time.monotonic() - began < 1:
                    hasty.append(status)
        cluster.settle()
        senders = [threading.Thread(target=send, args=("u%d" % i,)) for i in range(12)]
        for sender in senders:
            sender.start()
        try:
            wiped.kill()
            shutil.rmtree(wiped.options["rootDir"])
            wiped.launch()
            cluster.wait()
        finally:
            ending.set()
            for sender in senders:
                sender.join()
        self.assertEqual(hasty, [])

    def test_a_node_that_is_cut_off_lets_its_clients_go(self):
        cluster = self.serve({"cluster": {"slotCount": 16, "fenceTimeout": "1s"}})
        left = cluster.nodes[0]
        self.assertEqual(left.post("/channel", {"channel_id": "hall", "channel_type": 2, "subscribers": ["ann"]})[0], 200)
        cluster.nodes[1].kill()
        client = three.srv.eventually(lambda: self.heard(left))
        self.assertFalse(client.closed.wait(2.5), "two of three are enough")
        cluster.nodes[2].kill()
        self.assertTrue(client.closed.wait(20))

    def heard(self, node):
        """A client whose SEND was acknowledged."""
        try:
            client = wkproto.login(node.tcp, "ann")
        except RuntimeError as e:
            self.fail(str(e))                       # nobody leads her slot yet
        ack = client.say("hall", 2, "hello")
        self.assertTrue(ack and ack["reasonCode"] == 1, ack)
        return client


if __name__ == "__main__":
    unittest.main()
