"""Client.stream and examples/ai-bot against a real server and a mock of the chat completions endpoint."""
import asyncio
import base64
import http.server
import json
import os
import re
import runpy
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from test_remote import srv
from wkim.client import SyncClient

# isort: split
import client_api
import wkproto
from receiver import Endpoint

LAST_CHUNKS = b'data: {"choices":[{"delta":{},"finish_reason":"stop"}]}\n\ndata: [DONE]\n\n'


class Model(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        question = body["messages"][-1]["content"]
        self.server.asked.append((self.path, self.headers["Authorization"], body["stream"], question))
        self.server.prompts.append([turn["content"] for turn in body["messages"]])
        roles = "".join(turn["role"][0] for turn in body["messages"])
        fits = re.fullmatch("(ua)*u", roles) and len("".join(self.server.prompts[-1])) <= self.server.context
        self.send_response(200 if fits and question != "fail" else 400)
        self.end_headers()
        while question == "idle" and not self.server.go_on.wait(0.05):
            self.wfile.write(b": keep-alive\n\n")
        if question in ("idle", "say nothing"):
            self.wfile.write(LAST_CHUNKS)
            return
        self.wfile.write(b': keep-alive\n\ndata: {"choices":[{"delta":{"role":"assistant"}}]}\n\n')
        self.piece("Hello, ")
        if question == "hi" and self.server.go_on.wait(30):
            self.piece("世界 🙂")
            self.wfile.write(LAST_CHUNKS)
        elif question.startswith("{"):
            self.wfile.write(f"data: {question}\n\n".encode() + LAST_CHUNKS)
        elif question != "break off":
            self.wfile.write(LAST_CHUNKS)

    def piece(self, text):
        self.wfile.write(f"data: {json.dumps({'choices': [{'delta': {'content': text}}]})}\r\n\r\n".encode())


def urls(server):
    return f"ws://127.0.0.1:{server.ports['ws']}", f"http://127.0.0.1:{server.ports['client']}"


class Streams(srv.Running, unittest.TestCase):
    def start(self, options=None):
        self.server = client_api.serve(self, options)
        ws, api = urls(self.server)
        bot = SyncClient(ws, "bot", token=client_api.Caller(self.server, "bot", flag=0).token, catch_up=api, timeout=120)
        self.addCleanup(bot.close)
        return bot.__enter__()

    def shown(self):
        _, page = self.server.post("/channel/messagesync", {"login_uid": "ann", "channel_id": "bot", "channel_type": 1, "limit": 1})
        return base64.b64decode(page["messages"][0].get("stream_data", "")).decode()

    def await_text(self, text):
        srv.eventually(lambda: self.assertEqual(self.shown(), text), 60)

    def test_a_crash_leaves_no_hole(self):
        async def pieces():
            yield "不要 "
            await asyncio.to_thread(self.await_text, "不要 ")
            self.server.kill()
            yield "pay"
            await asyncio.to_thread(self.server.start)
            await asyncio.to_thread(self.await_text, "不要 pay")
        self.assertTrue(self.start().stream("ann", pieces()))

    def test_a_failure_before_the_first_piece_withdraws_nothing(self):
        bot, answer = self.start(), {"from_uid": "bot", "channel_id": "ann", "channel_type": 1, "client_msg_no": "a"}

        def interrupted():
            event = {"event_id": "1", "event_type": "stream.delta", "payload": {"kind": "text", "delta": "Hello"}}
            self.assertEqual(self.server.post("/message/event", {**answer, **event})[0], 200)
            yield None
            raise EOFError
        with self.assertRaises(EOFError):
            bot.stream("ann", interrupted(), client_msg_no="a")
        self.assertEqual(self.shown(), "Hello")

    def test_a_repeated_call_starts_its_open_answer_again(self):
        bot, answer = self.start(), {"from_uid": "bot", "channel_id": "ann", "channel_type": 1, "client_msg_no": "a"}

        def repeated():
            event = {"event_id": "1", "event_type": "stream.delta", "payload": {"kind": "text", "delta": "First try"}}
            self.assertEqual(self.server.post("/message/event", {**answer, **event})[0], 200)
            yield "Second try"
        self.assertTrue(bot.stream("ann", repeated(), client_msg_no="a"))
        self.assertEqual(self.shown(), "Second try")

    def test_a_later_call_takes_an_open_answer_over(self):
        bot, overtaken = self.start(), threading.Event()

        def later():
            yield "new"
            self.await_text("new")
            overtaken.set()
            self.assertFalse(first.result(60))
            yield " text"

        def earlier():
            yield "old"
            overtaken.wait(60)
            yield " and stale"
        with ThreadPoolExecutor(1) as thread:
            first = thread.submit(bot.stream, "ann", earlier(), client_msg_no="a")
            srv.eventually(lambda: self.assertTrue(self.server.post("/conversation/sync", {"uid": "ann", "msg_count": 1})[1]))
            self.await_text("old")
            self.assertTrue(bot.stream("ann", later(), client_msg_no="a"))
        self.assertEqual(self.shown(), "new text")

    def test_a_client_outlives_failures_of_its_token_function(self):
        self.server, failures = client_api.serve(self, None), []
        (ws, api), secret = urls(self.server), client_api.Caller(self.server, "bot", flag=0).token

        def token():
            if failures:
                raise failures.pop()
            return secret
        with SyncClient(ws, "bot", token=token, catch_up=api, timeout=120) as bot:
            failures += [KeyError(), KeyError()]
            self.server.kill()
            self.server.start()
            bot.send("ann", "back")
            failures += [KeyError(), KeyError()]
            self.assertTrue(bot.stream("ann", ["whole"]))
        self.assertEqual(self.shown(), "whole")

    def test_a_last_half_stays_alone(self):
        self.assertTrue(self.start().stream("ann", ["\ud83c", "\udf89\ud83c"]))
        self.assertEqual(self.shown(), "🎉\ufffd")

    def test_moderation_gets_whole_texts(self):
        def pieces():
            yield "sp"
            self.await_text("sp")
            yield "am"
        hook = Endpoint(lambda _path, _headers, body: (
            200, {}, json.dumps({"allow": b"spam" not in base64.b64decode(json.loads(body)["payload"])}).encode()))
        self.addCleanup(hook.close)
        bot = self.start({"webhook": {"before_send": {"enabled": True, "http_addr": hook.url, "timeout": "30s"}}})
        self.assertRaisesRegex(Exception, "EDENIED.*moderation_refused", bot.stream, "ann", pieces())
        self.assertEqual(self.shown(), "sp")

    def test_a_busy_bot_slows_down_and_loses_nothing(self):
        async def pieces():
            for piece in None, ("reasoning", "hm"), *"abc\ud83d", "\ude42":
                yield piece
                await asyncio.sleep(0.1)

        async def answer_all():
            return await asyncio.gather(*(bot._client.stream("ann", pieces()) for _ in range(30)))
        bot = self.start({"clientApi": {"requestsPerSecond": 20}, "limits": {"sendPerSecond": 10}})
        self.assertEqual(bot._wait(answer_all()), [True] * 30)
        _, page = self.server.post("/channel/messagesync", {"login_uid": "ann", "channel_id": "bot", "channel_type": 1, "limit": 100})
        self.assertEqual([{e["event_key"]: e["snapshot"]["text"] for e in m["event_meta"]["events"]} for m in page["messages"]],
                         [{"reasoning": "hm", "main": "abc🙂"}] * 30)

    def test_an_answer_does_not_wait_for_a_rooms_slow_mode(self):
        bot = self.start()
        self.server.post("/channel", {"channel_id": "stage", "channel_type": 9, "open": 1, "slow_mode": 3600})
        bot.send("stage", "first", channel_type=9)
        self.assertRaisesRegex(Exception, "EDENIED.*RATE_LIMIT", bot.stream, "stage", ["second"], channel_type=9)

    def test_endless_reasoning_does_not_cost_the_answer(self):
        self.assertTrue(self.start().stream("ann", [("reasoning", "x" * 2_000_000), "42"]))
        self.assertEqual(self.shown(), "42")

    def test_a_silent_bot_shows_that_it_lives_and_learns_of_a_stop(self):
        async def pieces():
            await asyncio.to_thread(self.server.post, "/message/event", {
                "enforce": True, "login_uid": "ann", "channel_id": "bot", "channel_type": 1, "client_msg_no": "n",
                "event_id": "stop", "event_type": "stream.cancel"})
            await asyncio.Event().wait()
            yield "never"
        with mock.patch("wkim._streaming.KEEP_ALIVE_S", 0.1):
            self.assertFalse(self.start().stream("ann", pieces(), client_msg_no="n"))


class Bot(srv.Running, unittest.TestCase):
    def setUp(self):
        self.model = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Model))
        self.model.asked, self.model.go_on = [], threading.Event()
        self.model.prompts, self.model.context = [], 16000
        self.addCleanup(self.model.go_on.set)
        threading.Thread(target=self.model.serve_forever, daemon=True).start()
        self.addCleanup(self.model.shutdown)
        self.server = client_api.serve(self)
        self.caller = client_api.Caller(self.server, "anna")
        ws, api = urls(self.server)
        token = client_api.Caller(self.server, "assistant", flag=0).token
        timeout = "1" if "silent" in self.id() else "60"
        bot = self.bot = self.enterContext(subprocess.Popen(
            [sys.executable, srv.ROOT / "examples/ai-bot/bot.py"], stdout=subprocess.PIPE,
            env=dict(os.environ, BOT_WS=ws, BOT_CLIENT_API=api, BOT_TOKEN=token, MODEL_KEY="key", MODEL_TIMEOUT=timeout, no_proxy="*",
                     MODEL_URL=f"http://127.0.0.1:{self.model.server_port}/v1")))
        self.addCleanup(bot.kill)
        self.assertIn(b"write to", bot.stdout.readline())
        self.anna = wkproto.login(self.server.tcp, "anna", flag=1, token=self.caller.token)
        self.addCleanup(self.anna.close)

    def ask(self, text):
        self.anna.send("assistant", 1, json.dumps({"type": 1, "content": text}).encode())
        return self.anna.wait("RECV", 30, fromUid="assistant")["clientMsgNo"]

    def event(self):
        event = self.anna.wait("EVENT", 30)
        return event["event"], (json.loads(event["data"]).get("payload") or {}).get("delta")

    def outcome(self, question):
        """The answer's text, and the reason if it has failed."""
        self.ask(question)
        self.anna.wait("EVENT", 30, event="stream.finish")
        [row] = self.caller.ok("/channel/messagesync", channel_id="assistant", channel_type=1, limit=1)["messages"]
        [main] = [lane for lane in row["event_meta"]["events"] if lane["event_key"] == "main"]
        self.assertEqual(main["status"], "error" if main.get("error") else "closed")
        return base64.b64decode(row.get("stream_data", "")).decode(), main.get("error")

    def test_the_first_piece_arrives_before_the_model_has_finished(self):
        self.anna.send("assistant", 1, b"\xff is no text message")
        self.ask("hi")
        self.assertEqual(self.event(), ("stream.delta", "Hello, "))
        self.model.go_on.set()
        self.assertEqual([self.event() for _ in range(3)],
                         [("stream.delta", "世界 🙂"), ("stream.close", None), ("stream.finish", None)])
        self.assertEqual(self.model.asked, [("/v1/chat/completions", "Bearer key", True, "hi")])
        _, page = self.server.post("/channel/messagesync",
                                   {"login_uid": "anna", "channel_id": "assistant", "channel_type": 1, "limit": 10})
        self.assertEqual(base64.b64decode(page["messages"][-1]["stream_data"]).decode(), "Hello, 世界 🙂")

    def test_each_chat_has_its_own_memory_and_the_reasoning_shows(self):
        def reply(channel, kind, text):
            self.anna.send(channel, kind, json.dumps({"type": 1, "content": text}).encode())
            self.anna.wait("EVENT", 30, event="stream.finish")
            [row] = self.caller.ok("/channel/messagesync", channel_id=channel, channel_type=kind, limit=1)["messages"]
            lanes = {lane["event_key"]: lane["snapshot"]["text"] for lane in row["event_meta"]["events"]}
            self.assertEqual(lanes["main"], "**You said:** " + text)
            return lanes["reasoning"].partition(",")[0]
        self.model.RequestHandlerClass = runpy.run_path(str(srv.ROOT / "examples/ai-bot/model.py"))["Model"]
        self.server.post("/channel", {"channel_id": "trip", "channel_type": 2, "subscribers": ["anna", "assistant"]})
        self.assertEqual([reply("trip", 2, "a"), reply("assistant", 1, "b"), reply("trip", 2, "c")],
                         [f"This chat has {n} turns" for n in (1, 1, 3)])

    def test_the_bot_learns_that_its_reader_has_stopped_it(self):
        self.caller.ok("/message/event", channel_id="assistant", channel_type=1, client_msg_no=self.ask("hi"),
                       event_id="stop", event_type="stream.cancel")
        self.model.go_on.set()
        self.assertTrue(self.anna.wait("EVENT", 30, event="stream.finish"))
        self.assertEqual(self.bot.stdout.readline(), b"the answer to anna ended early\n")

    def test_a_failing_model_ends_the_stream_with_a_reason(self):
        self.assertEqual(self.outcome("fail"), ("", "The model refused this message. It may be too long."))
        self.assertEqual(self.outcome("break off"), ("Hello, ", "The model broke off."))
        self.assertEqual(self.outcome("say nothing"), ("", "The model gave no answer."))

    def test_keep_alive_lines_do_not_excuse_a_silent_model(self):
        self.assertEqual(self.outcome("idle"), ("", "The model did not answer in time."))

    def test_the_last_chunk_tells_failure_from_success(self):
        for chunk, reason in [({"choices": [{"delta": {}, "finish_reason": "error"}]}, "The model failed."),
                              ({"choices": [{"delta": {}, "finish_reason": "length"}]}, "The answer reached the model's length limit."),
                              ({"choices": [{"finish_reason": "content_filter"}]}, "The model's content filter stopped the answer."),
                              ({"choices": [], "error": {"message": "key sk-1 is overloaded"}}, "The model failed."),
                              ({"choices": [{"delta": None, "finish_reason": "stop"}]}, None),
                              ({"usage": {"total_tokens": 3}}, None)]:
            self.assertEqual(self.outcome(json.dumps(chunk)), ("Hello, ", reason), chunk)

    def test_the_prompt_alternates_and_fits(self):
        def say(sender, receiver, text):
            payload = base64.b64encode(json.dumps({"type": 1, "content": text}).encode()).decode()
            self.server.post("/message/send", {"from_uid": sender, "channel_id": receiver, "channel_type": 1, "payload": payload, "wait": 1})

        def prompt_for(question):
            self.assertEqual(self.outcome(question), ("Hello, ", None))
            return self.model.prompts[-1]
        say("assistant", "anna", "Welcome")
        self.anna.wait("RECV", 30, fromUid="assistant")
        self.assertEqual(prompt_for("a"), ["a"])
        say("assistant", "anna", "Anna")
        self.anna.wait("RECV", 30, fromUid="assistant")
        self.assertIn("too long", self.outcome("x" * 20000)[1])
        self.assertEqual(prompt_for("b"), ["a", "Hello, \n\nAnna", "b"])
        self.assertEqual(prompt_for("长" * 5000), ["长" * 5000])
        self.assertEqual(prompt_for("c")[2:], ["b", "Hello, ", "长" * 2000 + " [...]", "Hello, ", "c"])
        self.model.context = 100
        self.assertEqual(prompt_for("d")[-3:], ["c", "Hello, ", "d"])


if __name__ == "__main__":
    unittest.main()
