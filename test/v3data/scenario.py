#!/usr/bin/env python3
"""Fills a running WuKongIM 3 with every kind of data, and records its answers. The README says how to use it."""

from __future__ import annotations

import argparse
import base64
import contextlib
import json
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "api"))
import wkproto

Row = dict[str, Any]

USERS = "ann", "bob", "cat", "dan", "eve", "小明", "help", "coder", "planner"
# The uid, the flag, the device and the token.
SIGN_INS = [
    ("ann", 0, "any", "ann-app"), ("ann", 1, "any", "ann-app"), ("ann", 0, "any", "first"), ("小明", 0, "any", "小明-app"),
    ("ann", 1, "tab-a", "own-a"), ("ann", 1, "tab-b", "own-a"), ("ann", 1, "tab-a", "ann-web"), ("ann", 1, "tab-c", "ann-web"),
    ("ann", 1, "tab-b", "own-b"), ("ann", 1, "tab-b", "ann-web"), ("eve", 0, "any", "eve-app"), ("eve", 0, "any", ""),
]


def chat(name: str, kind: int = 2) -> Row:
    return {"channel_id": name, "channel_type": kind}


TEAM, AGENTS = chat("team"), chat("agents", 12)


def payload(text: str, size: int = 100) -> str:
    return base64.b64encode(json.dumps({"type": 1, "content": text}).encode().ljust(size)).decode()


def call(url: str, body: Row | None, **headers: str) -> tuple[int, Any]:
    request = urllib.request.Request(url, json.dumps(body).encode() if body else None, {"Content-Type": "application/json", **headers})
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()


def sign_in(address: tuple[str, int], uid: str, flag: int, device: str, token: str) -> int:
    with contextlib.closing(wkproto.Client(address, uid, flag=flag, device=device, token=token, encrypt=True)) as client:
        return int(client.wait("CONNACK")["reasonCode"])


class Filler:
    def __init__(self, api: str, manager: str, prefix: str) -> None:
        self.api, self.manager, self.prefix, self.count = api, manager, prefix, 0
        self.token = call(manager + "/manager/login", {"username": "recorder", "password": "a recording"})[1]["access_token"]

    def post(self, path: str, **body: Any) -> Any:
        if path.startswith("/manager"):
            status, answer = call(self.manager + path, body, Authorization=f"Bearer {self.token}")
        else:
            status, answer = call(self.api + path, body)
        assert status == 200, (path, body, answer)
        return answer

    def send(self, uid: str, to: Row, size: int = 100, **more: Any) -> Row:
        self.count += 1
        number = f"{self.prefix}{self.count}"
        body = {"from_uid": uid, **to, "client_msg_no": number, "payload": payload(number, size), "header": {"red_dot": 1}, **more}
        sent = self.post("/message/send", **body)
        assert sent["reason"] == 1, (body, sent)
        return {**sent, "id": str(sent["message_id"]), "thread": chat(sent.get("thread_channel_id", ""), 13)}

    def edit(self, uid: str, to: Row, sent: Row, version: int = 0, size: int = 100) -> None:
        self.post("/message/update", login_uid=uid, **to, message_id=sent["id"], payload=payload(f"edit {version}", size),
                  expected_content_epoch="0", expected_version=str(version), request_id=f"edit-{version}")

    def stream(self, uid: str, to: Row, *events: tuple[str, Row], **more: Any) -> Row:
        sent = self.send(uid, to, setting=2, **more)
        for index, (kind, fields) in enumerate(events):
            self.post("/message/event", from_uid=uid, **to, client_msg_no=sent["client_msg_no"], event_id=f"e{index}",
                      event_type=f"stream.{kind}", **fields)
        return sent

    def users(self) -> None:
        self.post("/user/token", uid="ann", token="first", device_flag=0)
        for uid in USERS:
            self.post("/user/token", uid=uid, token=f"{uid}-app", device_flag=0, device_level=1)
        self.post("/user/token", uid="ann", token="ann-web", device_flag=1)
        for name in "ab":
            self.post("/user/token", uid="ann", token=f"own-{name}", device_flag=1, device_id=f"tab-{name}")
        self.post("/user/device_quit", uid="ann", device_flag=1, device_id="tab-b")
        self.post("/user/device_quit", uid="eve", device_flag=0)
        self.post("/user/systemuids_add", uids=["help"])
        self.post("/manager/plugin-bindings", uid="coder", plugin_no="wk.plugin.example")

    def group(self) -> None:
        self.post("/channel", **TEAM, subscribers=["ann", "bob", "eve", "小明"])
        sent = [self.send(uid, TEAM, size) for size in (100, 2048) for uid in ("ann", "bob", "小明")]
        self.post("/channel/subscriber_add", **TEAM, subscribers=["cat", "dan"])
        self.post("/channel/subscriber_remove", **TEAM, subscribers=["eve"])
        self.post("/conversations/delete", uid="小明", **TEAM)
        self.send("ann", TEAM, header={"red_dot": 0}, setting=128, topic="news", expire=2_000_000_000)
        self.send("", TEAM)
        self.edit("ann", TEAM, sent[0])
        self.edit("ann", TEAM, sent[0], 1, 2048)
        self.edit("ann", TEAM, sent[3])
        for uid in "bob", "ann":
            reply = self.send(uid, TEAM, thread_root_message_id=sent[1]["id"])
        self.edit("ann", reply["thread"], reply)
        self.stream("bob", reply["thread"], text("in a thread"), FINISH)
        self.post("/channel/blacklist_add", **TEAM, uids=["dan"])

    def direct_chats(self) -> None:
        root = self.send("ann", chat("bob", 1), 2048)
        self.edit("bob", chat("ann", 1), self.send("bob", chat("ann", 1)))
        self.send("bob", chat("ann", 1), thread_root_message_id=root["id"])
        self.stream("ann", chat("bob", 1), text("direct"), FINISH)
        for sender, to in ("小明", "ann"), ("cat", "dan"), ("", "cat"), ("eve", "bob"), ("ann", "ann"):
            self.send(sender, chat(to, 1))
        self.post("/conversations/delete", uid="dan", **chat("cat", 1))
        self.post("/channel/blacklist_add", **chat("bob", 1), uids=["eve"])
        self.post("/channel/send_ban", **chat("cat@dan", 1), send_ban=1)

    def flags(self) -> None:
        for name in "banned", "silent", "ended", "large", "chosen", "trimmed", "emptied":
            self.post("/channel", **chat(name), subscribers=["ann", "bob"], large=int(name == "large"))
            self.stream("ann", chat(name), text(f"text of {name}"), FINISH)
            self.edit("ann", chat(name), self.send("ann", chat(name)))
        self.post("/channel", **chat("unused"), subscribers=["ann", "bob"])
        self.post("/conversations/activate", uid="ann", **chat("unused"))
        self.post("/channel/info", **chat("banned"), ban=1)
        for is_on in 1, 0, 1:
            self.post("/channel/send_ban", **chat("silent"), send_ban=is_on)
            self.post("/user/send_ban", uid="dan", send_ban=1 - is_on)
        self.post("/user/send_ban", uid="小明", send_ban=1)
        self.post("/channel/delete", **chat("ended"))
        self.post("/channel/whitelist_add", **chat("chosen"), uids=["ann"])
        for name, last in ("trimmed", 1), ("emptied", 2):
            self.post("/manager/messages/retention", **chat(name), through_seq=last)
        self.send("ann", chat("lobby", 9))

    def streams(self) -> None:
        private = {"event_key": "thought", "visibility": "private", "payload": {"kind": "text", "delta": "hidden"}}
        card = {"event_key": "card", "payload": {"kind": "json", "rows": [1, 2]}}
        self.stream("ann", TEAM, text("Héllo, "), text("世界 " * 300), ("delta", private), ("snapshot", card), FINISH)
        self.stream("bob", TEAM, text("half"), ("error", {"payload": {"error": "it broke"}}), FINISH)
        self.stream("bob", TEAM, text("stop"), ("cancel", {}))
        self.stream("ann", TEAM, ("close", {"payload": {"end_reason": 3, "snapshot": {"kind": "text", "text": "whole"}}}))
        self.stream("ann", TEAM, text("draft"), ("finish", {"payload": {"snapshot": {"kind": "text", "text": "final", "sources": [1]}}}))
        self.stream("ann", TEAM)

    def agents(self) -> None:
        roles = {"ann": "human", "cat": "observer", "planner": "coordinator", "coder": "agent"}
        self.post("/channel", **AGENTS, member_specs=[{"uid": uid, "role": role} for uid, role in roles.items()],
                  agent_group_policy={"max_consecutive_agent_turns": 5, "max_hop_depth": 7})
        asked = self.send("ann", AGENTS, agent_routing={"wake_uids": ["coder", "planner"], "trace_id": "trace-1"})
        self.send("coder", AGENTS, 2048, agent_routing={"causation_msg_id": asked["id"]})
        self.stream("planner", AGENTS, text("a plan"), ("finish", {"wake_uids": ["coder"]}))
        self.send("ann", AGENTS, thread_root_message_id=asked["id"], agent_routing={"wake_all": True})
        self.post("/channel/member_attributes", **AGENTS, updates=[{"uid": "planner", "wake_mode": "targeted"}])
        self.post("/channel/info", **AGENTS, agent_group_policy={"max_hop_depth": 9})

    def commands(self) -> None:
        for uid in "bob", "cat":
            self.post("/message/cmd/bind", uid=uid, **TEAM)
        self.send("ann", TEAM, header={"sync_once": 1})
        self.post("/message/sync", uid="bob", limit=10)
        self.post("/message/syncack", uid="bob", last_message_seq=1)
        self.send("ann", TEAM, header={"sync_once": 1})
        self.post("/message/cmd/bind", uid="ann", **chat("bob", 1))
        self.send("bob", chat("ann", 1), header={"sync_once": 1})
        self.post("/message/cmd/bind", subscribers=["dan", "eve"])
        self.send("", {}, header={"sync_once": 1}, subscribers=["dan", "eve"])

    def positions(self) -> None:
        for size in 100, 2048, 100:
            self.send("ann", TEAM, size)
        self.post("/conversations/setUnread", uid="bob", **TEAM, unread=2)
        self.post("/conversations/clearUnread", uid="cat", **TEAM)
        self.send("bob", chat("ann", 1))
        for route in "delete", "activate":
            self.post(f"/conversations/{route}", uid="bob", **chat("chosen"))


FINISH: tuple[str, Row] = "finish", {}


def text(delta: str) -> tuple[str, Row]:
    return "delta", {"payload": {"kind": "text", "delta": delta}}


def questions(api: str) -> Iterator[Row]:
    """Yields each request with its answer. The sends come last, because they change the data."""

    def ask(path: str, **body: Any) -> Row:
        status, answer = call(api + path, body)
        return {"path": path, "body": body, "status": status, "answer": answer}

    def history(uid: str, to: Row) -> Iterator[Row]:
        yield (step := ask("/channel/messagesync", login_uid=uid, **to, start_message_seq=1, pull_mode=1, limit=100,
                           event_summary_mode="full"))
        roots = [message["message_idstr"] for message in step["answer"]["messages"]] if step["status"] == 200 else []
        if roots and to["channel_type"] != 13:
            yield (step := ask("/channel/thread/summaries", login_uid=uid, **to, root_message_ids=roots))
            for thread in step["answer"]["summaries"]:
                yield from history(uid, chat(thread["thread_channel_id"], 13))

    for uid in USERS:
        yield (step := ask("/conversation/list", uid=uid, limit=100))
        for listed in step["answer"]["conversations"]:
            yield from history(uid, chat(listed["channel_id"], listed["channel_type"]))
        yield ask("/message/sync", uid=uid, limit=10)
    for uid, to in ("coder", AGENTS), ("eve", TEAM), ("ann", chat("emptied")):
        yield from history(uid, to)
    yield from map(ask, ("/user/systemuids", "/channel/members?channel_id=agents&channel_type=12", "/user/send_ban?uid=dan",
                         "/user/send_ban?uid=%E5%B0%8F%E6%98%8E", "/channel/send_ban?channel_id=silent&channel_type=2"))
    groups = map(chat, ("banned", "silent", "ended", "large", "chosen", "emptied", "unused", "team"))
    sends = [*(("bob", group) for group in groups), *((uid, TEAM) for uid in ("dan", "eve", "小明")),
             ("eve", chat("bob", 1)), ("cat", chat("dan", 1)), ("bob", chat("ann", 1)), ("cat", AGENTS), ("coder", AGENTS)]
    for uid, to in sends:
        yield ask("/message/send", from_uid=uid, **to, client_msg_no=f"later-{uid}", payload=payload("later"))
    # This repeats the first send, whose message has been edited since.
    yield ask("/message/send", from_uid="ann", **TEAM, client_msg_no="a1", payload=payload("a1"), header={"red_dot": 1})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("step", choices=("first", "second", "answers"))
    parser.add_argument("--api", required=True, help="the URL of the HTTP API")
    parser.add_argument("--manager", default="", help="the URL of the manager API, whose account 'recorder' has the password 'a recording'")
    parser.add_argument("--tcp-port", type=int, help="the port for clients on 127.0.0.1")
    args = parser.parse_args()
    if args.step == "first":
        filler = Filler(args.api, args.manager, "a")
        for part in filler.users, filler.group, filler.direct_chats, filler.flags:
            part()
    elif args.step == "second":
        filler = Filler(args.api, args.manager, "b")
        for part in filler.streams, filler.agents, filler.commands, filler.positions:
            part()
    else:
        sign_ins = [{"sign_in": case, "reason": sign_in(("127.0.0.1", args.tcp_port), *case)} for case in SIGN_INS]
        for step in *sign_ins, *questions(args.api):
            print(json.dumps(step, ensure_ascii=False))


if __name__ == "__main__":
    main()
