"""Helpers for tests of threads.  They work on a server and on a cluster."""
from updates import ROOM, b64

SYNC = "/channel/messagesync"


def say(server, root=None, text="hi", uid="ann", **more):
    """Sends to the room, in the thread of root if there is one.  Returns the message_seq."""
    body = {**ROOM, "from_uid": uid, "payload": b64(text), "wait": 1, "topic": f"re:{root}" if root else "", **more}
    status, answer = server.post("/message/send", body)
    assert status == 200, answer
    return answer["data"]["message_seq"]


def seqs(messages):
    return [message["message_seq"] for message in messages]


def pages(reader, up, limit, **view):
    """All pages of a view, in the order of reading."""
    start = int(up)
    while True:
        page = reader.ok(SYNC, **ROOM, **view, start_message_seq=start, pull_mode=int(up), limit=limit, include=["threads"])
        assert len(page["messages"]) <= limit and seqs(page["messages"]) == sorted(seqs(page["messages"])), page
        yield page
        if not page["more"]:
            return
        following = page["through_seq"] + (1 if up else -1)
        assert following > 0 and (following > start if up else not start or following < start), (start, page)
        start = following


def whole(reader, up=True, limit=100, **view):
    found = list(pages(reader, up, limit, **view))
    return [message for page in (found if up else reversed(found)) for message in page["messages"]]


def outline(reader):
    """The main view as {message_seq: the number of its replies}."""
    return {message["message_seq"]: message.get("thread", {}).get("count", 0) for message in whole(reader, view="main")}


def check_views_equal_history(test, reader, limits=(1, 3, 100)):
    """The main view and the threads reached from it hold each message of the plain history once, and unchanged."""
    plain = reader.ok(SYNC, **ROOM, limit=1000)
    test.assertFalse(plain["more"])
    for up, limit in ((up, limit) for up in (True, False) for limit in limits):
        reached = whole(reader, up, limit, view="main")
        for message in reached:     # it grows, because a reply can have replies
            if thread := message.pop("thread", None):
                replies = whole(reader, up, limit, view="thread", root_seq=message["message_seq"])
                test.assertEqual(thread, {"count": min(len(replies), 100), "last_seq": replies[-1]["message_seq"]})
                reached += replies
        test.assertEqual(sorted(reached, key=lambda message: message["message_seq"]), plain["messages"], (up, limit))
