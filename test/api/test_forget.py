"""retention.forgetAfter: what callers see once the traces of removed data have ended."""

import unittest

import server as srv
from receiver import Receiver
from updates import RED, User

OPTIONS = {"cluster": {"slotCount": 2}, "retention": {"forgetAfter": "1s", "scanInterval": "1s"}}


class Forget(srv.Running, unittest.TestCase):
    def test_an_empty_direct_chat_keeps_its_numbers_its_cursor_and_who_is_known(self) -> None:
        node = self.serve(OPTIONS)
        ann, ben = (User(node, uid, channel_id=peer, channel_type=1) for uid, peer in (("ann", "ben"), ("ben", "ann")))
        self.assertEqual(node.post("/user/privacy", {"login_uid": "ann", "who_may_write": "known"})[0], 200)
        ann.send("hello")
        ben.ok("/channel/read", message_seq=1)
        self.assertTrue(ann.ok("/channel/reads")["reads"])
        cursor = ben.ok("/channel/messageupdates")["next_update_cursor"]
        ann.ok("/messages/retention", through_seq=1)
        expected = ben.ok("/channel/messageupdates", update_cursor=cursor)
        self.assertIn("deleted_to_seq", expected)
        srv.wait_for(lambda: not ann.ok("/channel/reads")["reads"], 60, "the receipt to end")
        self.assertEqual(ben.ok("/channel/messageupdates", update_cursor=cursor), expected)
        self.assertNotIn("deleted_to_seq", ben.ok("/channel/messageupdates", update_cursor=expected["next_update_cursor"]))
        ben.send("again", **RED)
        self.assertEqual([m["message_seq"] for m in ann.history()], [2])

    def test_an_empty_direct_chat_ends_its_conversations_unless_they_have_settings(self) -> None:
        node = self.serve(OPTIONS)
        ann, ben = (User(node, uid, channel_id=peer, channel_type=1) for uid, peer in (("ann", "ben"), ("ben", "ann")))
        ann.send("hello", **RED)
        ann.ok("/conversations/settings", uid="ann", pinned=True)
        coverage = ben.ok("/conversation/list", uid="ben")["coverage"]
        ann.ok("/messages/retention", through_seq=1)
        srv.wait_for(lambda: node.post("/conversation/channels", {"uid": "ben"}) == (200, []), 60, "the row to end")
        self.assertTrue(ben.ok("/conversation/list", uid="ben", completed_coverage=coverage)["reset_required"])
        ann.send("again", **RED)
        for uid, expected in ("ann", (0, True)), ("ben", (1, False)):
            [row] = ann.ok("/conversation/list", uid=uid)["conversations"]
            self.assertEqual((row["unread"], row["pinned"]), expected)

    def test_dead_letters_leave_the_disk(self) -> None:
        hook = Receiver()
        hook.status = 503
        self.addCleanup(hook.close)
        node = self.serve({**OPTIONS, "webhook": {"httpAddr": hook.url, "msgNotifyEventRetryMaxCount": 1,
                                                  "focusEvents": ["msg.notify"]}})
        User(node, "ann", channel_id="ben", channel_type=1).send("secret")
        srv.wait_for(lambda: "webhook_dead_letters_dropped" in node.tail(), 60, "the letter to be dropped")
        self.assertEqual([path.read_bytes() for path in node.root.rglob("webhook-dead/*")], [b""])


if __name__ == "__main__":
    unittest.main()
