"""Queued webhooks, dead letters and repeated RECVs carry a message as it is now.  A retried SEND revives none."""

import base64
import hmac
import unittest

import server as srv
import wkproto
from receiver import Receiver
from updates import User, edit

DEAD = "/manager/v1/webhooks/dead"
EVENTS = ["msg.notify", "msg.offline"]
RECALLED = '{"type":1006,"content":"This message was recalled"}'


def texts(body):
    return [base64.b64decode(m["payload"]).decode() for m in (body if isinstance(body, list) else [body]) if m]


class Scene(srv.Running, unittest.TestCase):
    def options(self, **webhook):
        self.hook = Receiver()
        self.hook.status = 503
        self.addCleanup(self.hook.close)
        return {"cluster": {"slotCount": 4}, "api": {"metrics": True},
                "messageRetry": {"interval": "200ms", "scanInterval": "100ms", "maxCount": 1000},
                "webhook": {"httpAddr": self.hook.url, **webhook,
                            "focusEvents": EVENTS, "msgNotifyEventPushInterval": "10ms"}}

    def start(self, options):
        self.server = self.serve({**options, "managerToken": "secret"}, token="secret")
        self.nodes = getattr(self.server, "nodes", [self.server])
        self.ann, self.cat = User(self.server, "ann"), User(self.server, "cat")
        self.direct = User(self.server, "ann", channel_id="away", channel_type=1)
        self.ann.ok("/channel", subscribers=["ann", "ben", "cat", "away"])

    def send_all(self):
        self.ids = {text: self.ann.send(text, client_msg_no=text) for text in ("recalled", "deleted", "draft")}
        self.ids["direct"] = self.direct.send("direct")
        self.ids["erased"] = self.cat.send("erased", client_msg_no="erased")
        self.ids["kept"] = self.ann.send("kept", client_msg_no="kept")

    def change(self):
        self.ann.ok("/message/revoke", message_id=self.ids["recalled"])
        self.ann.ok("/message/delete", message_ids=[int(self.ids["deleted"])])
        self.direct.ok("/message/delete", message_ids=[int(self.ids["direct"])])
        self.ann.ok("/message/update", **edit(self.ids["draft"], "final"))

    def erase(self):
        self.assertEqual(self.server.call("POST", "/manager/v1/user/erase", {"uid": "cat"}, port="manager")[0], 202)
        srv.eventually(lambda: self.assertEqual(
            self.server.call("GET", "/manager/v1/user/erase?uid=cat", port="manager")[1]["state"], "done"), 60)

    def trim(self):
        self.ann.ok("/messages/retention", through_seq=self.ann.history()[-1]["message_seq"])

    def await_queues(self):
        for node in self.nodes:
            srv.eventually(lambda node=node: self.assertNotRegex(
                node.call("GET", "/metrics")[1], r"\nwkim_webhook_queue_depth\S* [1-9]"), 90)

    def letters(self, node):
        return node.call("GET", DEAD + "?limit=500")[1]["items"]

    def shown(self):
        return sorted(text for node in self.nodes for letter in self.letters(node)
                      for text in texts(node.call("GET", f"{DEAD}/{letter['id']}")[1]["body"]))

    def replay(self):
        self.hook.status = 200
        for node in self.nodes:
            node.post(DEAD + "/replay", {"all": 1})
            srv.eventually(lambda node=node: self.assertEqual(self.letters(node), []))

    def assert_taken(self, notify, offline):
        taken = [sorted({text for _, body in self.hook.all(event) for text in texts(body)}) for event in EVENTS]
        self.assertEqual(taken, [notify, offline])

    def check_queued_copies(self):
        ben = wkproto.login(self.server.tcp, "ben", ack=False)
        self.addCleanup(ben.close)
        self.send_all()
        self.change()
        self.erase()
        self.ann.send("last")
        while (one := ben.wait("RECV"))["payload"] != b"last":
            pass
        while ben.wait("RECV")["payload"] != one["payload"]:  # Its repetition was read after all changes.
            pass
        self.assertEqual({ben.wait("RECV")["payload"] for _ in range(9)}, {b"final", b"kept", b"last"})
        self.hook.status = 200
        self.await_queues()
        self.assert_taken(["final", "kept", "last", RECALLED], ["final", "kept", "last"])

    def make_letters(self):
        self.start(self.options(msgNotifyEventRetryMaxCount=1))
        self.send_all()
        srv.eventually(lambda: self.assertEqual(self.shown(), sorted(list(self.ids) * 2)))


class LateSends(Scene):
    def test_queued_webhooks_and_repeated_recvs(self):
        self.start(self.options())
        self.check_queued_copies()

    def test_dead_letters_are_shown_and_replayed_as_they_are_now(self):
        self.make_letters()
        self.change()
        self.erase()
        self.assertEqual(self.shown(), ["final", "final", "kept", "kept", RECALLED])
        self.replay()
        self.assert_taken(["final", "kept", RECALLED], ["final", "kept"])

    def test_retention_neither_discards_a_dead_letter_nor_revives_its_old_text(self):
        self.make_letters()
        self.change()
        self.trim()
        self.assertEqual(self.shown(), ["erased", "erased", "kept", "kept"])
        self.erase()
        self.replay()
        self.assert_taken(["kept"], ["kept"])

    def test_a_deleted_channel_takes_its_dead_letters(self):
        self.make_letters()
        self.ann.ok("/channel/delete", purge=1)
        self.assertEqual(self.shown(), ["direct", "direct"])

    def test_a_deleted_command_to_a_subscriber_list_is_not_sent(self):
        for dead in (True, False):
            with self.subTest(dead=dead):
                self.start(self.options(msgNotifyEventRetryMaxCount=1) if dead else self.options())
                for text in (b"deleted", b"kept"):
                    self.assertEqual(self.server.post("/message/send", {
                        "from_uid": "ann", "subscribers": ["a"], "header": {"sync_once": 1},
                        "payload": base64.b64encode(text).decode()})[0], 200)
                if dead:
                    srv.eventually(lambda: self.assertEqual(len(self.shown()), 4))
                channel = hmac.new(b"subscribers", b"\x01a", "sha256").hexdigest()[:32] + "____cmd"  # of the list
                answer = self.server.post("/message/delete",
                                          {"channel_id": channel, "channel_type": 8, "message_seqs": [1]})
                self.assertEqual(answer[0], 200, answer)
                if not dead:  # An attempt that was under way must still fail.
                    self.assertEqual(self.server.stop(), 0)
                    self.server.start()
                self.replay()
                srv.eventually(lambda: self.assert_taken(["kept"], ["kept"]))
                self.assertNotIn("stored_channel_id", self.hook.all("msg.offline")[0][1])

    def test_a_retried_send_gets_its_first_answer_and_stores_nothing(self):
        def retry_all(history):
            for text in ("recalled", "deleted", "draft", "erased", "kept"):
                sender = self.cat if text == "erased" else self.ann
                self.assertEqual(sender.send(text, client_msg_no=text), self.ids[text], text)
            self.assertEqual(self.ann.send("brief", client_msg_no="brief", expire=1), brief)
            self.assertEqual(texts(self.ann.history()), history)

        self.start({"cluster": {"slotCount": 2}, "retention": {"on": True, "scanInterval": "1s"}})
        brief = self.ann.send("brief", client_msg_no="brief", expire=1)
        self.send_all()
        self.change()
        self.erase()
        self.ann.ok("/channel/subscriber_add", subscribers=["cat"])
        srv.eventually(lambda: self.assertNotIn("brief", texts(self.ann.history())))
        retry_all([RECALLED, "final", "kept"])
        self.trim()
        retry_all([])
        self.server.stop()
        self.server.start()
        retry_all([])
        self.ann.send("another text", client_msg_no="deleted")
        self.cat.send("deleted", client_msg_no="deleted")
        self.assertEqual(texts(self.ann.history()), ["another text", "deleted"])


if __name__ == "__main__":
    unittest.main()
