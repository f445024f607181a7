#!/usr/bin/env python3
"""A bot that streams its answers from an OpenAI-compatible chat endpoint.  See README.md."""
import base64
import hashlib
import hmac
import http.client
import json
import logging
import os
import urllib.request
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

API = os.environ.get("BOT_API", "http://127.0.0.1:5001")
MANAGER_TOKEN = os.environ.get("BOT_MANAGER_TOKEN", "change-me")
WEBHOOK_SECRET = os.environ.get("BOT_WEBHOOK_SECRET", "change-me-too")
PORT = int(os.environ.get("BOT_PORT", "8091"))
MODEL_URL = os.environ.get("MODEL_URL", "http://127.0.0.1:8080/v1").rstrip("/")
MODEL = os.environ.get("MODEL", "default")
MODEL_KEY = os.environ.get("MODEL_KEY", "none")
UID = "assistant"
PERSON = 1
REMEMBERED = 10000
FAILURES = ("error", "abort", "content_filter", "insufficient_system_resource")  # values of finish_reason

workers = ThreadPoolExecutor(8)
answered: dict[str, None] = {}  # ids of the latest questions, since a webhook may be repeated


def post(url: str, body: dict[str, Any], headers: dict[str, str]) -> http.client.HTTPResponse:
    request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json", **headers})
    response: http.client.HTTPResponse = urllib.request.urlopen(request, timeout=60)
    return response


def complete(question: str) -> Iterator[str]:
    """The pieces of the model's answer, read from server-sent events."""
    body = {"model": MODEL, "stream": True, "messages": [{"role": "user", "content": question}]}
    with post(f"{MODEL_URL}/chat/completions", body, {"Authorization": f"Bearer {MODEL_KEY}"}) as response:
        for line in response:
            field, _, data = line.partition(b":")
            if field != b"data":
                continue
            if data.strip() == b"[DONE]":
                return
            chunk = json.loads(data)
            if chunk.get("error"):
                raise RuntimeError(f"the model failed: {chunk['error']}")
            for choice in chunk.get("choices") or []:
                if piece := (choice.get("delta") or {}).get("content"):
                    yield piece
                if (reason := choice.get("finish_reason")) in FAILURES:
                    raise RuntimeError(f"the model stopped: {reason}")
                if reason:
                    return
    raise EOFError("the answer ended early")


def answer(uid: str, question_id: str, question: str) -> None:
    reply = {"from_uid": UID, "channel_id": uid, "channel_type": PERSON, "client_msg_no": f"answer-{question_id}"}

    def call(path: str, **fields: object) -> None:
        post(API + path, reply | fields, {"token": MANAGER_TOKEN}).close()

    def event(name: str, **payload: str) -> None:
        call("/message/event", event_id=uuid.uuid4().hex, event_type=name, payload=payload)

    try:
        call("/message/send", is_stream=1, payload=base64.b64encode(b'{"type":1,"content":""}').decode())
        try:
            for piece in complete(question):
                event("stream.delta", kind="text", delta=piece)
            event("stream.close")
        except Exception:
            event("stream.error", error="The model did not finish its answer.")
            raise
        finally:
            event("stream.finish")
    except Exception:
        logging.exception("could not answer %r", uid)


def on_message(message: dict[str, Any]) -> None:
    number = message["message_idstr"]
    if (message["channel_type"], message["channel_id"]) != (PERSON, UID) or number in answered:
        return
    try:
        question = json.loads(base64.b64decode(message["payload"]))["content"]
    except (ValueError, KeyError, TypeError):
        return  # not a text message
    if isinstance(question, str) and question:
        answered[number] = None
        if len(answered) > REMEMBERED:
            del answered[next(iter(answered))]
        workers.submit(answer, message["from_uid"], number, question)


class Webhook(BaseHTTPRequestHandler):
    timeout = 10

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        signature = "sha256=" + hmac.new(WEBHOOK_SECRET.encode(), body, hashlib.sha256).hexdigest()
        signed = any(hmac.compare_digest(signature.encode(), self.headers.get(name, "").encode())
                     for name in ("X-WK-Signature", "X-WK-Signature-Next"))
        if signed and self.path.endswith("event=msg.notify"):
            for message in json.loads(body):
                on_message(message)
        self.send_response(204 if signed else 403)
        self.end_headers()


if __name__ == "__main__":
    with HTTPServer(("127.0.0.1", PORT), Webhook) as server:
        print(f"write to {UID}", flush=True)
        server.serve_forever()
