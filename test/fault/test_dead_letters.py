#!/usr/bin/env python3
"""Webhooks are given up while their files in webhook-dead cannot be written or synced (shim.c).  An event leaves
the store only when its letter would survive a power cut."""
import errno
import time
import unittest

import load
from load import srv
from receiver import Receiver

DEAD = "/manager/v1/webhooks/dead"
NUMBERS = ["n%d" % i for i in range(3)]


class DeadLetters(srv.Running, unittest.TestCase):
    def give_up_while_failing(self, operation):
        self.hook = Receiver()
        self.addCleanup(self.hook.close)
        self.hook.status = 503
        self.server = self.serve({"webhook": {
            "httpAddr": "http://127.0.0.1:%d/" % self.hook.port, "focusEvents": ["msg.notify"],
            "msgNotifyEventPushInterval": "20ms", "msgNotifyEventCountPerPush": 1,
            "msgNotifyEventRetryMaxCount": 1}}, start=False)
        self.faults = load.Faults(self.server.root)
        self.server.environment = self.faults.environment
        self.server.start()
        self.faults.set("webhook-dead", operation, error=errno.EIO)
        for number in NUMBERS:
            self.assertEqual(self.server.post("/message/send", {
                "from_uid": "a", "channel_id": "b", "channel_type": 1, "payload": "eA==",
                "client_msg_no": number})[0], 200)
        srv.eventually(lambda: self.assertTrue(self.faults.met("webhook-dead", operation)))
        time.sleep(2)                                           # for rows to go that should not

    def test_events_outlive_letters_that_were_never_synced(self):
        for operation in ("sync", "folder sync"):
            with self.subTest(operation):
                self.give_up_while_failing(operation)
                self.server.kill()
                for path in self.server.root.glob("**/webhook-dead/*"):
                    path.unlink()                               # as a power cut may
                self.faults.end()
                self.hook.status = 200
                self.server.start()
                srv.eventually(lambda: self.assertEqual([m["client_msg_no"] for m in self.hook.messages()], NUMBERS))

    def test_each_letter_is_kept_once_when_the_disk_works_again(self):
        for operation in ("sync", "open"):
            with self.subTest(operation):
                self.give_up_while_failing(operation)
                self.assertIn("webhook_dead_letter_waits", self.server.tail(1000))
                self.faults.end()
                srv.eventually(lambda: self.assertEqual(len(self.hook.messages(accepted=False)), len(NUMBERS)))
                srv.eventually(lambda: self.assertEqual(len(self.server.call("GET", DEAD)[1]["items"]), len(NUMBERS)))
                self.assertEqual(len(list(self.server.root.glob("**/webhook-dead/*"))), 1)

    def test_a_letter_that_cannot_be_dropped_is_not_called_dropped(self):
        self.give_up_while_failing("sync")
        self.faults.end()
        srv.eventually(lambda: self.assertEqual(len(self.server.call("GET", DEAD)[1]["items"]), len(NUMBERS)))
        self.faults.set("webhook-dead", "open", error=errno.EMFILE)
        self.assertEqual(self.server.call("GET", DEAD)[0], 503)
        self.assertEqual(self.server.post(DEAD + "/drop", {"all": 1})[0], 503)
        self.faults.end()
        self.assertEqual(self.server.post(DEAD + "/drop", {"all": 1})[1]["dropped"], len(NUMBERS))


if __name__ == "__main__":
    unittest.main()
