"""What runs behind a send: consumers of fresh messages, and the names of their threads."""
import pathlib
import unittest

import server as srv
from pushed import Pushed, register, say
from updates import User, b64, edit


class Bookkeeping(srv.Running, unittest.TestCase):
    def start(self, batch: int) -> None:
        """msg.notify comes only when `batch` messages wait."""
        self.notified, self.pushed = Pushed(self), Pushed(self)
        self.node = self.serve({
            "cluster": {"slotCount": 1}, "push": {"httpAddr": self.pushed.url},
            "webhook": {"httpAddr": self.notified.url, "focusEvents": ["msg.notify"],
                        "msgNotifyEventPushInterval": "10m", "msgNotifyEventCountPerPush": batch}})
        self.ann = User(self.node, "ann")
        self.ann.ok("/channel", subscribers=["ann", "bob"])

    def rows_read(self) -> int:
        text = self.node.call("GET", "/metrics", port="manager")[1]
        return int(text.partition("\nwkim_store_rows_read_total ")[2].split()[0])

    def await_notify(self, count: int) -> None:
        srv.eventually(lambda: self.assertEqual(len(self.notified.messages()), count))

    def test_fresh_messages_are_not_read_back(self) -> None:
        self.start(batch=1)
        register(self.node, "bob")

        def send() -> int:
            before, count = self.rows_read(), len(self.notified.messages())
            self.pushed.wait(say(self.ann))
            self.await_notify(count + 1)
            return self.rows_read() - before

        # Bob's registration, conversation, account and access, and the profiles for the title.
        srv.eventually(lambda: self.assertLessEqual(send(), 8))

    def test_a_message_that_changes_while_it_waits_is_sent_as_it_is_now(self) -> None:
        self.start(batch=3)
        for _ in range(3):
            self.ann.send("first batch")
        self.await_notify(3)
        edited, recalled = self.ann.send("old"), self.ann.send("secret")
        self.ann.ok("/message/update", **edit(edited, "new"))
        self.ann.ok("/message/revoke", message_id=recalled)
        self.ann.send("last")
        self.await_notify(6)
        payloads = [message["payload"] for message in self.notified.messages()]
        self.assertEqual(payloads, [message["payload"] for message in self.ann.history(limit=10)])
        self.assertEqual({b64("old"), b64("secret"), b64("new")} & set(payloads), {b64("new")})

    def test_every_thread_has_a_name(self) -> None:
        url = Pushed(self).url
        node = self.serve({"search": {"on": True}, "push": {"httpAddr": url}, "datasource": {"addr": url},
                           "webhook": {"httpAddr": url, "before_send": {"enabled": True, "http_addr": url}}})
        process = pathlib.Path(f"/proc/{node.process.pid}")
        unnamed = 1 + ("libtsan" in (process / "maps").read_text())  # the main thread, and the sanitizer's

        def check() -> None:
            names = [path.read_text() for path in process.glob("task/*/comm")]
            self.assertLessEqual(names.count((process / "comm").read_text()), unnamed, names)

        srv.eventually(check)


if __name__ == "__main__":
    unittest.main()
