"""One room in each slot, to watch what retention leaves of them."""
import itertools
import zlib

from three import srv

SLOTS = 3
ROOMS = [next(name for i in itertools.count() if zlib.crc32((name := f"room{i}").encode()) % SLOTS == slot) for slot in range(SLOTS)]


def write(node: srv.Server, count: int) -> None:
    for room in ROOMS * count:
        message = {"from_uid": "ann", "channel_id": room, "channel_type": 2, "payload": "aGk=", "wait": 1}

        def send(message: dict = message) -> None:
            try:
                assert node.post("/message/send", message)[0] == 200
            except ConnectionError as error:
                raise AssertionError("the node is still starting") from error
        srv.eventually(send, 60)


def lengths(node: srv.Server) -> list[int]:
    pages = [node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": room, "channel_type": 2, "limit": 100})
             for room in ROOMS]
    return [len(page["messages"]) if status == 200 else -1 for status, page in pages]


def await_lengths(node: srv.Server, count: int) -> None:
    """Rooms that were longer show that a pass has run, and by which limit."""
    def check() -> None:
        assert (found := lengths(node)) == [count] * SLOTS, found
    srv.eventually(check, 60)


def problems(node: srv.Server) -> list[tuple[str, str]]:
    return [(p["key"], p["text"]) for p in node.call("GET", "/cluster/health")[1]["reasons"] if p["key"].startswith("retention")]
