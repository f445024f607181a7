#!/usr/bin/env python3
"""What an export and import carries over, and what it must not: feed cursors belong to one history."""
import unittest

import server as srv
from feed import Sink
from manager import Manager, send
from test_streams import OPTIONS, Case


class Histories(Case):
    def move(self):
        self.assertEqual(self.server.stop(), 0)
        bundle = self.server.root / "bundle"
        self.command(self.server, "export", "--out", bundle)
        self.server = self.serve(OPTIONS, start=False)
        self.command(self.server, "import", bundle)
        self.server.start()

    def page(self, cursor):
        return self.ok("/feed/read", cursors=[{"slot": 0, "cursor": cursor}])["slots"][0]

    def test_a_cursor_fits_no_other_cluster(self):
        self.begin()
        sink = Sink(self.server).drain()
        old = sink.cursors[0]
        send(self.server, "ann", "g", "before")
        send(self.server, "ann", "g", "after")
        self.ok("/feed/ack", consumer="a", slot=0, cursor=old)
        self.assertEqual(sink.drain().texts("g"), {1: "before", 2: "after"})
        self.move()
        self.assertTrue(self.page(old)["epoch_changed"])
        Sink(self.server).drain()
        for _ in range(10):
            send(self.server, "ann", "g", "elsewhere")
        for cursor in (old, sink.cursors[0]):
            page = self.page(cursor)
            self.assertEqual((page["epoch_changed"], page["expired"], page["changes"]), (True, False, []))
            self.assertEqual(self.server.post("/feed/ack", {"consumer": "a", "slot": 0, "cursor": cursor})[0], 409)

    def test_an_export_carries_streams_and_a_running_erasure(self):
        self.begin(cluster={"slotCount": 32})
        for uid in ("ann", "bot"):
            self.open("m", uid)
            self.write("m", uid, from_uid=uid)
        admin = Manager([self.server], "admin")
        for uid in [*map(str, range(30)), "bot"]:  # the others keep the last one waiting
            self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 202)
        self.move()
        admin = Manager([self.server], "admin")
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid="bot")["state"], "done"), 90)
        self.assertEqual(self.texts(), ["ann"])


if __name__ == "__main__":
    unittest.main()
