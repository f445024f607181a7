#!/usr/bin/env python3
"""A bot that streams its answers from an OpenAI-compatible chat endpoint.  See README.md."""
import json
import logging
import os
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import wkim
from wkim.client import SyncClient

WS = os.environ.get("BOT_WS", "ws://127.0.0.1:5200")
CLIENT_API = os.environ.get("BOT_CLIENT_API", "http://127.0.0.1:5400")
TOKEN = os.environ.get("BOT_TOKEN", "change-me")
MODEL_URL = os.environ.get("MODEL_URL", "http://127.0.0.1:8080/v1").rstrip("/")
MODEL = os.environ.get("MODEL", "default")
MODEL_KEY = os.environ.get("MODEL_KEY", "none")
UID = "assistant"
FAILURES = ("error", "abort", "content_filter", "insufficient_system_resource")  # values of finish_reason


def complete(question: str) -> Iterator[str]:
    """The pieces of the model's answer, read from server-sent events."""
    body = {"model": MODEL, "stream": True, "messages": [{"role": "user", "content": question}]}
    request = urllib.request.Request(f"{MODEL_URL}/chat/completions", json.dumps(body).encode(),
                                     {"Content-Type": "application/json", "Authorization": f"Bearer {MODEL_KEY}"})
    with urllib.request.urlopen(request, timeout=60) as response:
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


def answer(bot: SyncClient, question: wkim.Message) -> None:
    try:
        if not bot.stream(question.from_uid, complete(question.text)):
            print(f"{question.from_uid} stopped the answer", flush=True)
    except Exception:
        logging.exception("could not answer %r", question.from_uid)


def main() -> None:
    with SyncClient(WS, UID, token=TOKEN, catch_up=CLIENT_API) as bot, ThreadPoolExecutor(8) as workers:
        print(f"write to {UID}", flush=True)
        for message in bot:
            if message.channel_type == wkim.ChannelType.PERSON and message.from_uid not in ("", UID) and message.text:
                workers.submit(answer, bot, message)


if __name__ == "__main__":
    main()
