"""The records over HTTP, and malformed calls of a remote node."""
import random
import struct
import unittest

import server as srv


def block(data):
    return struct.pack(">I", len(data)) + data


def member(name, value):
    return bytes([len(name)]) + name + block(value)


class Records(srv.Running, unittest.TestCase):
    def setUp(self):
        self.server = self.serve({"cluster": {"slotCount": 4}, "managerToken": "t"}, token="t")

    def store(self, action, **body):
        return self.server.post("/store/" + action, {"partition": "ann", **body})

    def rpc(self, function, arguments):
        return self.server.call("POST", "/rpc/v1/" + function, raw=b"\0" + block(arguments))

    def test_writes_are_conditional_and_survive_a_kill(self):
        version = self.store("put", key="a", value="AP8=", version=0)[1]["version"]
        self.assertEqual([self.store(action, key="a", version="1")[0] for action in ("put", "delete")], [409, 409])
        self.assertEqual(self.store("delete", key="gone", version=self.store("put", key="gone")[1]["version"])[0], 200)
        self.rpc("wkim_store_put", member(b"0", b"ann") + member(b"1", b"b"))
        self.server.kill()
        self.server.start()
        self.assertEqual(self.store("get", key="a"), (200, {"key": "a", "value": "AP8=", "version": version}))
        self.assertEqual(self.store("get", key="gone")[0], 404)
        page = self.store("scan", cursor=self.store("scan", limit=1)[1]["cursor"])[1]
        self.assertEqual(([record["key"] for record in page["records"]], page["more"]), (["b"], False))
        self.assertEqual(self.store("put")[1]["field"], "key")
        for path in "/store/get", "/rpc/v1/wkim_store_get":
            self.assertEqual(self.server.call("POST", path, {}, headers={"token": "wrong"})[0], 401)

    def test_unknown_and_damaged_calls_are_refused(self):
        self.assertIn("does not have this call", self.rpc("wkim_node_backup", b"")[1])
        self.assertIn('does not know "later"', self.rpc("wkim_message_sync", member(b"0", member(b"later", b"\1")))[1])
        self.assertIn("malformed", self.rpc("wkim_channel_get", member(b"1", b"\xff\x7f"))[1])
        chance = random.Random(1)
        valid = member(b"0", member(b"channel_id", b"team") + member(b"seqs", block(b"\1") + block(b"\2")))
        for _ in range(300):
            damaged = bytearray(valid)
            damaged[chance.randrange(len(valid))] = chance.choice([0, 1, 5, 255])
            self.assertEqual(self.rpc("wkim_message_get", bytes(damaged))[0], 200)
        for row in (srv.ROOT / "lib/remote/interface.def").read_text().split("WK_CALL(")[1:]:
            self.assertEqual(self.rpc(row.partition(",")[0], b"")[0], 200, row)


if __name__ == "__main__":
    unittest.main()
