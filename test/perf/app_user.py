"""A simulated user of an app that is built on the JavaScript adapter.

Most of an app's cost is what the adapter does after an event, so this makes the adapter's requests, with its delays.
Thousands fit into one process, which real adapters do not. test_app_user.py compares the two.

The app stays in memory between connections and has no cache. It shows one chat at a time, with its read receipts, and
marks each message there as seen.
"""

import asyncio
import contextlib
import json
from collections.abc import Callable, Coroutine
from typing import Any

from device import Device, Json, Times, Unavailable
from programs import Failed, Node

import wkproto  # programs.py has put test/api on the path

HINT_S, READ_S = 0.2, 0.5  # so long the adapter gathers hints, and read positions
PAGE, GAP_PAGE, LIST_PAGE, BATCH_CHATS = 60, 200, 200, 50
REVISION = 16  # the characters of an update cursor that pushed pages compare with
Key = tuple[str, int]


def key_of(fields: Json) -> Key:
    return fields["channel_id"], fields["channel_type"]


def fields_of(key: Key) -> Json:
    return {"channel_id": key[0], "channel_type": key[1]}


def last_seq(row: Json) -> int:
    return int((row.get("last_message") or {}).get("message_seq", row.get("deleted_to_seq", 0)))


def first_page(row: Json) -> Json:
    start = max(1, row["read_seq"] + 1 - PAGE // 2) if row["unread"] else 0
    return {"start_message_seq": start, "pull_mode": int(start > 0), "limit": PAGE}


class AppUser(Device):
    def __init__(self, uid: str, token: str, times: Times) -> None:
        super().__init__(uid, token, times)
        self.rows: dict[Key, Json] = {}
        self.tips: dict[Key, int] = {}  # the newest message that the row has counted
        self.through: dict[Key, int] = {}  # the app has been given the messages up to this one
        self.cursors: dict[Key, str] = {}  # of the chats that were ever open
        self.held: dict[Key, list[Json]] = {}  # pushed pages that wait for a read of their chat's cursor
        self.stale_rows: set[Key] = set()
        self.stale_history: set[Key] = set()
        self.shown: Key | None = None
        self.seen = 0  # in the shown chat, if the server does not know it yet
        self.marks: list[tuple[Key, int]] = []  # that are on their way
        self.knows_address = False  # as the adapter does after an earlier session of the same program
        self.lacks_state = False  # the server does not know include_state
        self.timers: dict[str, asyncio.TimerHandle] = {}
        self.tasks: set[asyncio.Task[None]] = set()
        self.serial = asyncio.Lock()
        self.failure: BaseException | None = None  # of background work, which then ends the connection

    # ---- what the user does

    async def sign_in(self, node: Node) -> None:
        await self.log_in(node)
        if not self.knows_address:
            await self.post("route", "/route", None)
        self.knows_address = True
        self.tell("message_updates.enable", {"enabled": True, "changes": True, "positions": True, "requests": True})
        self.show(self.shown)
        await self.hints_ready.wait()
        await self.catch_up(lists=True)
        await self.total()

    async def open(self, key: Key) -> None:
        self.close()
        self.show(key)
        known, part = key in self.cursors, first_page(self.rows[key])
        if known:
            self.stale_history.add(key)
            self.soon("sync", HINT_S, self.catch_up)
        page = None if self.lacks_state else await self.page_with_state(key, part)
        state = page.get("state", {}) if page else {}
        if key not in self.cursors:
            await self.follow(key)
            page, state = None, {}
        if "reads" not in state:
            await self.call("receipts", "/channel/reads", fields_of(key))
        row = state.get("conversation") or (await self.call(
            "row", "/conversation/retry", {"channels": [fields_of(key)], "preview_bytes": 1024}))["conversations"][0]
        if not page or first_page(row) != part:
            page = await self.page(key, first_page(row))
        if not page["messages"]:
            raise Failed(f"{self.uid} gets no history of {key}")
        while row["unread"] and page["more"]:  # the user scrolls to the end
            page = await self.page(key, {"start_message_seq": page["messages"][-1]["message_seq"] + 1, "pull_mode": 1, "limit": PAGE})
        self.see(page["messages"][-1]["message_seq"])

    def close(self) -> None:
        if self.shown and self.seen:
            self.start(self.mark_read(self.shown, self.seen))
        if timer := self.timers.pop("read", None):
            timer.cancel()
        self.shown, self.seen = None, 0

    def leave(self) -> None:
        """Goes back to the list."""
        self.close()
        self.show(None)

    async def write(self, payload: bytes) -> None:
        assert self.shown
        key = self.shown
        acknowledgement = await self.send(fields_of(key), payload)
        if self.rows[key]["unread"]:  # the message has marked the chat as read, for which there is no hint
            self.touch(key)
        self.arrived(key, acknowledgement["messageSeq"])

    async def poll(self) -> None:
        """What the adapter does once a minute."""
        self.link.write(bytes([wkproto.PING << 4]))
        await self.catch_up(lists=True)

    async def rest(self) -> None:
        """Waits until the adapter has nothing left to do."""
        while self.timers or self.tasks:
            await asyncio.sleep(HINT_S / 2)

    def disconnect(self) -> None:
        while self.timers:
            self.timers.popitem()[1].cancel()
        for task in self.tasks:
            task.cancel()
        self.held.clear()
        self.marks.clear()
        super().disconnect()

    # ---- what the server says

    def heard(self, packet: Json) -> None:
        if packet["type"] == "EVENT":
            self.hinted(packet["event"], packet["id"], json.loads(packet["data"]))
        elif packet["type"] == "RECV" and (key := (packet["channelId"], packet["channelType"])) in self.rows:
            self.rows[key]["unread"] += packet["messageSeq"] > last_seq(self.rows[key])
            self.arrived(key, packet["messageSeq"])

    def arrived(self, key: Key, seq: int) -> None:
        self.tips[key] = max(self.tips[key], seq)
        if seq == self.through[key] + 1:
            self.through[key] = seq
        if key == self.shown and key in self.cursors:
            self.see(seq)

    def hinted(self, name: str, event_id: str, data: Json) -> None:
        if name == "messages_changed":
            self.take_page(key_of(data), data)
        elif name == "conversation_updated" and event_id.startswith("read:"):
            key, seq = key_of(data), int(event_id.removeprefix("read:"))
            if not any(key == chat and marked >= seq for chat, marked in self.marks):
                self.start(self.read_to(key, seq, self.rows.get(key)))
        elif name in ("message_updated", "channel_updated", "conversation_updated"):
            key = key_of(data)
            if name != "channel_updated" or data.get("removed"):
                self.touch(key)
            if name != "conversation_updated" and event_id != "carried" and key == self.shown:
                self.stale_history.add(key)
                self.soon("sync", HINT_S, self.catch_up)

    def take_page(self, key: Key, page: Json) -> None:
        if key in self.held:
            self.held[key].append(page)
        if key in self.held or key not in self.cursors:
            return
        revision = self.cursors[key][:REVISION]
        if "from" not in page or revision < page["from"] or (revision < page["to"] and "reads" not in page):
            self.stale_history.add(key)
            self.soon("sync", HINT_S, self.catch_up)
        elif revision < page["to"]:
            self.cursors[key] = page["to"] + self.cursors[key][REVISION:]

    # ---- what the adapter does about it

    def tell(self, name: str, data: Json) -> None:
        self.link.write(wkproto.frame(wkproto.EVENT, 0, wkproto.text("") + wkproto.text(name) + bytes(8) + json.dumps(data).encode()))

    def show(self, key: Key | None) -> None:
        self.shown = key
        self.tell("message_updates.show", {"channels": [fields_of(key) | {"reads": True}] if key else []})

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        def ended(task: asyncio.Task[None]) -> None:
            self.tasks.discard(task)
            if not task.cancelled() and task.exception():
                self.failure = task.exception()
                self.disconnect()
                self.news.set()

        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(ended)

    def soon(self, name: str, seconds: float, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        def fire() -> None:
            del self.timers[name]
            self.start(work())

        if name not in self.timers:
            self.timers[name] = asyncio.get_running_loop().call_later(seconds, fire)

    def touch(self, key: Key) -> None:
        self.stale_rows.add(key)
        self.soon("sync", HINT_S, self.catch_up)

    def see(self, seq: int) -> None:
        async def report() -> None:
            seen, self.seen = self.seen, 0
            if self.shown and seen:
                await self.mark_read(self.shown, seen, can_wait=True)

        self.seen = max(self.seen, seq)
        self.soon("read", READ_S, report)

    async def mark_read(self, key: Key, seq: int, can_wait: bool = False) -> None:
        row, counts = self.rows[key], {"include_state": ["conversation"]} if seq != self.tips[key] else {}
        self.marks.append((key, seq))
        body = fields_of(key) | {"message_seq": seq} | ({"can_wait": True} if can_wait else {})
        answer = await self.call("patient_read" if can_wait else "read", "/conversations/read", body | counts)
        self.marks.remove((key, seq))
        await self.read_to(key, seq, row, answer.get("state", {}).get("conversation"))

    async def read_to(self, key: Key, seq: int, before: Json | None, positions: Json | None = None) -> None:
        """`before` is the row at the time of the mark or the hint."""
        async with self.serial:
            row, positions = self.rows.get(key), positions or {"read_seq": seq, "unread": 0, "last_msg_seq": seq}
            if row and row["read_seq"] >= seq:
                return
            if row and row is before and positions["last_msg_seq"] == self.tips[key]:
                row.update(read_seq=positions["read_seq"], unread=positions["unread"])
            else:
                self.touch(key)

    async def catch_up(self, lists: bool = False) -> None:
        async with self.serial:
            rows, self.stale_rows = self.stale_rows, set()
            changed = await self.list_rows() if lists else []
            if rows:
                changed += await self.read_rows("row", "/conversation/retry", {"channels": list(map(fields_of, rows))})
            stale, self.stale_history = self.stale_history, set()
            chats = list(dict.fromkeys([*changed, *stale]))
            await self.fill_short_gaps(chats)
            for key in chats:
                await self.fill_gap(key)
                if key == self.shown and key in self.cursors and (key in stale or lists):
                    await self.follow(key)

    async def list_rows(self) -> list[Key]:
        changed: list[Key] = []
        cursor: Json = {}
        while True:
            changed += await self.read_rows("list", "/conversation/list",
                                            {"limit": LIST_PAGE, "completed_coverage": self.coverage, "preview_bytes": 4096, **cursor})
            if not self.listed.get("next_cursor"):
                self.coverage = self.listed["coverage"]
                return changed
            cursor = {"cursor": self.listed["next_cursor"]}

    async def read_rows(self, kind: str, path: str, body: Json) -> list[Key]:
        self.listed = await self.call(kind, path, body | {"include_profiles": True})
        if self.listed["unresolved"]:
            raise Unavailable(f"{len(self.listed['unresolved'])} conversations of {self.uid} are unresolved")
        for row in self.listed["conversations"]:
            self.rows[key_of(row)], self.tips[key_of(row)] = row, last_seq(row)
            self.through.setdefault(key_of(row), row["read_seq"] if self.coverage else last_seq(row))  # the first list is not "missed"
        return list(map(key_of, self.listed["conversations"]))

    async def page(self, key: Key, part: Json) -> Json:
        page = await self.call("history", "/channel/messagesync", {**fields_of(key), "include": ["reactions"], **part})
        self.received.update(message["client_msg_no"] for message in page["messages"])
        return page

    async def page_with_state(self, key: Key, part: Json) -> Json:
        known, self.held[key] = key in self.cursors, []
        page = await self.page(key, part | {"include_state": ["conversation", *["update_cursor"] * (not known), "reads"]})
        self.lacks_state = "state" not in page
        if "update_cursor" in page.get("state", {}):
            self.cursors[key] = page["state"]["update_cursor"]
        for pushed in self.held.pop(key, []):
            self.take_page(key, pushed)
        return page

    async def fill_short_gaps(self, chats: list[Key]) -> None:
        batches: list[list[Json]] = []
        room = 0
        for key in chats:
            if 0 < (gap := last_seq(self.rows[key]) - self.through[key]) <= GAP_PAGE:
                if gap > room or len(batches[-1]) == BATCH_CHATS:
                    batches.append([])
                    room = GAP_PAGE
                batches[-1].append(fields_of(key) | {"start_message_seq": self.through[key] + 1, "limit": gap, "pull_mode": 1})
                room -= gap
        for items in (batch for batch in batches if len(batch) > 1):
            with contextlib.suppress(Unavailable):
                for item in (await self.call("gaps", "/channel/messagesyncbatch", {"include": ["reactions"], "items": items}))["items"]:
                    self.received.update(message["client_msg_no"] for message in item["messages"])
                    self.deliver(key_of(item), item["messages"])

    def deliver(self, key: Key, messages: list[Json]) -> None:
        self.through[key] = max([self.through[key], *(message["message_seq"] for message in messages)])

    async def fill_gap(self, key: Key) -> None:
        """The app's listeners get the messages that came while it was away."""
        while self.through[key] < last_seq(self.rows[key]):
            page = await self.page(key, {"start_message_seq": self.through[key] + 1, "limit": GAP_PAGE, "pull_mode": 1})
            self.deliver(key, page["messages"])
            if not page["more"]:
                return

    async def follow(self, key: Key) -> None:
        more, self.held[key] = True, []
        while more:
            known = key in self.cursors
            page = await self.call("updates", "/channel/messageupdates", fields_of(key) | {
                "update_cursor": self.cursors.get(key, ""), "include": ["reactions", "deletions", "streams", *["reads"] * known]})
            more, self.cursors[key] = page["more"], page["next_update_cursor"]
        for pushed in self.held.pop(key, []):
            self.take_page(key, pushed)
