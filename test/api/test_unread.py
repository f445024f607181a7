"""Which sends mark a chat as read, and how the sender's own messages are left out of the count."""
import random
import shutil
import unittest

import wkproto
from test_export import export, run
from test_replies import Case
from updates import RED, ROOM


class Unread(Case):
    def bob_says(self, root=None, **more):
        return self.say(root, uid="bob", **{**RED, "enforce": True, **more})

    def standing(self, uid="bob"):
        """The unread count and the read position.  The total has to agree, twice: the second one is cached."""
        (row,) = self.server.post("/conversation/retry", {"uid": uid, "channels": [ROOM]})[1]["conversations"]
        for _ in range(2):
            self.assertEqual(self.server.post("/conversations/unread", {"uid": uid})[1]["total"], row["unread"])
        return row["unread"], row["read_seq"]

    def test_a_reply_and_a_queued_send_read_nothing(self):
        self.start()
        client = self.login(self.bob)
        for name, reads, send in (
                ("plain", True, lambda: client.say("room", 2, "hi", flags=wkproto.RED_DOT)),
                ("queued", False, lambda: client.say("room", 2, "hi", flags=wkproto.RED_DOT | wkproto.DUP)),
                ("reply", False, lambda: client.say("room", 2, "hi", setting=wkproto.TOPIC, topic="re:1")),
                ("enforced", True, self.bob_says), ("its reply", False, lambda: self.bob_says(1)),
                ("a notice in his name", False, lambda: self.bob_says(enforce=False)),
                ("its choice", False, lambda: self.bob_says(keep_unread=True))):
            before = self.bob_says()
            self.say(**RED)
            send()
            self.assertEqual(self.standing(), (0, before + 2) if reads else (1, before), name)

    def test_own_messages_never_count_and_survive_a_crash_and_an_import(self):
        self.start()
        rng, others = random.Random(1), set()
        self.bob.ok("/conversations/read", **ROOM, message_seq=self.say(**RED))
        reading = self.bob_says()
        for _ in range(120):    # more runs than a row lists
            if rng.random() < 0.5:
                others.add(self.say(**RED))
            else:
                self.bob_says(1, header={"red_dot": int(rng.random() < 0.8)})
            self.assertEqual(self.standing()[0], len(others))
        gone = [reading, *rng.sample(range(3, 122), 10), self.bob_says(1)]
        self.backend.ok("/message/delete", message_seqs=gone)
        others -= set(gone)
        self.assertEqual(self.standing()[0], len(others))
        self.server.kill()
        self.server.start()
        self.assertEqual(self.standing()[0], len(others))
        bundle = export(self.server)
        shutil.rmtree(self.server.root / "data")
        run(self.server, "import", bundle)
        self.server.start()
        for seq in 0, 40, 100, 200:
            self.server.post("/conversations/read", {**ROOM, "uid": "bob", "message_seq": seq})
            unread, read = self.standing()
            self.assertEqual((unread, read >= reading), (sum(other > seq for other in others), True))

    def test_sends_of_one_round_count_as_single_ones_do(self):
        self.start()
        clients = {"ann": self.login(self.ann), "bob": self.login(self.bob)}
        sent = [(uid, reads, client.send("room", 2, "hi", flags=wkproto.RED_DOT | (0 if reads else wkproto.DUP)))
                for i in range(60) for uid, client in clients.items() for reads in [i % 25 == 7]]
        stored = [(uid, reads, clients[uid].wait("SENDACK", clientSeq=number)["messageSeq"]) for uid, reads, number in sent]
        for reader in clients:
            read = max(seq for uid, reads, seq in stored if uid == reader and reads)
            self.assertEqual(self.standing(reader)[0], sum(uid != reader and seq > read for uid, _, seq in stored))

    def test_a_count_that_was_set_stays_and_shows_a_late_member_the_chat_as_unread(self):
        self.start()
        self.assertEqual(self.server.post("/group/settings", {**ROOM, "history": "all"})[0], 200)
        for _ in range(3):
            self.bob_says(keep_unread=True)
        self.assertEqual(self.standing(), (0, 3))
        self.backend.ok("/conversations/setUnread", uid="bob", unread=2)
        self.bob_says(keep_unread=True)
        self.assertEqual(self.standing(), (2, 1))
        self.assertEqual(self.server.post("/group/add", {**ROOM, "uids": ["cat"]})[0], 200)
        self.assertEqual(self.standing("cat")[0], 0)
        self.backend.ok("/conversations/setUnread", uid="cat", unread=1000)
        self.assertEqual(self.standing("cat"), (4, 0))


if __name__ == "__main__":
    unittest.main()
