"""What connections get of a chat's changes, by what they say they show.  test/cluster uses it too."""
import base64
import itertools
import json
from typing import Any

import server as srv
import wkproto
from client_api import Caller
from updates import User, edit, enable_hints, show

numbers = itertools.count(1)
Event = dict[str, Any]


class Listener:
    """A connection with hints.  `channels` is what it shows; without them it says nothing."""

    def __init__(self, test: Any, node: Any, caller: Caller, channels: list[Event] | None = None, **enable: Any) -> None:
        self.client = wkproto.login(node.tcp, caller.uid, flag=1, device=f"d{next(numbers)}", token=caller.token)
        test.addCleanup(self.client.close)
        enable_hints(self.client, **enable)
        if channels is not None:
            test.assertEqual(show(self.client, channels), {"count": len(channels)})

    def events(self, *names: str) -> list[Event]:
        assert self.client.ping()
        return [{**json.loads(one["data"]), "event": one["event"], "id": one["id"]}
                for one in self.client.kept if one.get("event") in names]

    def hints(self) -> set[tuple[str, str]]:
        return {(one["event"], one["id"]) for one in self.events("message_updated", "channel_updated")}

    def pages(self) -> list[Event]:
        return self.events("messages_changed")

    def await_page(self, word: str) -> Event:
        found: list[Event] = srv.wait_for(lambda: [page for page in self.pages() if word in json.dumps(page)], 60, f"a page with {word}")
        return found[-1]

    def follow(self, cursor: str) -> str:
        """Applies the pages as the manual says, and returns the revision.  A gap fails."""
        revision = cursor[:16]
        for page in self.pages():
            if page["to"] > revision:
                assert page["from"] <= revision, (revision, self.pages())
                revision = page["to"]
        return revision


class Chat:
    """A group of ann and ben, or their direct chat, with one message.  `channel` is ben's name for it."""

    def __init__(self, server: Any, channel_type: int) -> None:
        n = next(numbers)
        ann, ben = f"ann{n}", f"ben{n}"
        names = (ben, ann) if channel_type == 1 else (f"team{n}",) * 2
        self.ann = User(server, ann, channel_id=names[0], channel_type=channel_type)
        self.ben = User(server, ben, channel_id=names[1], channel_type=channel_type)
        self.channel, self.caller = self.ben.channel, Caller(server, ben)
        if channel_type == 2:
            self.ann.ok("/channel", subscribers=[ann, ben])
        self.message = self.ann.send("first", header={"red_dot": 1})

    def cursor(self) -> str:
        return str(self.caller.ok("/channel/messageupdates", **self.channel)["next_update_cursor"])

    def edit(self, text: str, version: int = 0) -> str:
        self.ann.ok("/message/update", **edit(self.message, text, version))
        return base64.b64encode(text.encode()).decode()


def check_audiences(test: Any, server: Any, node: Any, channel_type: int) -> None:
    """A receipt, a reaction and an edit, with ben's connections on `node`."""
    chat = Chat(server, channel_type)
    silent, in_rooms = Listener(test, node, chat.caller), Listener(test, node, chat.caller, changes=True)
    elsewhere, plain, receipts = (Listener(test, node, chat.caller, shown) for shown in (
        [{**chat.channel, "channel_id": "other", "reads": True}], [chat.channel], [{**chat.channel, "reads": True}]))
    cursor = chat.cursor()

    chat.ann.ok("/channel/read", message_seq=1)
    test.assertEqual(receipts.await_page(f'"uid": "{chat.ann.uid}"')["reads"], [{"message_seq": "1", "uid": chat.ann.uid}])
    chat.ben.ok("/message/reaction", message_id=chat.message, emoji="like", on=True)
    test.assertEqual(plain.await_page("like")["updates"][0]["reactions"], [{"count": 1, "emoji": "like", "uids": [chat.ben.uid]}])
    payload = chat.edit("second")
    [read] = chat.caller.ok("/channel/messageupdates", **chat.channel, update_cursor=cursor)["updates"]
    for one in plain, receipts:
        page = one.await_page(payload)
        [row] = page["updates"]
        test.assertEqual({key: page[key] for key in chat.channel}, chat.channel)
        test.assertEqual(row.pop("header"), {"red_dot": read["header"]["red_dot"]})
        test.assertEqual({key: read[key] for key in row.keys() - {"reactions"}}, {key: row[key] for key in row.keys() - {"reactions"}})
        test.assertEqual(one.follow(cursor), chat.cursor()[:16])
        test.assertEqual(one.hints(), {("message_updated", "carried")})
    test.assertEqual([page for page in plain.pages() if page.get("reads")], [])
    for one, names in (silent, {"message_updated", "channel_updated"}), (in_rooms, {"message_updated", "channel_updated"}), (elsewhere, {"message_updated"}):
        srv.eventually(lambda: test.assertEqual((one.hints(), one.pages()), ({(name, name) for name in names}, [])))  # noqa: B023
