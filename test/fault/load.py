"""What all faults are tried under: clients that send all the time, and a book of what was acknowledged."""
import base64
import collections
import mmap
import os
import pathlib
import struct
import sys
import threading
import time
import zlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "api"))
import server as srv  # noqa: E402
import wkproto  # noqa: E402

SHORT = "WKIM_FAULT_SHORT" in os.environ
LONG = "WKIM_FAULT_LONG" in os.environ
SHIM = ROOT / "build" / "test" / "fault" / "shim.so"
SLOTS = 8
# Small files: segments close, tables are flushed and merged, files are removed all the time.
OPTIONS = {"storage": {"segmentSize": "1MiB", "memtableSize": "1MiB", "logSize": "2MiB"},
           "cluster": {"slotCount": SLOTS}, "whitelistOffOfPerson": True}
SENDERS = ["sender%d" % i for i in range(4)]
PAYLOAD = b"." * 8000
ANSWER_S = 20                               # a call is answered by then, whatever became of it


def slot_of(channel):
    return zlib.crc32(channel.encode()) % SLOTS


def one_of_each_slot():
    found = {}
    for i in range(10000):
        found.setdefault(slot_of("room%d" % i), "room%d" % i)
        if len(found) == SLOTS:
            return [found[s] for s in range(SLOTS)]
    raise RuntimeError("slots without a name")


ROOMS = one_of_each_slot()                  # the room of slot i is ROOMS[i]


class Sender(threading.Thread):
    """One client; a message to each room in turn, the next one when the last one is answered.  It
    connects again for as long as the server lives."""

    def __init__(self, load, uid, pause):
        super().__init__(daemon=True)
        self.load, self.uid, self.pause, self.client, self.n = load, uid, pause, None, 0

    def run(self):
        while not self.load.ending.is_set():
            try:
                if self.client is None:
                    self.client = wkproto.login(self.load.server.tcp, self.uid)
                self.send(ROOMS[self.n % len(ROOMS)])
            except (OSError, RuntimeError):
                self.hang_up()
                self.load.ending.wait(0.2)
            self.load.ending.wait(self.pause)
        self.hang_up()

    def hang_up(self):
        if self.client:
            self.client.close()
        self.client = None

    def send(self, room):
        self.n += 1
        number, began = "%s-%s-%d" % (self.load.tag, self.uid, self.n), time.monotonic()
        ack = self.client.say(room, 2, number.encode() + PAYLOAD, ANSWER_S, number=number)
        if ack is None:
            if not self.client.closed.is_set():
                self.load.silent.append("%s after %.1f s" % (number, time.monotonic() - began))
            self.hang_up()
        elif ack["reasonCode"] == 1:
            self.load.acked[room][number] = ack["messageSeq"]
            self.load.times[room] = time.monotonic()
        else:
            self.load.refused[ack["reasonCode"]] += 1


class Load:
    """All senders of a server that runs.  acked: what every later state has to hold."""

    def __init__(self, server, acked=None, pause=0.005):
        self.server, self.ending = server, threading.Event()
        self.acked = acked if acked is not None else {r: {} for r in ROOMS}
        self.times, self.refused, self.silent = dict.fromkeys(ROOMS, 0.0), collections.Counter(), []
        self.tag = os.urandom(4).hex()      # numbers of two loads differ
        self.senders = [Sender(self, uid, pause) for uid in SENDERS]

    def __enter__(self):
        for room in ROOMS:
            status, answer = self.server.post("/channel", {
                "channel_id": room, "channel_type": 2, "subscribers": [*SENDERS, "reader"]})
            assert status == 200, answer
        for s in self.senders:
            s.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        for s in self.senders:
            s.join(ANSWER_S + 10)

    def count(self):
        return sum(len(numbers) for numbers in self.acked.values())

    def flows(self, seconds=40):
        """Every room has acknowledged a message that was sent from now on."""
        since = time.monotonic()

        def check():
            silent = [r for r in ROOMS if self.times[r] <= since]
            assert not silent, "nothing is acknowledged in %s; refused %r\n%s" % (
                silent, dict(self.refused), self.server.tail())
        srv.eventually(check, seconds)
        return time.monotonic() - since

    def until_refused(self, seconds=40):
        before = sum(self.refused.values())

        def check():
            assert sum(self.refused.values()) > before, "nothing is refused\n" + self.server.tail()
        srv.eventually(check, seconds)


def stored(server, room):
    """{client_msg_no: message_seq} of a room."""
    found, at = {}, 1
    while True:
        status, answer = server.post("/channel/messagesync", {
            "login_uid": "reader", "enforce": False, "channel_id": room, "channel_type": 2, "start_message_seq": at,
            "pull_mode": 1, "limit": 1000})
        assert status == 200, "reading %s: %d %r" % (room, status, answer)
        for m in answer["messages"]:
            assert m["client_msg_no"] not in found, "%s is there twice" % m["client_msg_no"]
            found[m["client_msg_no"]] = m["message_seq"]
            at = m["message_seq"] + 1
        if len(answer["messages"]) < 1000:
            return found


def missing(server, acked, rooms=ROOMS):
    """{room: numbers} of what was acknowledged before and is not there, or at another place."""
    out = {}
    for room in rooms:
        want = acked[room].copy()
        found = stored(server, room)
        gone = [number for number, seq in want.items() if found.get(number) != seq]
        if gone:
            out[room] = gone
    return out


def post_message(server, room, payload=PAYLOAD):
    """One SEND of a back-end: (status, answer)."""
    return server.post("/message/send", {"from_uid": "reader", "channel_id": room, "channel_type": 2,
                                         "payload": base64.b64encode(payload).decode()}, timeout=ANSWER_S)


def readyz(server):
    """(status, list of faults)"""
    status, answer = server.call("GET", "/readyz")
    return status, answer.get("faults", [])


def slots_in(faults):
    """The slots that rows of /readyz speak of."""
    out = set()
    for f in faults:
        out |= set(range(f["first_slot"], f["last_slot"] + 1))
    return out


class Faults:
    """The file that steers shim.c; `environment` is what the server needs."""
    OPERATIONS = "write", "sync", "open", "rename", "allocate", "read", "folder sync", "look", "turn", "link", "sendfile"   # look: list, is it there
    AREAS = "log", "state", "webhook-dead", "copies", "shard 0", "shard 1", "MET", "share"   # shards have only turns
    ROW = struct.Struct("=iiQ")

    def __init__(self, folder):
        assert SHIM.exists(), "%s is missing: make it" % SHIM
        self.path = pathlib.Path(folder) / "faults"
        self.path.write_bytes(bytes(4096))
        with open(self.path, "r+b") as f:
            self.map = mmap.mmap(f.fileno(), 4096)
        self.environment = {"LD_PRELOAD": str(SHIM), "WKIM_FAULTS": str(self.path)}

    def row(self, area, operation):
        return 16 + self.ROW.size * (self.AREAS.index(area) * len(self.OPERATIONS) + self.OPERATIONS.index(operation))

    def set(self, area, operation, error=0, delay_ms=0):
        self.ROW.pack_into(self.map, self.row(area, operation), error, delay_ms, 0)
        struct.pack_into("=Q", self.map, 8, 1)

    def met(self, area, operation):
        """Calls that were delayed or failed since the fault was set."""
        return self.ROW.unpack_from(self.map, self.row(area, operation))[2]

    def end(self):
        struct.pack_into("=Q", self.map, 8, 0)
        self.map[16:] = bytes(len(self.map) - 16)

    def step_clock(self, seconds):
        struct.pack_into("=q", self.map, 0, seconds * 1000)
