#!/usr/bin/env python3
"""A bot that streams its reasoning and answers from an OpenAI-compatible chat endpoint.  See README.md."""
import asyncio
import base64
import json
import logging
import os
import urllib.request
from collections.abc import AsyncIterator

import openai
from openai.types.chat import ChatCompletionMessageParam

import wkim
from wkim.client import Client

WS = os.environ.get("BOT_WS", "ws://127.0.0.1:5200")
CLIENT_API = os.environ.get("BOT_CLIENT_API", "http://127.0.0.1:5400")
TOKEN = os.environ.get("BOT_TOKEN", "change-me")
MODEL_URL = os.environ.get("MODEL_URL", "http://127.0.0.1:8080/v1")
MODEL = os.environ.get("MODEL", "default")
MODEL_KEY = os.environ.get("MODEL_KEY", "none")
UID = "assistant"
REMEMBERED = 20  # messages of a chat
FAILURES = ("error", "abort", "content_filter", "insufficient_system_resource")  # values of finish_reason


def chat_of(message: wkim.Message) -> str:
    return message.from_uid if message.channel_type == wkim.ChannelType.PERSON else message.channel_id


def text_of(payload: str) -> str:
    try:
        content = json.loads(base64.b64decode(payload))
        return str(content["content"]) if content["type"] == 1 else ""
    except (ValueError, KeyError, TypeError, RecursionError):
        return ""


def earlier_turns(question: wkim.Message) -> list[ChatCompletionMessageParam]:
    """The chat before the question.  The server is the bot's memory, so a recalled message is forgotten."""
    body = {"channel_id": chat_of(question), "channel_type": question.channel_type,
            "start_message_seq": question.message_seq, "limit": REMEMBERED}
    request = urllib.request.Request(f"{CLIENT_API}/channel/messagesync", json.dumps(body).encode(),
                                     {"Authorization": f"Bearer {TOKEN}", "X-WK-Uid": UID, "X-WK-Device-Flag": "0"})
    with urllib.request.urlopen(request, timeout=30) as response:
        rows = json.load(response)["messages"] or []
    turns: list[ChatCompletionMessageParam] = []
    for row in rows:
        text = base64.b64decode(row.get("stream_data", "")).decode(errors="replace") or text_of(row["payload"] or "")
        if not text or not row["from_uid"] or row.get("revoke") or int(row["message_seq"]) == question.message_seq:
            continue
        turns.append({"role": "assistant", "content": text} if row["from_uid"] == UID else {"role": "user", "content": text})
    return turns


async def remember(question: wkim.Message) -> list[ChatCompletionMessageParam]:
    for pause in (1, 2, 4, 8, 16, 32):  # A busy bot gets 429.
        try:
            return await asyncio.to_thread(earlier_turns, question)
        except OSError:
            await asyncio.sleep(pause)
    return await asyncio.to_thread(earlier_turns, question)


async def complete(model: openai.AsyncOpenAI, question: wkim.Message) -> AsyncIterator[tuple[str, str | None]]:
    """The pieces of the model's reply, each with its lane."""
    turns = await remember(question)
    turns.append({"role": "user", "content": question.text})
    finished = False
    async with await model.chat.completions.create(model=MODEL, messages=turns, stream=True) as chunks:
        async for chunk in chunks:
            for choice in chunk.choices or []:
                # Servers disagree about the name of this field, which is not part of OpenAI's own API.
                yield "reasoning", getattr(choice.delta, "reasoning_content", None) or getattr(choice.delta, "reasoning", None)
                yield "main", getattr(choice.delta, "content", None)
                if choice.finish_reason in FAILURES:
                    raise RuntimeError(f"the model stopped: {choice.finish_reason}")
                finished = finished or bool(choice.finish_reason)
    if not finished:
        raise EOFError("the answer ended early")


async def answer(bot: Client, model: openai.AsyncOpenAI, question: wkim.Message) -> None:
    try:
        if not await bot.stream(chat_of(question), complete(model, question), channel_type=question.channel_type):
            print(f"{question.from_uid} stopped the answer", flush=True)
    except Exception:
        logging.exception("could not answer %r", question.from_uid)


async def main() -> None:
    model = openai.AsyncOpenAI(base_url=MODEL_URL, api_key=MODEL_KEY, timeout=60)
    async with model, Client(WS, UID, token=TOKEN, catch_up=CLIENT_API) as bot, asyncio.TaskGroup() as answers:
        print(f"write to {UID}", flush=True)
        async for message in bot:
            in_chat = message.channel_type in (wkim.ChannelType.PERSON, wkim.ChannelType.GROUP)
            if in_chat and message.from_uid not in ("", UID) and message.text:
                answers.create_task(answer(bot, model, message))


if __name__ == "__main__":
    asyncio.run(main())
