#!/usr/bin/env python3
"""Compares what WuKongIM 2 or 3 and libwkim show the same users: their conversations and histories.

It only reads. Run it after an import, while neither server takes messages. See docs/operations/compare.md.
A server's managerToken goes into the environment variable WKIM_OLD_TOKEN or WKIM_NEW_TOKEN.

Exit status: 0 no differences, 1 differences, 2 the comparison is incomplete."""

from __future__ import annotations

import argparse
import heapq
import http.client
import itertools
import json
import os
import random
import sys
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode, urlsplit

Row = dict[str, Any]
Channel = tuple[str, int]
Pair = tuple[int, Row | None, Row | None]  # a sequence number, with the old and the new message

PERSON, GROUP, AGENT_GROUP, THREAD = 1, 2, 12, 13
SYSTEM_UID = "____system"
LEGACY_NUMBER = "wk3-legacy-"  # with its id: what version 3 shows for a message without a client_msg_no
V2_SYNC_MAX = 1000  # the default of conversation.userMaxCount
COMMANDS = "____cmd"  # version 3 can list a command channel as a chat, and the end of its id as a user
PAGE = 200  # the most conversations, or threads, that version 3 lists at once
SAMPLED_USERS, SAMPLED_MESSAGES = 100, 100
SAMPLED_ROWS = 20_000  # of a server's lists, to draw the users from
PAUSES = 0.2, 1, 3  # seconds before a request is repeated

MESSAGE_FIELDS = "message_id", "from_uid", "client_msg_no", "payload", "timestamp", "stream_data", "header", "setting", "topic", "expire"
V3_MESSAGE_FIELDS = "version", "updated_at_ms", "end", "end_reason", "error", "event_meta", "agent_routing"
LANE_FIELDS = "status", "snapshot", "end_reason", "error"
MEMBER_FIELDS = "actor_kind", "wake_mode", "read_only"


class Failure(Exception):
    """The comparison cannot go on."""


class Refusal(Failure):
    def __init__(self, text: str, status: int) -> None:
        super().__init__(text)
        self.status = status


def quoted(text: object) -> str:
    """Users choose their ids, so control characters must not reach the terminal."""
    return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in json.dumps(text, ensure_ascii=False))


def channel_of(row: Row) -> Channel:
    return row["channel_id"], row["channel_type"]


def chats_of(uid: str, rows: Iterable[Row]) -> set[Channel]:
    """The chats that a sync can list, as it names them. A stored direct chat is named by both people."""
    chats = set()
    for name, kind in map(channel_of, rows):
        first, pair, second = name.partition("@")
        peer = second if first == uid else first
        if not name.endswith(COMMANDS):
            chats.add((peer if kind == PERSON and pair else name, kind))
    return chats - {(SYSTEM_UID, PERSON), ("", PERSON)}


class Server:
    """The reading routes of one HTTP API. Each thread keeps its own connection."""

    def __init__(self, name: str, url: str) -> None:
        self.url = urlsplit(url if "://" in url else "http://" + url)
        if self.url.scheme not in ("http", "https") or not self.url.hostname:
            raise Failure(f"{url} is not the URL of an HTTP API, such as http://127.0.0.1:5001")
        self.address = self.url.hostname, self.url.port, self.url.path.rstrip("/")
        self.name, self.variable = f"the {name} server", f"WKIM_{name.upper()}_TOKEN"
        self.headers = {"Content-Type": "application/json"}
        if token := os.environ.get(self.variable, "").strip():
            self.headers["token"] = token
        self.local = threading.local()
        self.reading: Row = {}  # further fields of a request for a history

    def exchange(self, path: str, body: Row | None) -> tuple[int, bytes]:
        if not hasattr(self.local, "connection"):
            kind = http.client.HTTPSConnection if self.url.scheme == "https" else http.client.HTTPConnection
            self.local.connection = kind(self.address[0], self.address[1], timeout=120)
        connection = self.local.connection
        try:
            data = json.dumps(body).encode() if body else None
            connection.request("POST" if body else "GET", self.address[2] + path, data, self.headers)
            response = connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return 0, str(error).encode()

    def call(self, path: str, body: Row | None = None, patient: bool = False) -> Any:
        """WuKongIM also answers 400 while it is not ready, so a `patient` call repeats after that too."""
        for pause in *PAUSES, None:
            status, text = self.exchange(path, body)
            if pause is None or not (status in (0, 429) or status >= 500 or (patient and status == 400)):
                break
            time.sleep(pause)
        said = f"{self.name} at {self.url.netloc}: {path.partition('?')[0]}"
        if status == 200:
            try:
                return json.loads(text)
            except ValueError:
                raise Failure(f"{said} does not answer in JSON; is this the address of the HTTP API?") from None
        if status == 401:
            raise Failure(f"{said} needs its managerToken in {self.variable}, or the generated one of <rootDir>/manager.token")
        said += f": {status or 'no answer'} {quoted(text[:400].decode(errors='replace').strip())}"
        raise Refusal(said, status) if status in (400, 403, 404) else Failure(said)

    def has_route(self, path: str, body: Row | None = None) -> bool:
        try:
            self.call(path, body)
        except Refusal as refusal:
            return refusal.status != 404
        return True

    def listed_uids(self, path: str) -> Iterator[str]:
        return (row["uid"] for row in self.listed(path))

    def listed(self, path: str, **query: str) -> Iterator[Row]:
        """libwkim pages these lists by a cursor, and version 2 by time."""
        position: Row = {}
        while True:
            page = self.call(f"{path}?{urlencode({'limit': 1000, **query, **position})}")
            yield from page["data"] or []
            if not page.get("more"):
                return
            previous, cursor = position, page.get("next_cursor")
            position = {"cursor": cursor} if cursor else {"offset_created_at": page["data"][-1]["created_at"]}
            if position == previous:
                raise Failure(f"{self.name} cannot list all its users; name them with --users")

    def v2_conversations(self, uid: str) -> dict[Channel, Row]:
        rows = self.call("/conversation/sync", {"uid": uid, "version": 0, "msg_count": 1}, patient=True)
        return {channel_of(row): row for row in rows or []}

    def stored_chats(self, uid: str) -> set[Channel]:
        """All chats of a user, also the deleted ones."""
        return chats_of(uid, self.listed("/cluster/conversations", uid=uid))

    def v2_named_conversations(self, uid: str, chats: set[Channel]) -> dict[Channel, Row]:
        """Like a sync, it leaves out those without messages."""
        names, rows = [{"channel_id": name, "channel_type": kind} for name, kind in sorted(chats)], []
        for start in range(0, len(names), PAGE):
            request = {"uid": uid, "channels": names[start : start + PAGE], "msg_count": 1}
            rows += self.call("/conversation/syncByChannels", request, patient=True)
        return {channel_of(row): row for row in rows if row["recents"]}

    def v3_conversations(self, uid: str) -> dict[Channel, Row]:
        rows, request = [], {"uid": uid, "limit": PAGE}
        while True:
            page = self.call("/conversation/list", request, patient=True)
            rows += page["conversations"]
            if page["done"]:
                break
            request["cursor"] = page["next_cursor"]
        return {channel_of(row): {**row, "last_msg_seq": (row["last_message"] or {}).get("message_seq", 0)} for row in rows}

    def threads(self, uid: str, channel: Channel, roots: list[str]) -> dict[str, Row]:
        """The summaries of those messages that have replies, by the message's id."""
        request = {"login_uid": uid, "channel_id": channel[0], "channel_type": channel[1], "root_message_ids": roots}
        return {row["root_message_id"]: row for row in self.call("/channel/thread/summaries", request, patient=True)["summaries"]}

    def user_facts(self, uid: str) -> Row:
        return {"send_ban": self.call("/user/send_ban?" + urlencode({"uid": uid}), patient=True)["data"]["send_ban"]}

    def group_facts(self, channel: Channel) -> Row:
        """What version 3's API tells of a group beside its messages, with a name for each fact."""
        query = urlencode({"channel_id": channel[0], "channel_type": channel[1]})
        facts = {"send_ban": self.call(f"/channel/send_ban?{query}", patient=True)["data"]["send_ban"]}
        allowed = self.call(f"/channel/whitelist?{query}", patient=True) or []
        facts |= {f"{quoted(row['uid'])} on the allow list": True for row in allowed}
        cursor, has_more = "", channel[1] == AGENT_GROUP
        while has_more:
            page = self.call(f"/channel/members?{query}&" + urlencode({"limit": PAGE, "cursor": cursor}), patient=True)
            facts |= page["agent_group_policy"]
            facts |= {f"member {quoted(row['uid'])}": [row[name] for name in MEMBER_FIELDS] for row in page["members"]}
            cursor, has_more = page.get("next_cursor", ""), page["has_more"]
        return facts

    def history(self, uid: str, channel: Channel, start: int, limit: int, patient: bool) -> Iterator[Row]:
        request = {"login_uid": uid, "channel_id": channel[0], "channel_type": channel[1], "limit": limit}
        request |= {"pull_mode": 1, "event_summary_mode": "full", **self.reading}
        while True:
            page = self.call("/channel/messagesync", {**request, "start_message_seq": start}, patient)
            messages = page["messages"] or []
            yield from messages
            if not page["more"] or not messages:
                return
            if messages[-1]["message_seq"] < start:
                raise Failure(f"{self.name} does not page through {quoted(channel[0])}")
            start = messages[-1]["message_seq"] + 1


@dataclass
class Result:
    """What the comparison of one user found."""

    differences: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)
    peers: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)


class Span(NamedTuple):
    """The sequence numbers of the messages that differ in the same way."""

    first: int = 0
    last: int = 0
    size: int = 0

    def including(self, seq: int) -> Span:
        return Span(self.first or seq, seq, self.size + 1)

    def __str__(self) -> str:
        return f"message {self.first}" if self.size == 1 else f"{self.size} messages from {self.first} to {self.last}"


def differs(name: str, old: Any, new: Any) -> bool:
    """Both servers name the system account or not."""
    blank = (None, "", 0, SYSTEM_UID) if name == "from_uid" else (None, "", 0)
    return bool(old != new) and not (old in blank and new in blank)


def field_of(message: Row, name: str) -> Any:
    """A field of a message, without the number that version 3 makes up for one that has none, and without counters."""
    value = message.get(name)
    if name == "client_msg_no" and value == f"{LEGACY_NUMBER}{message.get('message_id')}":
        return ""
    if name == "version":
        return int(value or 0)
    if name == "event_meta" and value:
        lanes = {lane["event_key"]: [lane.get(part) or None for part in LANE_FIELDS] for lane in value.get("events") or []}
        return lanes, [value.get(part) or None for part in ("completed", "finish_wake_uids", "finish_wake_all")]
    return value


def changed_facts(old: Row, new: Row) -> Iterator[str]:
    for name in sorted(old.keys() | new.keys()):
        if old.get(name) != new.get(name):
            yield f"{name} was {quoted(old.get(name, False))} and is {quoted(new.get(name, False))}"


def has_expired(message: Row) -> bool:
    """WuKongIM keeps showing such messages, and the import leaves them out."""
    return bool(message.get("expire") and message.get("timestamp") and message["timestamp"] + message["expire"] <= time.time())


def paired(old: Iterable[Row], new: Iterable[Row]) -> Iterator[Pair]:
    """Joins two ascending histories by sequence number, without holding either in memory."""
    tagged = heapq.merge(
        ((row["message_seq"], "old", row) for row in old),
        ((row["message_seq"], "new", row) for row in new),
        key=lambda item: item[0],
    )
    for seq, group in itertools.groupby(tagged, lambda item: item[0]):
        sides = {side: row for _, side, row in group}
        yield seq, sides.get("old"), sides.get("new")


class Comparison:
    def __init__(self, old: Server, new: Server, everything: bool) -> None:
        self.old, self.new, self.everything = old, new, everything
        probe = {"uid": "wkim-compare", "limit": 1}
        self.version = 3 if old.has_route("/conversation/list", probe) else 2
        if self.version == 2 and not old.has_route("/conversation/sync", probe):
            raise Failure(f"{old.url.netloc} is not the HTTP API of WuKongIM 2 or 3")
        if not (new.has_route("/conversation/list", probe) and new.has_route("/cluster/users?limit=1")):
            raise Failure(f"{new.url.netloc} is not the HTTP API of libwkim. Name the old server first")
        if self.version == 2:  # It shows anybody the whole history, while version 3 shows what the user may see.
            new.reading = {"enforce": False}
        self.fields = MESSAGE_FIELDS + (V3_MESSAGE_FIELDS if self.version == 3 else ())
        # The first number from which each history is compared. A race between threads only repeats work.
        self.compared_from: dict[tuple[object, int], int] = {}
        self.compared_groups: set[Channel] = set()

    def v2_conversations(self, uid: str) -> tuple[dict[Channel, Row], dict[Channel, Row]]:
        """A sync stops at conversation.userMaxCount, on each server with other chats. The rest are then read by name."""
        old, new = self.old.v2_conversations(uid), self.new.v2_conversations(uid)
        shown = chats_of(uid, (row for row in self.new.v3_conversations(uid).values() if row["last_msg_seq"]))
        is_cut = bool(shown - new.keys()) or len(old) >= V2_SYNC_MAX
        if not is_cut and not new.keys() - old.keys():
            return old, new  # version 2 is slow to list all chats of a user
        stored = self.old.stored_chats(uid)
        if is_cut or stored - chats_of(uid, self.old.call("/conversation/channels", {"uid": uid}, patient=True) or []):
            deleted = self.new.stored_chats(uid) - shown  # asked by name, version 2 would show these too
            old |= self.old.v2_named_conversations(uid, stored - deleted - old.keys())
            new |= self.new.v2_named_conversations(uid, shown - new.keys())
        return old, new

    def user(self, uid: str) -> Result:
        result = Result()
        try:
            if self.version == 2:
                old, new = self.v2_conversations(uid)
            else:
                old, new = self.old.v3_conversations(uid), self.new.v3_conversations(uid)
                facts = changed_facts(self.old.user_facts(uid), self.new.user_facts(uid))
                result.differences += (f"user {quoted(uid)}: {text}" for text in facts)
        except Refusal as refusal:
            result.unchecked.append(f"user {quoted(uid)}: {refusal}")
            return result
        for channel in sorted(key for key in old.keys() | new.keys() if not key[0].endswith(COMMANDS)):
            where = f"user {quoted(uid)}, chat {quoted(channel[0])} of type {channel[1]}: "
            result.counts["conversations"] += 1
            if channel[1] == PERSON:
                result.peers.append(channel[0])
            try:
                for text in self.conversation(uid, channel, old.get(channel), new.get(channel), result.counts):
                    result.differences.append(where + text)
            except Refusal as refusal:
                result.unchecked.append(where + str(refusal))
        return result

    def conversation(self, uid: str, channel: Channel, old: Row | None, new: Row | None, counts: Counter[str]) -> Iterator[str]:
        if old is None:
            yield "the conversation is only on the new server"
            return
        if new is None:
            if self.is_disbanded(uid, channel) or self.has_expired_whole(uid, channel, old):
                return
            yield "the conversation is missing"
        else:
            names = list((self.v2_fields if self.version == 2 else self.v3_fields)(uid, channel, old, new))
            counts["fewer_unread"] += "unread" in names and new["unread"] < old["unread"]
            yield from (f"{name} was {old[name]} and is {new[name]}" for name in names if old[name] != new[name])
            if self.version == 3 and channel[1] != PERSON and channel not in self.compared_groups:
                self.compared_groups.add(channel)
                yield from changed_facts(self.old.group_facts(channel), self.new.group_facts(channel))
        yield from self.history(uid, channel, old["last_msg_seq"], counts)

    def is_disbanded(self, uid: str, channel: Channel) -> bool:
        """A cluster of version 3 can go on listing a disbanded group, but refuses its history."""
        try:
            next(self.old.history(uid, channel, 1, 1, patient=False), None)
        except Refusal as refusal:
            return self.version == 3 and "channel disbanded" in str(refusal)
        return False

    def has_expired_whole(self, uid: str, channel: Channel, old: Row) -> bool:
        """libwkim lists no conversation whose messages have all expired."""
        if self.version != 2 or not has_expired(old["recents"][0]):
            return False
        return all(map(has_expired, self.old_history(uid, channel, 1, PAGE)))

    def v2_fields(self, uid: str, channel: Channel, old: Row, new: Row) -> Iterator[str]:
        """Version 2 counts expired messages as unread, and as the last one."""
        yield "readed_to_msg_seq"
        for name, after in ("last_msg_seq", new["last_msg_seq"]), ("unread", old["readed_to_msg_seq"]):
            surplus = old[name] - new[name]
            if surplus < 0 or (surplus and surplus != sum(map(has_expired, self.old_history(uid, channel, after + 1, PAGE)))):
                yield name

    def v3_fields(self, uid: str, channel: Channel, old: Row, new: Row) -> Iterator[str]:
        """Our read_seq may be higher, as it includes what the user cannot see."""
        yield from ("last_msg_seq", "deleted_to_seq", "unread")
        if new["read_seq"] < old["read_seq"]:
            yield "read_seq"

    def old_history(self, uid: str, channel: Channel, start: int, limit: int) -> Iterator[Row]:
        return self.old.history(uid, channel, start, limit, patient=True)

    def new_history(self, uid: str, channel: Channel, start: int, limit: int) -> Iterator[Row]:
        """A user who is refused sees no messages, and that is reported as the difference."""
        try:
            yield from self.new.history(uid, channel, start, limit, patient=False)
        except Refusal:
            return

    def history(self, uid: str, channel: Channel, last: int, counts: Counter[str]) -> Iterator[str]:
        """A shared history is read once. For its other members, it is enough that it begins at the same message."""
        start = 1 if self.everything else max(last - SAMPLED_MESSAGES + 1, 1)
        key = (frozenset((uid, channel[0])) if channel[1] == PERSON else channel[0]), channel[1]

        def pairs(limit: int) -> Iterator[Pair]:
            return paired(self.old_history(uid, channel, start, limit), self.new_history(uid, channel, start, limit))

        only_first = key in self.compared_from
        messages = pairs(2 if only_first else PAGE)  # `paired` looks one message ahead
        first = next(messages, None)
        if first is None:
            return
        seq, old, new = first
        if seq < self.compared_from.get(key, seq + 1):
            self.compared_from[key] = seq
            yield from self.messages(uid, channel, pairs(PAGE) if only_first else itertools.chain([first], messages), counts)
        elif not (old and new) and not has_expired(old or new or {}):
            yield f"the history begins with message {seq} only on the {'old' if old else 'new'} server"

    def messages(self, uid: str, channel: Channel, pairs: Iterable[Pair], counts: Counter[str]) -> Iterator[str]:
        found: dict[str, Span] = defaultdict(Span)
        has_threads = self.version == 3 and channel[1] in (PERSON, GROUP, AGENT_GROUP)
        roots: dict[str, int] = {}
        for seq, old, new in pairs:
            if has_expired(old or new or {}):
                continue
            counts["messages"] += 1
            for kind in self.differences(old, new):
                found[kind] = found[kind].including(seq)
            if has_threads and old and new:
                roots[str(old["message_id"])] = seq
            if len(roots) == PAGE:
                yield from self.threads(uid, channel, roots, counts)
                roots = {}
        if roots:
            yield from self.threads(uid, channel, roots, counts)
        yield from (f"{span}: {kind}" for kind, span in found.items())

    def differences(self, old: Row | None, new: Row | None) -> list[str]:
        if old is None or new is None:
            return ["only on the new server" if old is None else "missing"]
        # Version 2 can leave the time and the flags of a message blank.
        is_blank = {"timestamp": not old.get("timestamp"), "header": not any(old["header"].values())} if self.version == 2 else {}
        names = (name for name in self.fields if not is_blank.get(name))
        return [f"another {name}" for name in names if differs(name, field_of(old, name), field_of(new, name))]

    def threads(self, uid: str, channel: Channel, roots: dict[str, int], counts: Counter[str]) -> Iterator[str]:
        """`roots` has the sequence numbers of messages, by their ids. Version 3.0 has no threads."""
        try:
            old = self.old.threads(uid, channel, list(roots))
        except Refusal as refusal:
            if refusal.status == 404:
                return
            raise
        new = self.new.threads(uid, channel, list(roots))
        for root in sorted(old.keys() | new.keys(), key=roots.__getitem__):
            counts["threads"] += 1
            where = f"the thread of message {roots[root]}: "
            facts = ({name: side.get(root, {}).get(name, 0) for name in ("reply_count", "last_reply_seq")} for side in (old, new))
            yield from (where + text for text in changed_facts(*facts))
            if root in old and root in new:
                thread = old[root]["thread_channel_id"], THREAD
                yield from (where + text for text in self.history(uid, thread, old[root]["last_reply_seq"], counts))


def uids_in(path: Path) -> Iterator[str]:
    """The lines of a file, such as the one that wkim-from-v3 writes into its bundle."""
    try:
        text = path.read_text(encoding="utf-8-sig")
    except UnicodeDecodeError as error:
        raise Failure(f"{path} is not UTF-8: {error}") from None
    yield from filter(None, (line.strip() for line in text.split("\n")))


class Progress:
    def __init__(self) -> None:
        self.shown_at = 0.0

    def show(self, text: str, now: bool = False) -> None:
        if now or time.monotonic() > self.shown_at + 2:
            self.shown_at = time.monotonic()
            print(text, file=sys.stderr, flush=True)


def find_users(comparison: Comparison, paths: list[Path], progress: Progress) -> set[str]:
    """Version 3's HTTP API has no list of users."""
    lists = [uids_in(path) for path in paths]
    if not paths:
        lists = [comparison.new.listed_uids("/cluster/users"), comparison.new.listed_uids("/cluster/conversations")]
        if comparison.version == 2:
            lists.append(comparison.old.listed_uids("/cluster/users"))
        else:
            progress.show("Only the new server is asked for users. To find those that it lacks, add --users BUNDLE/users.txt.", now=True)
    users: set[str] = set()
    for uids in lists:
        for uid in itertools.islice(uids, None if paths or comparison.everything else SAMPLED_ROWS):
            users.add(uid)
            progress.show(f"users found: {len(users)}")
    return {uid for uid in users if uid != SYSTEM_UID and not uid.endswith(COMMANDS)}


def compare_users(comparison: Comparison, users: list[str], with_peers: bool, jobs: int, progress: Progress) -> Counter[str]:
    """`with_peers` also compares whoever has a direct chat with one of the users."""
    totals: Counter[str] = Counter()
    waiting, known = users[::-1], {SYSTEM_UID, *users}
    running: set[Future[Result]] = set()
    with ThreadPoolExecutor(jobs) as pool:
        while waiting or running:
            while waiting and len(running) < jobs:
                running.add(pool.submit(comparison.user, waiting.pop()))
            done, running = wait(running, timeout=2, return_when=FIRST_COMPLETED)
            for result in (future.result() for future in done):
                totals.update(result.counts, users=1, differences=len(result.differences), unchecked=len(result.unchecked))
                for line in *result.differences, *(f"not compared: {text}" for text in result.unchecked):
                    print(line, flush=True)
                if with_peers:
                    waiting += set(result.peers) - known
                    known.update(result.peers)
            progress.show(f"users compared: {totals['users']} of {len(known) - 1}", now=not waiting and not running)
    return totals


def run(args: argparse.Namespace) -> int:
    old, new, progress = Server("old", args.old), Server("new", args.new), Progress()
    if old.address == new.address:
        raise Failure("both URLs name the same server")
    comparison = Comparison(old, new, args.all)
    found = sorted(find_users(comparison, args.users, progress))
    users = found if args.all else sorted(random.sample(found, min(args.sample, len(found))))
    totals = compare_users(comparison, users, args.all and not args.users, args.jobs, progress)
    if not totals["conversations"] and not totals["unchecked"]:
        raise Failure(f"nothing was compared: {len(users)} users have no conversations. Name others with --users")
    print(f"Compared {totals['users']} users, {totals['conversations']} conversations and {totals['messages']} messages", end=" ")
    print(f"with WuKongIM {comparison.version}. Differences: {totals['differences'] or 'none'}.")
    if totals["threads"]:
        print(f"These include the replies of {totals['threads']} threads.")
    if totals["fewer_unread"]:
        print("Some unread counts are lower. libwkim counts messages without red_dot only with compat: [wukongim2] or conversation.countQuiet.")
    if not args.all:
        print(f"This was a sample of the users, with the newest {SAMPLED_MESSAGES} messages of each chat. --all checks all.")
    if totals["unchecked"]:
        raise Failure(f"{totals['unchecked']} users or chats could not be read")
    return 1 if totals["differences"] else 0


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(prog="wkim-compare", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("old", metavar="OLD_URL", help="the HTTP API of WuKongIM, such as http://127.0.0.1:5001")
    parser.add_argument("new", metavar="NEW_URL", help="the HTTP API of libwkim")
    extent = parser.add_mutually_exclusive_group()
    extent.add_argument("--all", action="store_true", help="compare all users and their whole histories")
    extent.add_argument("--sample", type=positive, default=SAMPLED_USERS, metavar="N", help="users to draw; default: %(default)s")
    users_help = "a file with one uid per line, such as the users.txt of a converted bundle; can be repeated.\nDefault: the users that the servers list"
    parser.add_argument("--users", type=Path, action="append", default=[], metavar="PATH", help=users_help)
    parser.add_argument("--jobs", type=positive, default=4, metavar="N", help="users compared at once; default: %(default)s")
    try:
        return run(parser.parse_args())
    except (Failure, OSError, ValueError) as error:
        print(f"wkim-compare: {error}", file=sys.stderr)
    except (KeyError, TypeError, IndexError, AttributeError) as error:
        print(f"wkim-compare: an answer or export has an unexpected form: {error!r}", file=sys.stderr)
    except KeyboardInterrupt:
        print("wkim-compare: interrupted", file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
