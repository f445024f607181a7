"""Reminders on three nodes that are killed in turn: everybody who has not read gets one, and nobody else."""
import time
import unittest

import three

# isort: split
import server as srv
from receiver import Receiver
from updates import b64

CHATS, AFTER_S = 12, 10


class Kills(three.Running, unittest.TestCase):
    def post(self, path, body):
        srv.wait_for(lambda: self.cluster.post(path, body)[0] == 200, 60, path)

    def chat(self, number):
        """A group and a direct chat.  Returns those who will not read."""
        name, away, reader = f"group{number}", [f"away{number}.{i}" for i in range(3)], f"reader{number}"
        group, direct = {"channel_id": name, "channel_type": 2}, {"channel_id": away[0], "channel_type": 1}
        self.post("/channel", {**group, "subscribers": ["writer", reader, *away[1:]]})
        began = time.monotonic()
        for channel in (group, direct):
            self.post("/message/send", {**channel, "from_uid": "writer", "client_msg_no": name, "payload": b64("hello")})
        self.post("/conversations/read", {**group, "uid": reader, "message_seq": 1})
        if time.monotonic() - began < AFTER_S:
            self.read_in_time.add(reader)
        return {(away[0], "writer"), *((uid, name) for uid in away[1:])}

    def test_a_kill_loses_no_reminder_and_adds_none(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        # A node is killed and back between the chats, so that their reminders are due at every stage of that.
        self.cluster = self.serve({"cluster": {"slotCount": 6}, "webhook": {
            "httpAddr": hook.url, "focusEvents": ["msg.unread"], "unreadAfter": f"{AFTER_S}s"}}).settle()

        def reminded():
            return {(r["uid"], r["channel_id"]) for _, body in hook.all("msg.unread") for r in body}

        expected, self.read_in_time = set(), set()
        for turn, node in enumerate(self.cluster.nodes):
            due = {one for number in range(turn * CHATS, (turn + 1) * CHATS) for one in self.chat(number)}
            expected |= due
            if turn == 1:   # This kill comes while reminders are being sent.
                srv.wait_for(lambda due=due: due & reminded(), 90, "a reminder")
            node.kill()
            node.launch()
            self.cluster.wait()
            self.cluster.settle()
        srv.eventually(lambda: self.assertEqual({one for one in reminded() if not one[0].startswith("reader")}, expected), 90)
        self.assertTrue(self.read_in_time)
        self.assertEqual({uid for uid, _ in reminded()} & self.read_in_time, set())


if __name__ == "__main__":
    unittest.main()
