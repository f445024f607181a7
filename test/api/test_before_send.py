"""The msg.before_send webhook, against an endpoint that is correct, slow, dead or malformed."""

import base64
import contextlib
import hmac
import http.server
import json
import queue
import socket
import threading
import unittest

import server as srv
import wkproto
from fields import taken

PERSON = 1
SUCCESS, NOT_ALLOWED, SYSTEM_ERROR = 1, 11, 15


def b64(data):
    return base64.b64encode(data).decode()


def response(body, status=200, headers=b""):
    return b"HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s" % (status, headers, len(body), body)


class Request(http.server.BaseHTTPRequestHandler):
    """Waits until the test answers it."""

    protocol_version = "HTTP/1.1"

    def handle(self):
        with contextlib.suppress(OSError, queue.Empty):
            super().handle()

    def do_POST(self):
        self.raw = self.rfile.read(int(self.headers["Content-Length"]))
        self.body = json.loads(self.raw)
        self.outcome = queue.Queue()
        self.server.requests.put(self)
        data, self.close_connection = self.outcome.get(timeout=120)
        self.wfile.write(data)

    def write(self, data, close=False):
        self.outcome.put((data, close))

    def answer(self, **verdict):
        self.write(response(json.dumps(verdict).encode()))


class BeforeSend(srv.Running, unittest.TestCase):
    def start(self, **settings):
        self.endpoint = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Request)
        self.endpoint.requests = queue.Queue()
        threading.Thread(target=self.endpoint.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(self.endpoint.server_close)
        self.addCleanup(self.endpoint.shutdown)
        url = f"http://127.0.0.1:{self.endpoint.server_port}/check?app=1"
        settings = {"enabled": True, "http_addr": url, "timeout": "60s", **settings}
        self.node = self.serve({"api": {"metrics": True}, "webhook": {"secret": "key", "before_send": settings}})
        self.ann, self.bob = self.login("ann"), self.login("bob")

    def login(self, uid):
        client = wkproto.login(self.node.tcp, uid)
        self.addCleanup(client.close)
        return client

    def request(self):
        return self.endpoint.requests.get(timeout=20)

    def send(self, payload, **more):
        self.ann.send("bob", PERSON, payload, **more)
        return self.request()

    def post(self, payload, path="/message/send", **more):
        """Starts an HTTP send; returns a function that waits for its status and body."""
        body = taken(path, {"from_uid": "ann", "channel_id": "bob", "channel_type": PERSON}) | {"payload": b64(payload), **more}
        result = queue.Queue()
        threading.Thread(target=lambda: result.put(self.node.post(path, body)), daemon=True).start()
        return lambda: result.get(timeout=30)

    def reason(self):
        return self.ann.wait("SENDACK", clientSeq=self.ann.seq)["reasonCode"]

    def received(self):
        return self.bob.wait("RECV")["payload"]

    def stored(self):
        query = {"login_uid": "ann", "channel_id": "bob", "channel_type": PERSON, "limit": 100}
        return [base64.b64decode(m["payload"]) for m in self.node.post("/channel/messagesync", query)[1]["messages"]]

    def assert_counted(self, result, count):
        line = f'wkim_send_checks_total{{stage="webhook",result="{result}"}} {count}'
        self.assertIn(line, self.node.call("GET", "/metrics")[1].splitlines())

    def assert_logged(self, text):
        srv.eventually(lambda: self.assertIn(text, self.node.tail()))

    def test_an_enforced_edit_is_checked_and_marked(self):
        self.start()
        sent = self.post(b"first")
        self.request().answer(allow=True)
        edit = {"login_uid": "ann", "message_id": str(sent()[1]["data"]["message_id"]), "expected_version": "0",
                "expected_content_epoch": "0", "request_id": "r", "enforce": True}
        for verdict, expected, stored in [({"allow": False}, (403, "moderation_refused"), b"first"),
                                          ({}, (503, "unavailable"), b"first"),
                                          ({"allow": True, "payload": b64(b"***")}, (200, None), b"***")]:
            edited = self.post(b"insult", "/message/update", **edit)
            request = self.request()
            self.assertEqual([request.body[name] for name in ("edit", "message_id", "from_uid", "payload")],
                             [True, edit["message_id"], "ann", b64(b"insult")])
            request.answer(**verdict)
            status, answer = edited()
            self.assertEqual(((status, answer.get("code")), self.stored()), (expected, [stored]))
        edit.update(enforce=False, expected_version="1", request_id="by the back-end")
        self.assertEqual(self.post(b"unchecked", "/message/update", **edit)()[0], 200)

    def test_request_is_signed_and_the_same_for_clients_and_http(self):
        self.start()
        number = 'a"\\\n好'
        expected = {"from_uid": "ann", "channel_id": "bob@ann", "channel_type": PERSON, "client_msg_no": number,
                    "payload": b64(b"\0\xff"), "no_persist": False, "sync_once": False}
        request = self.send(b"\0\xff", number=number)
        self.assertEqual(request.path, "/check?app=1&event=msg.before_send")
        self.assertEqual(request.headers["X-WK-Signature"], "sha256=" + hmac.digest(b"key", request.raw, "sha256").hex())
        self.assertEqual(request.body, expected)
        request.answer(allow=True, payload=None, unknown=1)
        self.assertEqual(self.received(), b"\0\xff")
        result = self.post(b"\0\xff", client_msg_no=number, header={"sync_once": 1, "no_persist": 1})
        request = self.request()
        self.assertEqual(request.body, {**expected, "sync_once": True, "no_persist": True})
        request.answer(allow=True)
        self.assertEqual(result()[0], 200)
        self.assert_counted("allowed", 2)

    def test_refusal_reaches_the_sender_with_its_reason(self):
        self.start(on_error="allow")
        for given, told in [(128, 128), (255, 255), *((r, NOT_ALLOWED) for r in (None, 1, 127, 256, -1, "x"))]:
            with self.subTest(reason_code=given):
                self.send(b"spam").answer(allow=False, reason_code=given)
                self.assertEqual(self.reason(), told)
                result = self.post(b"spam")
                self.request().answer(allow=False, reason_code=given)
                message = "the msg.before_send webhook refused the message"
                self.assertEqual(result(), (400, {"msg": message, "reason": told, "code": "send_refused", "status": 400}))
        self.assertEqual(self.stored(), [])

    def test_rewritten_payload_is_delivered_and_stored(self):
        self.start()
        long = b"*" * 100_000
        for _ in range(2):  # the repeated SEND is stored once
            self.send(b"darn", number="n1").answer(allow=True, payload=b64(b"****"))
            self.assertEqual(self.reason(), SUCCESS)
        self.assertEqual(self.received(), b"****")
        result = self.post(b"x" * len(long))
        self.request().answer(allow=True, payload=b64(long))
        self.assertEqual(result()[0], 200)
        self.assertEqual(self.stored(), [b"****", long])

    def test_a_rewrite_may_have_line_breaks(self):
        self.start()
        for end in "\n", "\r\n":
            result = self.post(b"darn")
            self.request().answer(allow=True, payload=base64.encodebytes(b"*" * 200).decode().replace("\n", end))
            self.assertEqual(result()[0], 200)
        self.assertEqual(self.stored(), [b"*" * 200] * 2)

    def test_rewrite_beyond_the_payload_limit_is_refused(self):
        self.start(on_error="allow")
        result = self.post(b"x" * 700_000)
        self.request().answer(allow=True, payload=b64(b"*" * 1_200_000))
        self.assertIn("limits.maxPayload", result()[1]["msg"])

    def test_batches_and_commands_to_a_list_are_checked(self):
        self.start()
        result = self.post(b"hi", "/message/sendbatch", subscribers=["bob", "eve"])
        for request in [self.request(), self.request()]:
            request.answer(allow="bob" in request.body["channel_id"])
        self.assertEqual(result()[1]["fail_uids"], ["eve"])
        self.assertEqual(self.received(), b"hi")
        result = self.post(b"command", channel_id="", subscribers=["bob"], header={"sync_once": 1})
        self.request().answer(allow=True, payload=b64(b"changed"))
        self.assertEqual(result()[0], 200)
        self.assertEqual(self.received(), b"changed")

    def check_order(self, send):
        self.start()
        payloads = [b"%d" % i for i in range(10)]
        first, *later = [send(payload) for payload in payloads]
        for request in reversed(later):
            request.answer(allow=request is not later[0])
        srv.eventually(lambda: self.assert_counted("allowed", 8))
        other_channel = self.post(b"not delayed", from_uid="eve")
        self.request().answer(allow=True)
        self.assertEqual(other_channel()[0], 200)
        self.assertEqual(self.received(), b"not delayed")
        first.answer(allow=True)
        del payloads[1]
        self.assertEqual([self.received() for _ in payloads], payloads)
        self.assertEqual(self.stored(), payloads)

    def test_client_sends_keep_their_order(self):
        self.check_order(self.send)

    def test_http_sends_keep_their_order(self):
        def send(payload):
            self.assertEqual(self.post(payload, "/message/send?async=1")()[0], 200)
            return self.request()

        self.check_order(send)

    def check_default(self, allowed, cause):
        self.ann.send("bob", PERSON, b"client")
        self.assertEqual(self.reason(), SUCCESS if allowed else SYSTEM_ERROR)
        status, body = self.post(b"http")()
        self.assertEqual(status, 200 if allowed else 503)
        if not allowed:
            self.assertEqual(body["reason"], SYSTEM_ERROR)
            self.assertIn(cause, body["msg"])
        self.assertEqual(self.stored(), [b"client", b"http"] if allowed else [])

    def test_slow_endpoint_follows_on_timeout(self):
        for key in ("on_error", "on_timeout"):
            with self.subTest(allow=key):
                self.start(timeout="100ms", **{key: "allow"})
                self.check_default(key == "on_timeout", "did not answer in time")
                self.assert_counted("timeout", 2)

    def test_dead_endpoint_follows_on_error(self):
        for key in ("on_error", "on_timeout"):
            with self.subTest(allow=key), socket.socket() as not_listening:
                not_listening.bind(("127.0.0.1", 0))
                self.start(http_addr=f"http://127.0.0.1:{not_listening.getsockname()[1]}", **{key: "allow"})
                self.check_default(key == "on_error", "unreachable")
                self.assert_counted("error", 2)
                self.assert_logged("before_send_failed")

    def test_a_failed_check_has_the_status_of_an_outage(self):
        self.start()
        for answer, expected in (response(b"", 500), (503, SYSTEM_ERROR)), (response(b'{"allow":false}'), (400, NOT_ALLOWED)):
            result = self.post(b"http")
            self.request().write(answer)
            status, body = result()
            self.assertEqual((status, body["reason"]), expected)

    def test_malformed_response_follows_on_error(self):
        allow = b'{"allow":true}'
        bodies = [b"{}", b"", b"ok", b"[]", b"true", b'{"allow":1}', b'{"allow":"true"}', allow[:-1], allow + b"x",
                  b'{"allow":false,"allow":true}', allow.ljust(65537), b"[" * 60000]
        bodies += [b'{"allow":true,"payload":%s}' % p for p in (b'"not base64"', b"1", b"{}")]
        close = b"Connection: close\r\n"
        responses = [response(body, 200, close) for body in bodies]
        responses += [response(allow, status, close + b"Location: /other\r\n") for status in (307, 404, 500)]
        responses += [b"", b"not HTTP\r\n\r\n", response(allow + b" ")[:-1]]
        for action, reason in (("deny", SYSTEM_ERROR), ("allow", SUCCESS)):
            self.start(on_error=action)
            for data in responses:
                with self.subTest(action=action, response=data[:120]):
                    self.send(b"text").write(data, close=True)
                    self.assertEqual(self.reason(), reason)
            self.send(b"last").write(response(allow.ljust(65536)))
            self.assertEqual(self.reason(), SUCCESS)
            self.assertEqual(self.stored(), [b"text"] * (len(responses) if action == "allow" else 0) + [b"last"])
            self.assert_counted("error", len(responses))
            self.assert_logged("allow must be true or false")

    def test_any_2xx_carries_a_verdict_and_an_empty_payload_changes_nothing(self):
        self.start()
        self.send(b"refused").write(response(b'{"allow":false}', 202))
        self.assertEqual(self.reason(), NOT_ALLOWED)
        self.send(b"text").write(response(b'{"allow":true,"payload":"","reason_code":0}', 201))
        self.assertEqual(self.received(), b"text")

    def test_overload_is_always_refused(self):
        self.start(max_in_flight=2, on_error="allow", on_timeout="allow")
        held = [self.send(b"1"), self.send(b"2")]
        self.check_default(False, "too many messages")
        self.assert_counted("overload", 2)
        for request in held:
            request.answer(allow=True)
        self.assertEqual([self.received(), self.received()], [b"1", b"2"])
        self.send(b"3").answer(allow=True)
        self.assertEqual(self.received(), b"3")

    def test_stop_does_not_store_unchecked_messages(self):
        self.start(on_error="allow", on_timeout="allow")
        self.send(b"unchecked")
        self.assertEqual(self.node.stop(), 0)
        self.node.start()
        self.assertEqual(self.stored(), [])

    def test_incomplete_configuration_is_reported(self):
        with self.assertRaisesRegex(RuntimeError, "webhook.before_send.http_addr.*required"):
            self.serve({"webhook": {"before_send": {"enabled": True}}})
        self.start(enabled=False)
        self.check_default(True, None)
        self.assertTrue(self.endpoint.requests.empty())
        self.assert_logged("webhook.before_send.enabled is false")


if __name__ == "__main__":
    unittest.main()
