"""Others sent a user more than fits into one answer between nodes."""
import base64
import unittest

import three
from three import srv

HEAVY = base64.b64encode(b"x" * 1040000).decode()
SENDERS = ["v%d" % i for i in range(70)]


class Heavy(three.Running, unittest.TestCase):
    def setUp(self):
        self.nodes = self.serve({"cluster": {"slotCount": 64, "reqTimeout": "%ds" % (45 * srv.PATIENCE)}}).nodes

    def send(self, uid, no, payload=HEAVY, **more):
        body = dict(from_uid=uid, channel_id="ben", channel_type=1, client_msg_no=no, payload=payload, header={"red_dot": 1}) | more
        srv.eventually(lambda: self.assertEqual(self.nodes[0].post("/message/send", body)[0], 200), 60)

    def read(self, path, **body):
        answers = [node.post(path, body | {"enforce": False}, 60 * srv.PATIENCE) for node in self.nodes]
        self.assertEqual([status for status, _ in answers], [200] * 3, path)
        self.assertTrue(answers[0] == answers[1] == answers[2], path)
        return answers[0][1]

    def test_all_conversations_are_listed_and_light_ones_keep_their_messages(self):
        self.send("zoe", "zoe", "aGk=")
        for uid in SENDERS:
            self.send(uid, uid)
        everybody = SENDERS + ["zoe"]
        channels = [{"channel_id": uid, "channel_type": 1} for uid in everybody]
        for rows in (self.read("/conversation/sync", uid="ben", msg_count=1),
                     self.read("/conversation/syncByChannels", uid="ben", channels=channels)):
            self.assertEqual({r["channel_id"]: (r["unread"], r["last_msg_seq"], r["last_client_msg_no"]) for r in rows},
                             {uid: (1, 1, uid) for uid in everybody})
            self.assertEqual(rows[-1]["recents"][0]["payload"], "aGk=")
        rows = self.read("/conversation/sync", uid="ben", msg_count=1, page=2, page_size=10)
        self.assertEqual([len(r["recents"]) for r in rows], [1] * 10)
        rows = self.read("/conversation/syncMessages", uid="ben", channels=channels)
        self.assertEqual([(len(r["messages"]), r.get("more")) for r in rows], [(0, 1)] * 70 + [(1, None)])
        for node in self.nodes:
            rows = node.post("/conversation/list", {"uid": "ben"}, 60 * srv.PATIENCE)[1]["conversations"]
            self.assertEqual([r["unread"] for r in rows], [1] * 71)

    def test_a_page_that_is_cut_says_more(self):
        for no in SENDERS:
            self.send("ann", no)
        page = self.read("/channel/messagesync", login_uid="ben", channel_id="ann", channel_type=1, limit=100)
        self.assertEqual((page["more"], [m["message_seq"] for m in page["messages"]]), (1, list(range(39, 71))))

    def test_commands_come_in_several_answers(self):
        for uid in SENDERS:
            self.send(uid, uid, header={"sync_once": 1})
        got = []
        while rows := self.read("/message/sync", uid="ben", limit=100):
            got += [r["from_uid"] for r in rows]
            self.assertLessEqual(len(got), len(SENDERS))
            self.nodes[0].post("/message/syncack", {"uid": "ben", "last_message_seq": rows[-1]["message_seq"]})
        self.assertCountEqual(got, SENDERS)
