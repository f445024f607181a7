#!/usr/bin/env python3
"""A bot that streams its reasoning and answers from an OpenAI-compatible chat endpoint.  See README.md."""
import asyncio
import json
import logging
import os
import urllib.error
import urllib.request
from collections.abc import AsyncIterator
from typing import Any

import openai
from openai.types.chat import ChatCompletionChunk
from prompt import Row, answer_number, prompt

import wkim
from wkim.client import Client

WS = os.environ.get("BOT_WS", "ws://127.0.0.1:5200")
CLIENT_API = os.environ.get("BOT_CLIENT_API", "http://127.0.0.1:5400")
TOKEN = os.environ.get("BOT_TOKEN", "change-me")
MODEL_URL = os.environ.get("MODEL_URL", "http://127.0.0.1:8080/v1")
MODEL = os.environ.get("MODEL", "default")
MODEL_KEY = os.environ.get("MODEL_KEY", "none")
PROMPT_BYTES = int(os.environ.get("MODEL_PROMPT_BYTES", "12000"))
TIMEOUT_S = float(os.environ.get("MODEL_TIMEOUT", "60"))
UID = "assistant"
REMEMBERED = 20  # messages of a chat
FAILED = "The model failed."
CUT_OFF = "The answer reached the model's length limit."
FAILURES = {  # by finish_reason
    "length": CUT_OFF, "model_length": CUT_OFF, "content_filter": "The model's content filter stopped the answer.",
    "error": FAILED, "abort": FAILED, "insufficient_system_resource": FAILED,
}
Piece = tuple[str, str]  # a lane and some of its text


class Failure(Exception):
    """Its text is meant for the reader.  That of another exception may name keys or hosts, and is only logged."""


def chat_of(message: wkim.Message) -> str:
    return message.from_uid if message.channel_type == wkim.ChannelType.PERSON else message.channel_id


async def post(path: str, question: wkim.Message, **fields: object) -> dict[str, Any]:
    """Calls the client API for the question's chat, and tries again for a minute while the server is busy or away."""
    body = {"channel_id": chat_of(question), "channel_type": question.channel_type, **fields}
    request = urllib.request.Request(CLIENT_API + path, json.dumps(body).encode(),
                                     {"Authorization": f"Bearer {TOKEN}", "X-WK-Uid": UID, "X-WK-Device-Flag": "0"})

    def call() -> dict[str, Any]:
        with urllib.request.urlopen(request, timeout=30) as response:
            return dict(json.load(response))

    for pause in (1, 2, 4, 8, 16, 32):
        try:
            return await asyncio.to_thread(call)
        except OSError as error:
            if isinstance(error, urllib.error.HTTPError) and error.code < 500 and error.code != 429:
                raise
        await asyncio.sleep(pause)
    return await asyncio.to_thread(call)


async def remember(question: wkim.Message) -> list[Row]:
    """The chat before the question.  The server is the bot's memory, so a recalled message is forgotten."""
    page = await post("/channel/messagesync", question, start_message_seq=question.message_seq, limit=REMEMBERED)
    return [row for row in page["messages"] or [] if int(row["message_seq"]) != question.message_seq]


async def ask(model: openai.AsyncOpenAI, earlier: list[Row], question: str) -> openai.AsyncStream[ChatCompletionChunk]:
    """A model may have a smaller context than PROMPT_BYTES allows for.  While it refuses, it gets less of the chat."""
    limit = PROMPT_BYTES
    while True:
        turns = prompt(earlier, question, UID, limit)
        try:
            return await model.chat.completions.create(model=MODEL, messages=turns, stream=True)
        except openai.APIStatusError as error:
            if error.status_code not in (400, 413, 422):
                raise
            if turns == prompt([], question, UID, limit):
                raise Failure("The model refused this message. It may be too long.") from error
        limit = min(limit, sum(len(str(turn["content"]).encode(errors="replace")) for turn in turns)) // 2


async def complete(model: openai.AsyncOpenAI, question: wkim.Message) -> AsyncIterator[Piece]:
    """The pieces of the model's reply.  It raises unless the reply is whole."""
    earlier = await remember(question)
    now = asyncio.get_running_loop().time
    deadline = now() + TIMEOUT_S  # Only text moves it.  Repeated requests and a server's keep-alive lines do not.
    ended = answered = False
    async with asyncio.timeout_at(deadline):
        chunks = await ask(model, earlier, question.text)
    async with chunks:
        while chunk := await asyncio.wait_for(anext(chunks, None), deadline - now()):
            for choice in chunk.choices or []:
                # Servers disagree about the name of this field, which is not part of OpenAI's own API.
                reasoning = getattr(choice.delta, "reasoning_content", None) or getattr(choice.delta, "reasoning", None)
                content = getattr(choice.delta, "content", None)
                for lane, text in ("reasoning", reasoning), ("main", content):
                    if text:
                        yield lane, text
                        deadline = now() + TIMEOUT_S
                if choice.finish_reason in FAILURES:
                    raise Failure(FAILURES[choice.finish_reason])
                ended, answered = ended or bool(choice.finish_reason), answered or bool(content)
    if not ended:
        raise Failure("The model broke off.")
    if not answered:
        raise Failure("The model gave no answer.")


def reason_of(error: Exception) -> str:
    if isinstance(error, TimeoutError):
        return "The model did not answer in time."
    if isinstance(error, openai.RateLimitError):
        return "The model is busy, or its quota is used up."
    return str(error) if isinstance(error, Failure) else FAILED


async def explained(pieces: AsyncIterator[Piece], question: wkim.Message) -> AsyncIterator[Piece]:
    """Passes the pieces on.  If they fail, it ends the answer with the reason, which Client.stream would not tell."""
    written = ""
    try:
        async for lane, text in pieces:
            written += text if lane == "main" else ""
            yield lane, text
    except Exception as error:
        logging.exception("the model failed for %r", question.from_uid)
        payload: dict[str, object] = {"error": reason_of(error)}
        final = {"snapshot": {"kind": "text", "text": written}} if written else {}  # The last pieces may not have been posted yet.
        event = {"from_uid": UID, "client_msg_no": answer_number(question.message_id), "event_id": "failure", "event_type": "stream.error"}
        try:
            await post("/message/event", question, **event, payload=payload | final, append_only=True)
        except urllib.error.HTTPError as refusal:
            if refusal.code != 409:
                raise
            await post("/message/event", question, **event, payload=payload)  # Somebody has erased text, which must not come back.


async def answer(bot: Client, model: openai.AsyncOpenAI, question: wkim.Message) -> None:
    try:
        if not await bot.stream(chat_of(question), explained(complete(model, question), question),
                                channel_type=question.channel_type, client_msg_no=answer_number(question.message_id)):
            print(f"the answer to {question.from_uid} ended early", flush=True)
    except Exception:
        logging.exception("could not answer %r", question.from_uid)


async def main() -> None:
    model = openai.AsyncOpenAI(base_url=MODEL_URL, api_key=MODEL_KEY, timeout=None)  # complete() keeps the time
    async with model, Client(WS, UID, token=TOKEN, catch_up=CLIENT_API) as bot, asyncio.TaskGroup() as answers:
        print(f"write to {UID}", flush=True)
        async for message in bot:
            in_chat = message.channel_type in (wkim.ChannelType.PERSON, wkim.ChannelType.GROUP)
            if in_chat and message.from_uid not in ("", UID) and message.text:
                answers.create_task(answer(bot, model, message))


if __name__ == "__main__":
    asyncio.run(main())
