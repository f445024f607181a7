#!/usr/bin/env python3
"""Ordinary back-ends: any 2xx, redirects, size limits, slow answers and refused events."""
import base64
import contextlib
import json
import threading
import unittest
import uuid

import grpc_receiver as h2
import receiver
import server as srv

EVENTS = ("msg.notify", "msg.offline")


class Backend:
    """Serves HTTP and gRPC. answer(path, body) returns a status, or a status and a Location."""

    def __init__(self, answer):
        self.answer, self.requests, self.accepted = answer, [], []
        self.credentials = set()
        self.http = receiver.Endpoint(self.respond)
        self.url = self.http.url
        self.grpc = h2.Receiver()
        self.grpc.behave = lambda *call: threading.Thread(target=self.call, args=call, daemon=True).start()

    def respond(self, path, headers, body):
        self.credentials.add(headers.get("Authorization"))
        status, location = self.take(path, body)
        fields = {"Connection": "close", **({"Location": location} if location else {})}
        return status, fields, b"" if status == 204 else b'["member"]' if b"getSubscribers" in body else b"[]"

    def call(self, conn, stream, event, body):
        status, _ = self.take("?event=" + event, body)
        with contextlib.suppress(OSError):
            h2.answer(conn, stream, status="0" if status == 200 else "3")

    def take(self, path, body):
        self.requests.append(path)
        answer = self.answer(path, body)
        status, location = answer if isinstance(answer, tuple) else (answer, None)
        if status < 300:
            self.accepted.append((path, json.loads(body)))
        return status, location

    def numbers(self, event):
        bodies = [body for path, body in self.accepted if path.endswith("event=" + event)]
        return [m["client_msg_no"] for body in bodies for m in (body if isinstance(body, list) else [body])]

    def close(self):
        self.http.close()
        self.grpc.close()


class Base(srv.Running, unittest.TestCase):
    def backend(self, answer):
        backend = Backend(answer)
        self.addCleanup(backend.close)
        return backend

    def start(self, answer, grpc=False, **webhook):
        b = self.backend(answer)
        address = {"grpcAddr": f"127.0.0.1:{b.grpc.port}"} if grpc else {"httpAddr": b.url + "/hook"}
        b.server = self.serve({"webhook": {**address, **webhook}})
        return b

    def send(self, backend, number, to="bob", kind=1, payload=b"hi", sender="ann"):
        status, answer = backend.server.post("/message/send", {
            "from_uid": sender, "channel_id": to, "channel_type": kind, "client_msg_no": number,
            "payload": base64.b64encode(payload).decode()})
        self.assertEqual(status, 200, answer)

    def expect(self, backend, *numbers, seconds=20):
        want = [set(numbers)] * len(EVENTS)
        srv.eventually(lambda: self.assertEqual([set(backend.numbers(e)) for e in EVENTS], want), seconds)

    def expect_log(self, backend, text):
        srv.eventually(lambda: self.assertIn(text, backend.server.tail(200)))


class Answers(Base):
    def test_every_2xx_is_success(self):
        b, sent = self.start(None, msgNotifyEventPushInterval="20ms"), []
        for status in (201, 202, 204, 299, 200):
            b.answer = lambda *_, status=status: status
            sent.append(str(status))
            self.send(b, sent[-1])
            self.expect(b, *sent)
        self.assertEqual([b.numbers(e) for e in EVENTS], [sent, sent])

    def test_redirects_keep_body_event_and_credentials(self):
        def answer(path, _):
            return {"/hook": (307, "/moved"), "/moved": (308, b.url + "/final")}.get(path.split("?")[0], 200)

        b = self.backend(answer)
        b.server = self.serve({"webhook": {"httpAddr": b.url.replace("//", "//u:p@") + "/hook"}})
        self.send(b, "one")
        self.send(b, "two")
        self.expect(b, "one", "two")
        self.assertEqual(b.credentials, {"Basic dTpw"})

    def test_the_data_source_follows_redirects_and_takes_any_2xx(self):
        b = self.backend(lambda path, _: 201 if path.startswith("/source/") else (307, "/source/"))
        b.server = self.serve({"datasource": {"addr": b.url + "/source", "membersOn": True},
                               "webhook": {"httpAddr": b.url + "/source/", "focusEvents": ["msg.offline"]}})
        self.send(b, "one", "group", 2, sender="____system")
        srv.eventually(lambda: self.assertIn(["member"], [body.get("to_uids") for _, body in b.accepted]))

    def test_bad_redirects_are_explained(self):
        b = self.start(None)
        for location, reason in (
            (b.url.replace("127.0.0.1", "localhost") + "/elsewhere", "another host"),
            ("/hook", "too many redirects"),
            (None, "no valid Location"),
        ):
            b.answer = lambda *_, location=location: (307, location)
            self.send(b, reason, to=reason)
            self.expect_log(b, reason)
        self.assertEqual([path for path in b.requests if "elsewhere" in path], [])

    def test_an_unreadable_tls_file_is_named(self):
        with self.assertRaisesRegex(RuntimeError, "webhook.grpcTls.caFile.*missing.pem"):
            self.start(None, grpc=True, grpcTls={"caFile": "missing.pem"})


class Slow(Base):
    def long_list(self, grpc, limit, members):
        b = self.start(lambda _, body: 413 if len(body) > limit else 200, grpc, focusEvents=["msg.offline"])
        group, uids = {"channel_id": "g", "channel_type": 2}, [str(uuid.UUID(int=i)) for i in range(members)]
        b.server.post("/channel", {**group, "subscribers": ["ann"]})
        for i in range(0, members, 25000):
            b.server.post("/channel/subscriber_add", {**group, "subscribers": uids[i:i + 25000]})
        self.send(b, "n", "g", 2, bytes(300000))
        srv.eventually(lambda: self.assertEqual(sum(len(m["to_uids"]) for _, m in b.accepted), members))
        self.assertEqual({uid for _, m in b.accepted for uid in m["to_uids"]}, set(uids))

    def test_long_offline_lists_fit_nginx(self):
        self.long_list(False, 1000000, 30000)

    def test_long_offline_lists_fit_grpc(self):
        self.long_list(True, 4 << 20, 125000)

    def test_request_timeout_is_honoured(self):
        backends = [self.start(lambda *_: threading.Event().wait(18) or 200, grpc, requestTimeout="60s")
                    for grpc in (False, True)]
        for b in backends:
            self.send(b, "slow")
        for b in backends:
            self.expect(b, "slow", seconds=40)
            self.assertNotIn("webhook_failed", b.server.tail(200))
            self.assertEqual(len(b.requests), len(EVENTS))

    def test_refused_events_hold_back_no_others_and_survive_restarts(self):
        def refusing(status):
            return lambda _, body: status if b'"bad' in body else 200

        backends = [self.start(refusing(500)), self.start(refusing(422)), self.start(refusing(500), grpc=True)]
        for b in backends:
            for number in ("bad-1", "same-batch", "bad-2", "bad-3", "same-chat"):
                self.send(b, number)
            self.send(b, "other-chat", to="carol")
        good = ["same-batch", "same-chat", "other-chat"]
        for b, end in zip(backends, (srv.Server.kill, srv.Server.stop, srv.Server.stop), strict=True):
            self.expect(b, *good)
            self.expect_log(b, "webhook_isolated")
            end(b.server)
            b.server.start()
            self.send(b, "restarted")
        for b in backends:
            self.expect(b, *good, "restarted")
            b.answer = lambda *_: 200
        for b in backends:
            self.expect(b, *good, "restarted", "bad-1", "bad-2", "bad-3", seconds=70)

    def test_an_unanswered_event_holds_back_no_others(self):
        release = threading.Event()

        def hanging(_, body):
            return 200 if b'"bad' not in body or release.wait(120) else 500

        backends = [self.start(hanging, grpc, requestTimeout=t) for grpc in (False, True) for t in ("2s", "30s")]
        self.addCleanup(release.set)
        for b in backends:
            self.send(b, "bad")
            srv.eventually(lambda b=b: self.assertIn("msg.notify", " ".join(b.requests)))
            self.send(b, "good")
        for b in backends:
            self.expect(b, "good")


if __name__ == "__main__":
    unittest.main()
