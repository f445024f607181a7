"""Requests of ordinary back-ends, and the state that they leave."""
import http.client
import json
import unittest

import server as srv
import wkproto


def message(to, **more):
    return {"from_uid": "ann", "channel_id": to, "channel_type": 1, "payload": "aGk=", "header": {"red_dot": 1}, **more}


class Requests(srv.Running, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = srv.Server({"cluster": {"slotCount": 1}})
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    def ok(self, path, body=None, **more):
        status, answer = self.server.call("POST", path, body, **more)
        self.assertEqual(status, 200, answer)
        return answer

    def refused(self, text, path, body=None, **more):
        status, answer = self.server.call("POST", path, body, **more)
        self.assertEqual(status, 400, answer)
        self.assertIn(text, answer.get("detail", answer["msg"]))

    def stored(self, uid):
        return self.ok("/channel/messagesync", {"login_uid": uid, "channel_id": "ann", "channel_type": 1, "limit": 99})["messages"]

    def expect_unread(self, uid, count):
        srv.eventually(lambda: self.assertEqual(self.ok("/conversation/sync", {"uid": uid, "msg_count": 1})[0]["unread"], count))
        self.assertEqual(self.ok("/conversation/list", {"uid": uid})["conversations"][0]["unread"], count)

    def test_half_a_surrogate_pair_keeps_the_rest_of_the_text(self):
        stream = {"from_uid": "ann", "channel_id": "emoji", "channel_type": 1, "client_msg_no": "s"}
        self.ok("/message/send", {**message("emoji"), **stream, "is_stream": 1, "topic": "\udc00"})
        for i, text in enumerate(("done \ud83c", "\udf89 \ud83c\U0001f389 \\ud83c")):
            self.ok("/message/event", {**stream, "event_id": str(i), "event_type": "stream.delta",
                                       "payload": {"kind": "text", "delta": text}})
        self.ok("/message/event", {**stream, "event_id": "end", "event_type": "stream.close", "payload": {}})
        self.assertIn(json.dumps("done \U0001f389 \ufffd\U0001f389 \\ud83c"), json.dumps(self.ok("/message/eventsync", stream)))

    def test_other_charsets_pass_in_texts(self):
        for charset, name in (("gbk", "\u5c0f\u5e97"), ("latin-1", "caf\u00e9" * 100), ("utf-8-sig", "x")):
            self.ok("/message/send", raw=json.dumps(message(charset, device_id=name), ensure_ascii=False).encode(charset))
            self.assertEqual(len(self.stored(charset)), 1)
        self.refused("must be UTF-8", "/message/send", raw=json.dumps(message("x")).encode("utf-16"))

    def test_ids_stay_strict(self):
        for field in ("from_uid", "channel_id", "client_msg_no"):
            self.refused(field + " has invalid", "/message/send", {**message("x"), field: "a\ud83c"})
        self.refused("subscribers[0] has invalid", "/channel", raw=b'{"channel_id":"g","channel_type":2,"subscribers":["\xe9"]}')
        self.refused("users[0].token has invalid", "/user/token/batch", {"users": [{"uid": "a", "token": "\udc00"}]})

    def test_a_batch_refuses_another_channel_type(self):
        server = self.serve()
        batch = {"from_uid": "ann", "subscribers": ["team"], "payload": "aGk="}
        for harmless in {}, {"channel_type": 1}, {"channel_type": 0}, {"channel_type": None}:
            self.assertEqual(server.post("/message/sendbatch", {**batch, **harmless})[0], 200)
        for other in {"channel_type": 2}, {"Channel_Type": 2}, {"channel_type": "2"}:
            self.assertEqual(server.post("/message/sendbatch", {**batch, **other})[0], 400)
        page = server.post("/channel/messagesync", {"login_uid": "team", "channel_id": "ann", "channel_type": 1})[1]
        self.assertEqual(len(page["messages"]), 4)

    def test_an_empty_expect_header_is_ignored(self):
        self.ok("/message/send", message("expect"), headers={"Expect": ""})

    def test_head_is_answered_like_get(self):
        for port, path, status in (("http", "/health", 200), ("http", "/route", 200), ("http", "/route/", 301),
                                   ("http", "/message/send", 404), ("manager", "/web/", 200)):
            conn = http.client.HTTPConnection(self.server.host, self.server.ports[port], timeout=20)
            self.addCleanup(conn.close)
            conn.request("HEAD", path)
            head = conn.getresponse()
            head.read()
            conn.request("GET", path)
            self.assertEqual((head.status, head.getheader("Content-Length")), (status, str(len(conn.getresponse().read()))), path)

    def test_expired_messages_are_not_unread(self):
        for uid, count in (("few", 1), ("many", 300)):  # below and above the due rows that one read loads
            self.ok("/message/send", message(uid, expire=1))
            self.ok("/conversations/clearUnread", {"uid": uid, "channel_id": "ann", "channel_type": 1})
            for expire in (1, 0, *[1] * count, 3600, 1):
                self.ok("/message/send", message(uid, expire=expire))
            self.expect_unread(uid, 2)
        self.expect_unread("few", 2)

    def test_set_unread_counts_visible_messages_only(self):
        for expire in (0, 0, 1, 0, 0, 1, 1):
            self.ok("/message/send", message("marks", expire=expire))
        self.ok("/message/delete", {"channel_id": "marks@ann", "channel_type": 1, "message_seqs": [5]})
        self.expect_unread("marks", 3)
        for wanted, unread in (1, 1), (2, 2), (9, 3):
            self.ok("/conversations/setUnread", {"uid": "marks", "channel_id": "ann", "channel_type": 1, "unread": wanted})
            self.expect_unread("marks", unread)

    def test_quitting_all_devices_closes_those_without_a_token(self):
        clients = [wkproto.login(self.server.tcp, "open", flag=flag) for flag in (0, 9)]
        self.ok("/user/device_quit", {"uid": "open", "device_flag": -1})
        for client in clients:
            self.addCleanup(client.close)
            self.assertIsNotNone(client.wait("DISCONNECT"))

    def test_quitting_all_devices_revokes_custom_flags_durably(self):
        server, flags = self.serve({"tokenAuthOn": True}), (0, 3, 4, 255)

        def reasons(uid):
            clients = [wkproto.Client(server.tcp, uid, flag=flag, token="t") for flag in flags]
            for client in clients:
                self.addCleanup(client.close)
            return [client.wait("CONNACK")["reasonCode"] for client in clients]

        server.post("/user/token/batch", {"users": [{"uid": u, "token": "t", "device_flag": f} for u in ("eva", "evan") for f in flags]})
        self.assertEqual(reasons("eva"), [1] * 4)
        self.assertEqual(server.post("/user/device_quit", {"uid": "eva", "device_flag": -1})[0], 200)
        self.assertEqual(reasons("eva"), [2] * 4)
        server.kill()
        server.start()
        self.assertEqual((reasons("eva"), reasons("evan")), ([2] * 4, [1] * 4))


if __name__ == "__main__":
    unittest.main()
