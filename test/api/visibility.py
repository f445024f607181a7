"""The readers from whom something is hidden, the outlets through which it could reach them, and what each one gets.

Each reader has a channel of their own.  Its author plants a marker in each kind of content, and begins a stream.  Then the
reader's state changes, and the author goes on writing to the hidden messages and adds visible ones.  No byte that the
reader gets from then on may have a hidden marker.  The author must find those markers through the same outlets.

A new route of the client port, or a new event for clients, needs an entry in OUTLETS and a row in TABLE, or a place in NO_ROW.
TOLD is the second table: who is told of a message.  A new row of lib/im/outlets.def needs its columns there.  told.py runs it.
lost_access.py has the readers who have lost their access as a whole.
"""
import base64
import itertools
import json
import re
from dataclasses import dataclass
from typing import Any, Callable

import client_api
import server as srv
import wkproto
from access import SEARCH, text
from client_api import Caller
from fields import taken
from file_store import fetch, put
from pushed import Pushed, register
from updates import User, edit, enable_hints, show

#   +  The reader gets the visible content.        .  The reader gets no content.
#   p  The same, and the pin from before the join.  x  Every request is refused.
TABLE = """
          newcomer returner cleared left banned visitor erased deleter heir former
history   +        +        +       x    x      +       +      +       +    x
main      +        +        +       x    x      +       +      +       +    x
thread    +        +        +       x    x      +       +      +       +    x
pins      p        p        +       x    x      +       +      +       +    x
batch     +        +        +       .    .      x       +      +       +    .
lookup    +        +        +       x    x      +       +      +       +    x
updates   +        +        +       x    x      +       +      +       +    x
lanes     +        +        +       x    x      +       +      +       +    x
reactors  +        +        +       x    x      x       +      +       +    x
files     p        p        +       x    x      +       +      +       +    x
file_list p        p        +       x    x      +       +      +       +    x
search    +        +        +       .    .      x       +      +       +    .
commands  +        +        +       .    .      x       +      +       +    .
sync      +        +        +       .    .      x       +      +       +    .
chosen    +        +        +       .    .      x       +      +       +    .
list      +        +        +       .    .      x       +      +       +    .
retry     +        +        +       .    .      x       +      +       +    .
unread    +        +        +       .    .      x       +      +       +    .
messages  +        +        +       .    .      +       +      +       +    .
streams   +        +        +       .    .      +       +      +       +    .
hints     +        +        +       .    .      .       +      +       +    .
changes   .        .        .       .    .      +       .      .       .    .
pages     +        +        +       .    .      .       +      +       +    .
push      +        +        +       .    .      .       +      +       +    .
"""
# Whether a member is told of a message (+) or not (.), for each way to lose access or interest.
#   push, offline, reminder  The change comes first, and then the message, which is sent on at once.
#   with _late               The change comes while the message's request waits for a receiver that is down.
#   with _dead               The same, where the request has become a dead letter, and is replayed.
#   the others               They are read after the message and the change.
TOLD = """
           push push_late push_dead offline offline_late offline_dead reminder reminder_late reminder_dead count badge mention receipt
stays      +    +         +         +       +            +            +        +             +             +     +     +       +
removed    .    .         .         .       .            .            .        .             .             .     .     .       .
denied     .    .         .         .       .            .            .        .             .             .     .     .       .
banned     .    .         .         .       .            .            .        .             .             .     .     .       +
erased     .    .         .         .       .            .            .        .             .             .     .     .       .
joined     +    .         .         +       .            .            +        .             .             .     .     .       .
rejoined   +    .         .         +       .            .            +        .             .             .     .     .       .
deleted    .    .         .         .       .            .            .        .             .             .     .     .       .
disbanded  .    .         .         .       .            .            .        .             .             .     .     .       .
blocks     .    .         .         .       .            .            .        .             .             +     +     .       +
blocks_bot +    +         +         +       +            +            +        +             +             +     +     +       +
muted      .    .         .         +       +            +            .        .             .             +     .     +       +
read       +    .         .         +       +            +            +        .             .             .     .     .       +
cleared    +    .         .         +       .            .            +        .             .             .     .     .       +
answered   +    .         .         +       +            +            +        .             .             .     .     .       +
notice     +    +         +         +       +            +            +        +             +             +     +     +       +
"""
# The other routes and events, by the reason why they have no row.
NO_ROW = {
    "it shows people or settings, and nothing of a message":
        "/route /channel/subscribers /profiles /user/blocked /user/presence /group/info /group/bans /group/mutes "
        "/group/preview /device/list /room/info /channel/reads message_updates.enable message_updates.ready channel_updated "
        "message_updates.show message_updates.shown conversation_updated group_updated room_updated room_member room_left",
    "it is a write, whose answer has nothing of another message":
        "/profile/set /user/block /user/unblock /user/privacy /message/report /conversations/clearUnread "
        "/conversations/setUnread /conversations/delete /conversations/settings /conversations/read /conversations/clear "
        "/group/create /group/add /group/remove /group/unban /group/leave /group/member /group/settings /group/invite "
        "/group/join /group/disband /room/join /room/leave /messages/retention /message/event /message/syncack "
        "/message/update /message/revoke /message/reaction /message/pin /channel/read /file/upload /push/register "
        "/push/unregister /device/quit",
    "test_thread_channels.py has its readers, because rooms have no thread channels": "/channel/thread/summaries",
    "it carries the routes, and test_socket_requests.py compares its answers with those of HTTP":
        "requests.ready request request.more response response.more",
}
OPTIONS = {"clientApi": {"selfService": True}, "storage": {"sync": False},
           "customerService": {"visitorsOn": True},
           "limits": {"sendPerSecond": 0, "sendPerSecondPerUser": 0}}
numbers = itertools.count(1)


def cells(table: str = TABLE) -> dict[tuple[str, str], str]:
    """The letter for each (row, column)."""
    head, *rows = (line.split() for line in table.strip().splitlines())
    assert all(len(row) == len(head) + 1 for row in rows), "a row of the table lacks a cell"
    return {(row[0], reader): cell for row in rows for reader, cell in zip(head, row[1:], strict=True)}


def readable(raw: str) -> str:
    """The text, and whatever in it can be decoded as base64."""
    runs = (run[:len(run) // 4 * 4] for run in re.findall(r"[A-Za-z0-9+/]{8,}={0,2}", raw.replace("\\/", "/")))
    return " ".join([raw, *(base64.b64decode(run).decode(errors="replace") for run in runs)])


def erase(server: Any, uid: str) -> None:
    path = "/manager/v1/user/erase"
    assert server.call("POST", path, {"uid": uid}, port="manager")[0] == 202
    srv.wait_for(lambda: server.call("GET", f"{path}?uid={uid}", port="manager")[1]["state"] == "done", 90, "the erasure")


class Person:
    """A user with a connection and a phone, who names the channel in their own way.  Two further connections show the chat."""

    def __init__(self, server: Any, uid: str, channel: dict[str, Any]) -> None:
        self.server, self.uid, self.channel = server, uid, channel
        self.cursor = ""
        self.is_relayed = False   # the back-end makes their requests on the API port, with default arguments
        self.sign_in()

    def sign_in(self) -> None:
        visitor, room = self.uid.endswith("___vstr"), self.channel["channel_type"] == 9
        self.caller = Caller(self.server, self.uid, "any" if visitor else None)
        self.client = wkproto.login(self.server.tcp, self.uid, flag=1, token=self.caller.token)
        enable_hints(self.client, **({"changes": True} if room else {}))
        assert not room or self.client.join(self.channel["channel_id"]) == 1
        if not visitor:
            register(self.server, self.uid, device_flag=0)
        self.showing = [] if room else [self.connect_showing(reads) for reads in (True, False)]

    def connect_showing(self, reads: bool) -> Any:
        client = wkproto.login(self.server.tcp, self.uid, flag=1, device=f"shows-{reads}", token=self.caller.token)
        enable_hints(client)
        assert show(client, [{**self.channel, "reads": reads}]) == {"count": 1}
        return client

    def close(self) -> None:
        for client in self.client, *self.showing:
            client.close()

    def await_page(self, word: str) -> None:
        for client in self.showing:
            srv.wait_for(lambda: client.ping() and word in repr(client.kept), 60, f"a page for {self.uid}")  # noqa: B023

    def ask(self, path: str, **body: Any) -> tuple[int, str]:
        if self.is_relayed:
            status, answer = self.server.post(path, {**taken(path, {**self.channel, "login_uid": self.uid, "uid": self.uid}), **body})
            return status, json.dumps(answer)
        status = self.caller.call(path, {**taken(path, self.channel), **body})[0]
        return status, self.caller.raw.decode()

    def frames(self, pattern: str) -> list[tuple[int, str]]:
        return [(200, repr(one)) for one in self.client.kept if re.fullmatch(pattern, one.get("event", one["type"]))]


class Content:
    """One message of each kind.  Every marker is a word that occurs nowhere else."""

    def __init__(self, author: User, name: str) -> None:
        self.author, self.name = author, f"{name}{next(numbers)}x"
        self.ids: dict[str, str] = {}
        self.seqs: dict[str, int] = {}
        self.files: dict[str, str] = {}

    def mark(self, kind: str) -> str:
        return self.name + kind + "z"

    def markers(self) -> dict[str, str]:
        kinds = "text reply pinned edit delta late snapshot custom end reaction command".split()
        return {**{kind: self.mark(kind) for kind in kinds}, "id": self.ids["text"],
                **{kind + " file": file.split("/")[-1][:24] for kind, file in self.files.items()}}

    def say(self, kind: str, words: str = "", **more: Any) -> None:
        sent = self.author.ok("/message/send", from_uid=self.author.uid, wait=1, client_msg_no=self.name + kind, **{
            "payload": base64.b64encode(text(f"needle {self.mark(kind)} {words}").encode()).decode(),
            "header": {"red_dot": 1}, **more})
        sent = sent.get("data", sent)
        self.ids[kind], self.seqs[kind] = str(sent["message_id"]), sent["message_seq"]

    def attach(self, kind: str) -> None:
        target = self.author.ok("/file/upload", size=1, content_type="a/b", for_message=kind == "text")
        assert put(target, b"f").status == 200
        self.files[kind] = target["file_id"]
        self.say(kind, self.files[kind])

    def event(self, kind: str, payload: Any, **more: Any) -> None:
        self.author.ok("/message/event", from_uid=self.author.uid, client_msg_no=self.name + "stream",
                       event_id=f"e{next(numbers)}", event_type=kind, payload=payload, **more)

    def begin(self, command: bool = True) -> None:
        if command:
            self.say("command", header={"sync_once": 1})
        self.say("stream", is_stream=1)
        self.event("stream.delta", {"kind": "text", "delta": f"needle {self.mark('delta')} "})
        self.attach("pinned")
        self.author.ok("/message/pin", message_id=self.ids["pinned"], on=True)
        self.attach("text")
        self.say("reply", topic=f"re:{self.seqs['text']}", setting=wkproto.TOPIC)

    def go_on(self) -> None:
        self.event("stream.delta", {"kind": "text", "delta": self.mark("late")})
        self.event("stream.snapshot", {"kind": "text", "text": self.mark("snapshot")}, event_key="notes")
        self.event("cited", {"source": self.mark("custom")}, event_key="sources")
        secret = {"kind": "text", "delta": self.mark("private")}
        self.event("stream.delta", secret, event_key="tool", visibility="private")
        self.event("stream.delta", secret, event_key="tool")
        self.author.ok("/message/reaction", message_id=self.ids["text"], emoji=self.mark("reaction"), on=True)
        self.author.ok("/message/update", **edit(self.ids["text"], text(f"needle {self.mark('edit')} {self.files['text']}")))
        self.event("stream.close", {"snapshot": {"kind": "text", "text": " ".join(
            ["needle", *map(self.mark, ("delta", "late", "end"))])}})
        self.event("stream.finish", {"snapshot": {"kind": "text", "text": self.mark("private") + " end"}}, event_key="tool")


# ---- readers ----

@dataclass(frozen=True)
class Reader:
    channel_type: int
    change: Callable[["Scene"], Any]   # hides what has been written so far
    member: bool = True                # from the start
    reads_on: bool = True              # what is written after the change
    purges: bool = False               # The change removes the old messages for the author too.


def add(s: "Scene") -> None:
    s.backend.ok("/channel/subscriber_add", subscribers=[s.reader.uid])


def remove(s: "Scene") -> None:
    s.backend.ok("/channel/subscriber_remove", subscribers=[s.reader.uid])


def come_back(s: "Scene") -> None:
    remove(s)
    add(s)


def fill_room(s: "Scene") -> None:
    for i in range(200):
        s.backend.send(str(i))


def start_anew(s: "Scene") -> None:
    erase(s.server, s.reader.uid)
    s.reader.close()
    s.reader.sign_in()


def delete_and_start_anew(s: "Scene") -> None:
    s.reader.caller.ok("/conversations/delete", **s.reader.channel)
    start_anew(s)


def reuse_id(s: "Scene") -> None:
    """Another group gets the id.  It shows its whole history, and only the author is in both."""
    s.backend.ok("/channel/delete")
    s.backend.ok("/channel", subscribers=[s.author.uid, *([s.reader.uid] if s.kind.reads_on else [])], history="all")
    assert s.server.post("/group/member", {**s.author.channel, "member": s.author.uid, "role": "owner"})[0] == 200


READERS = {
    "newcomer": Reader(2, add, member=False),
    "returner": Reader(2, come_back),
    "cleared": Reader(2, lambda s: s.reader.caller.ok("/conversations/clear", **s.reader.channel, message_seq=s.old.seqs["reply"])),
    "left": Reader(2, remove, reads_on=False),
    "banned": Reader(2, lambda s: s.backend.ok("/channel/blacklist_add", uids=[s.reader.uid]), reads_on=False),
    "visitor": Reader(9, fill_room, member=False),
    "erased": Reader(1, start_anew),
    "deleter": Reader(1, delete_and_start_anew),
    "heir": Reader(2, reuse_id, member=False, purges=True),
    "former": Reader(2, reuse_id, reads_on=False, purges=True),
}


class Scene:
    def __init__(self, server: Any, pushed: Pushed, name: str, kind: Reader | None = None) -> None:
        self.server, self.pushed, self.name, self.kind = server, pushed, name, kind or READERS[name]
        channel_type = self.kind.channel_type
        author, uid = f"author-{name}", name + ("___vstr" if channel_type == 9 else "")
        named = [{"channel_id": other if channel_type == 1 else f"of-{name}", "channel_type": channel_type} for other in (uid, author)]
        self.backend = User(server, author, **named[0])
        if channel_type == 2:
            self.backend.ok("/channel", subscribers=[author, *([uid] if self.kind.member else [])], history="joined")
        if channel_type == 9:
            self.backend.ok("/channel", open=1)
        if channel_type != 1:
            role = "admin" if channel_type == 9 else "owner"
            assert server.post("/group/member", {**named[0], "member": author, "role": role})[0] == 200
        self.author, self.reader = Person(server, author, named[0]), Person(server, uid, named[1])
        self.old, self.new = Content(self.backend, "old"), Content(self.backend, "new")
        self.contents = [self.old]
        self.pushes_before = 0

    def close(self) -> None:
        self.author.close()
        self.reader.close()

    def settle(self, reads: bool) -> None:
        """Until all that was written has arrived.  A channel's events arrive in order."""
        number = f"settle{next(numbers)}"
        self.backend.send(number, client_msg_no=number, header={"no_persist": 1})
        assert self.author.client.wait("RECV", 60, clientMsgNo=number)
        if not reads:
            User(self.server, "somebody", channel_id=self.reader.uid, channel_type=1).send(
                number, client_msg_no=number, header={"no_persist": 1})
        assert all(client.wait("RECV", 60, clientMsgNo=number) for client in (self.reader.client, *self.reader.showing))

    def await_push(self, content: Content, kind: str) -> None:
        if self.kind.channel_type != 9:
            srv.wait_for(lambda: content.ids[kind] in self.pushed.named(self.reader.uid), 60, f"the push of {self.name}")

    def begin(self) -> None:
        self.author.cursor = self.author.caller.ok("/channel/messageupdates", **self.author.channel)["next_update_cursor"]
        self.old.begin(command=self.name != "cleared")   # commands are no part of what a user clears
        self.settle(self.kind.member or self.kind.channel_type == 9)
        if self.kind.member:
            self.await_push(self.old, "reply")

    def change(self) -> None:
        self.kind.change(self)
        self.settle(self.kind.reads_on)
        for client in self.reader.client, *self.reader.showing:
            client.kept.clear()
        self.pushes_before = len(self.pushed.accepted)
        status, raw = self.reader.ask("/channel/messageupdates")
        self.reader.cursor = json.loads(raw)["next_update_cursor"] if status == 200 else ""

    def go_on(self) -> None:
        if not self.kind.purges:
            self.old.go_on()
        self.new.begin()
        self.new.go_on()
        self.contents.append(self.new)
        if self.kind.channel_type != 9:
            self.cause_pages()
        self.settle(self.kind.reads_on)
        if self.kind.reads_on:
            self.await_push(self.new, "stream")
        if self.kind.channel_type == 9:   # a room's changes are collected first
            srv.wait_for(lambda: self.reader.client.ping() and self.new.mark("edit") in readable(repr(self.reader.client.kept)))

    def cause_pages(self) -> None:
        """Pages are collected, so the first changes share one.  The last gets a page of its own, which has nothing hidden."""
        self.backend.ok("/channel/read", message_seq=self.new.seqs["reply"])
        for emoji, contents in ("shared", [self.new] if self.kind.purges else self.contents), ("alone", [self.new]):
            for content in contents:
                self.backend.ok("/message/reaction", message_id=content.ids["reply"], emoji=emoji + content.name, on=True)
            self.author.await_page(emoji + self.new.name)
        if self.kind.reads_on:
            self.reader.await_page("alone" + self.new.name)

    def await_index(self) -> None:
        for node in getattr(self.server, "nodes", [self.server]) if self.kind.channel_type != 9 else []:
            caller = Caller(node, self.author.uid, self.author.caller.token)
            for word in self.new.mark("edit"), self.new.mark("end"):
                srv.wait_for(lambda: caller.ok(SEARCH, payload={"content": word})["total"], 60, "the index")  # noqa: B023

    def hidden(self) -> dict[str, str]:
        markers = {**self.old.markers(), "private lane": self.old.mark("private")}
        if self.new in self.contents:
            markers["private lane of a visible message"] = self.new.mark("private")
            markers.update({} if self.kind.reads_on else {"later " + kind: word for kind, word in self.new.markers().items()})
        return markers


# ---- outlets ----

Answers = list[tuple[int, str]]


@dataclass(frozen=True)
class Outlet:
    names: str                                   # its routes or events
    read: Callable[[Scene, Person], Answers]
    carries: str = ""                            # old markers that the author finds there, in a group


def route(path: str, carries: str, body: Callable[[Person, Content], dict[str, Any]]) -> Outlet:
    """One request about the old content, and one about the new."""
    return Outlet(path, lambda s, p: [p.ask(path, **body(p, content)) for content in s.contents], carries)


def whole(path: str, carries: str, body: Callable[[Person], dict[str, Any]]) -> Outlet:
    return Outlet(path, lambda s, p: [p.ask(path, **body(p))], carries)


def live(names: str, carries: str, pattern: str) -> Outlet:
    return Outlet(names, lambda s, p: p.frames(pattern), carries)


def reactors(s: Scene, p: Person) -> Answers:
    """The answer only lists users, so it counts as the reaction's marker."""
    answers = [(p.ask("/message/reactions", message_id=c.ids["text"], emoji=c.mark("reaction")), c) for c in s.contents]
    return [(status, raw + c.mark("reaction") * (s.author.uid in raw)) for (status, raw), c in answers]


def files(s: Scene, p: Person) -> Answers:
    answers = [p.ask("/file/links", file_ids=[file]) for content in s.contents for file in content.files.values()]
    for link in (json.loads(raw)["links"][0] for status, raw in answers if status == 200):
        assert fetch(link["url"])[::2] == (200, b"f"), link
    return answers


def unread(s: Scene, p: Person) -> Answers:
    """The total stands for the new messages if it counts exactly those, and for an old one if it counts more."""
    status, raw = p.ask("/conversations/unread")
    count, visible = json.loads(raw).get("total", 0), 4 * (s.new in s.contents and s.kind.reads_on)
    return [(status, raw + s.old.mark("text") * (count > visible) + s.new.mark("text") * (0 < count == visible))]


def pages(s: Scene, p: Person) -> Answers:
    """What the connections get that show the chat.  A receipt counts as content."""
    events = [repr(one) for client in p.showing for one in client.kept if one.get("event") == "messages_changed"]
    return [(200, raw + s.new.mark("text") * ('"reads":[{' in raw)) for raw in events]


def notifications(s: Scene, p: Person) -> Answers:
    return [(200, json.dumps(event)) for event in s.pushed.accepted[s.pushes_before:]
            if any(device["uid"] == p.uid for device in event["devices"])]


PAGE = {"limit": 300, "include": ["reactions"], "event_summary_mode": "full"}
ALL = "edit reply pinned delta late end snapshot reaction private"
OUTLETS = {
    "history": whole("/channel/messagesync", ALL, lambda p: PAGE),
    "main": whole("/channel/messagesync", "edit pinned end", lambda p: {**PAGE, "view": "main"}),
    "thread": route("/channel/messagesync", "reply", lambda p, c: {**PAGE, "view": "thread", "root_seq": c.seqs["text"]}),
    "pins": whole("/channel/messagesync", "pinned", lambda p: {**PAGE, "view": "pinned"}),
    "batch": whole("/channel/messagesyncbatch", "edit pinned end", lambda p: {"items": [{**p.channel, "limit": 100}]}),
    "lookup": route("/messages", "edit reply pinned end", lambda p, c: {
        "message_seqs": list(c.seqs.values()), "message_ids": [int(i) for i in c.ids.values()],
        "client_msg_nos": [c.name + kind for kind in c.ids]}),
    "updates": whole("/channel/messageupdates", "edit reaction end id", lambda p: {
        "update_cursor": p.cursor, "include": ["reactions", "streams", "pins", "deletions"]}),
    "lanes": route("/message/eventsync", "end snapshot custom private", lambda p, c: {
        "client_msg_no": c.name + "stream", "from_uid": c.author.uid, "include_private": 1}),
    "reactors": Outlet("/message/reactions", reactors, "reaction"),
    "files": Outlet("/file/links", files, "text_file pinned_file"),
    "file_list": whole("/file/list", "text_file pinned_file", lambda p: {}),
    "search": Outlet(SEARCH, lambda s, p: [(p.caller.call(SEARCH, {"payload": {"content": "needle"}, "limit": 100})[0],
                                            p.caller.raw.decode())], "edit reply pinned end"),
    "commands": whole("/message/sync", "command", lambda p: {"limit": 100}),
    "sync": whole("/conversation/sync", "edit reply pinned", lambda p: {"msg_count": 100}),
    "chosen": whole("/conversation/syncByChannels", "edit reply pinned", lambda p: {"channels": [p.channel], "msg_count": 100}),
    "list": whole("/conversation/list", "", lambda p: {}),
    "retry": whole("/conversation/retry", "", lambda p: {"channels": [p.channel]}),
    "unread": Outlet("/conversations/unread", unread),
    "messages": live("", "text reply pinned", "RECV"),
    "streams": live("stream.open stream.delta stream.snapshot stream.finish stream.close stream.cancel stream.error",
                    "delta late snapshot custom end private", r"stream\..*|cited"),
    "hints": live("message_updated", "id", "message_updated"),
    "changes": live("messages_changed", "", "messages_changed"),
    "pages": Outlet("messages_changed", pages, "edit reply reaction id"),
    "push": Outlet("", notifications),
}


def cell_of(s: Scene, answers: Answers) -> str:
    """The letter for TABLE, or the hidden content that has reached the reader."""
    got = readable(" ".join(raw for _, raw in answers))
    leaked = {kind for kind, marker in s.hidden().items() if marker in got}
    if leaked:
        return "p" if leaked <= {"pinned", "pinned file"} else "shows " + ", ".join(sorted(leaked))
    assert all(status in (200, 401, 403, 404) for status, _ in answers), (s.name, answers)
    if s.new in s.contents and any(marker in got for marker in s.new.markers().values()):
        return "+"
    return "x" if answers and all(status != 200 for status, _ in answers) else "."


def check_table(test: Any, store: dict[str, Any]) -> None:
    """On what test.serve gives: a server or a cluster.  `store` is the section `files`."""
    pushed = Pushed(test)
    server = client_api.serve(test, {**OPTIONS, "files": store, "push": {"httpAddr": pushed.url}})
    scenes = [Scene(server, pushed, name) for name in READERS]
    expected, wrong = cells(), {}
    for s in scenes:
        test.addCleanup(s.close)
        s.begin()
        s.change()
        for name, outlet in OUTLETS.items():   # while the newest message is a hidden one
            cell = cell_of(s, outlet.read(s, s.reader))
            if cell not in (".", "x", expected[name, s.name]):
                wrong[name, s.name, "at first"] = cell
        s.go_on()
    for s in scenes:
        s.await_index()
        for name, outlet in OUTLETS.items():
            cell = cell_of(s, outlet.read(s, s.reader))
            if cell != expected[name, s.name]:
                wrong[name, s.name, "at last"] = cell
        cell = cell_of(s, s.reader.frames(".*"))
        if cell not in "+.":
            wrong["any frame", s.name, "at last"] = cell
    test.assertEqual({**wrong, **relayed_mistakes(scenes)}, {})
    for s in scenes:
        if s.name in ("newcomer", "erased"):
            check_author_finds_markers(test, s)


def relayed_mistakes(scenes: list[Scene]) -> dict[tuple[str, str, str], str]:
    """A back-end that names a reader gets what they get.  That holds for readers who can sign in as users."""
    expected, wrong = cells(), {}
    for s in scenes:
        if s.name in ("newcomer", "returner", "cleared", "left", "banned", "erased", "deleter"):
            s.reader.is_relayed = True
            for name, outlet in OUTLETS.items():
                cell = cell_of(s, outlet.read(s, s.reader))
                if cell != expected[name, s.name]:
                    wrong[name, s.name, "through the back-end"] = cell
    return wrong


def check_author_finds_markers(test: Any, s: Scene) -> None:
    """Proves that the markers can be found, and that the other user of an erased one's chat keeps their view."""
    markers = {kind.replace(" ", "_"): marker for kind, marker in s.hidden().items()}
    markers["private"] = s.old.mark("private")
    missing = {}
    for name, outlet in OUTLETS.items():
        got = readable(" ".join(raw for _, raw in outlet.read(s, s.author)))
        missing[name] = [kind for kind in outlet.carries.split() if markers[kind] not in got]
    test.assertEqual({name: kinds for name, kinds in missing.items() if kinds}, {}, s.name)
