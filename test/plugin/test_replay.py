"""Replays a session recorded between WuKongIM 2.2.5 and a plugin built with its Go kit."""
import json
import socket

import fixture
import kit
import server as srv

NO = "wk.plugin.accept"
ROWS = {row["n"]: row for row in map(json.loads, (srv.VECTORS / "plugin-wire.jsonl").read_text().splitlines())}
# Ids, times, terms, paths and addresses differ between runs: {frame: paths of field numbers}.
VOLATILE = {4: [(4,)], 24: [(1,)], 36: [(1,)], 35: [(1, 2), (1, 3), (2, 3)], 44: [(1, 1), (1, 3), (1, 6)],
            **{n: [(6, 2)] for n in (11, 14, 17, 19)}, **{n: [(1, 1), (1, 6)] for n in (13, 16, 21, 25)}}


def masked(value, paths):
    if not paths:
        return value
    if () in paths:
        return "present"
    return [(key, masked(item, [p[1:] for p in paths if p[0] == key])) for key, item in kit.fields(value)]


class Replay(fixture.Case):
    def play(self, *numbers):
        for n in numbers:
            row = self.left.pop(n)
            raw = bytes.fromhex(row["hex"])
            if row["dir"] == "plugin>server":
                if row["frame"] == "response":
                    raw = raw[:11] + self.ids[row["id"]].to_bytes(8, "little") + raw[19:]
                self.write(raw)
                continue
            want = kit.decode(raw)
            key = {"id": want.id} if want.kind in (kit.RESPONSE, kit.CONNACK) else {"key": want.key}
            got = self.peer.next(kind=want.kind, **key)
            self.ids[want.id] = got.id
            self.assertEqual((got.key, masked(got.body, VOLATILE.get(n))),
                             (want.key, masked(want.body, VOLATILE.get(n))), f"frame {n}")

    def route(self, node, path, *numbers):
        with socket.create_connection((node.host, node.ports["http"]), 20) as s, s.makefile("rb") as answer:
            s.sendall(f"GET /plugins/{NO}{path} HTTP/1.0\r\nHost: localhost\r\n"
                      "user-agent: curl/7.88.1\r\nAccept: */*\r\n\r\n".encode())
            self.play(*numbers)
            self.assertEqual(answer.read().partition(b"\r\n\r\n")[2],
                             kit.unpack(bytes.fromhex(ROWS[numbers[-1]]["body_hex"]))[3])

    def write(self, raw):
        for at in range(0, len(raw), self.step):
            self.peer.write(raw[at:at + self.step])
            if self.step == 1:  # a round trip makes the server read this byte alone
                self.clock.call("/none")

    def replay(self, step):
        node = self.host()
        self.peer, self.clock = self.plugin(node), self.plugin(node)
        self.left, self.ids, self.step = dict(ROWS), {}, step
        self.play(*range(1, 7))
        self.route(node, "/ping?x=1", 7, 8)
        config = {"word": "w", "limit": 3, "on": True, "api_key": "k"}
        saved = self.background(fixture.manage, node, "/pluginconfig/" + NO, {"node_id": 1001, "config": config})
        self.play(9, 10)
        self.ok(saved.result())
        self.ok(fixture.manage(node, "/plugin/bind", {"plugin_no": NO, "uid": "wbot"}))
        client = self.client(node, "wsend", flag=1, device="dev1")
        for to, text, frames, reason in (("wpeer", "hello", (11, 12, 13), 1), ("wpeer", "swap: x", (14, 15, 16), 1),
                                         ("wpeer", "deny: x", (17, 18), 25), ("wbot", "echo: hi", range(19, 26), 1)):
            seq = client.send(to, 1, text.encode(), number="no-" + text)
            self.play(*frames)
            self.assertEqual(client.wait("SENDACK", clientSeq=seq)["reasonCode"], reason)
        # The recorder wrote response 40 before its request.
        self.route(node, "/calls?uid=wsend&channel=wpeer", *range(26, 40), 41, 40, 42, 43)
        self.play(44)
        self.assertEqual((self.left, self.peer.inbox), ({}, []))

    def test_whole_frames(self):
        self.replay(1 << 20)

    def test_one_byte_reads(self):
        self.replay(1)

    def test_coalesced_frames(self):
        peer = self.plugin(self.host())
        peer.write(kit.frame(99, b"skipped") + bytes.fromhex("".join(ROWS[n]["hex"] for n in (1, 5, 3, 5))))
        self.assertEqual([peer.read().kind for _ in range(4)], [kit.CONNACK, kit.HEARTBEAT, kit.RESPONSE, kit.HEARTBEAT])
