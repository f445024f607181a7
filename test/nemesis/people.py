"""People who chat while nodes fail, as a careful client does: what is not acknowledged goes again in its
order under the same client_msg_no, on another node if need be; after each login they sync."""
import collections
import http.client
import random
import threading
import time

import wkproto

ANSWER_S = 12                       # a node that owes an answer for longer is left
REFUSED_MAX = 5                     # so is one that refuses so many SENDs
BURST, WINDOW = 4, 16
STAY_S = 30                         # about as long a connection is kept


def ask(node, path, body, timeout=ANSWER_S):
    """The answer of an API call; None when there is none, or it is an error."""
    try:
        status, answer = node.post(path, body, timeout)
    except (OSError, http.client.HTTPException):
        return None
    return answer if status == 200 else None


def page(node, reader, channel, start, limit=1000):
    """Stored messages from number `start`: [(seq, client_msg_no)]; None when the node does not answer."""
    name, kind = channel
    if kind == 1:
        name = next(p for p in name if p != reader)
    answer = ask(node, "/channel/messagesync", {"login_uid": reader, "enforce": False, "channel_id": name, "channel_type": kind,
                                                "start_message_seq": start, "pull_mode": 1, "limit": limit})
    return None if answer is None else [(m["message_seq"], m["client_msg_no"]) for m in answer["messages"]]


class Message:
    """A SEND until it is acknowledged."""
    __slots__ = ("number", "channel", "sender", "first", "acked", "seq", "refused", "last", "tries", "abandoned")

    def __init__(self, number, channel, sender):
        self.number, self.channel, self.sender = number, channel, sender
        self.first, self.acked, self.seq = time.monotonic(), None, None
        self.refused, self.last, self.tries = False, 0, 0
        self.abandoned = False      # its connection ended, while that node went on with it


class Connection(wkproto.Client):
    """One login.  `got`: what was pushed, by channel, in the order in which it came."""

    def __init__(self, person, node):
        self.person, self.node, self.since, self.left, self.refused = person, node, None, False, 0
        self.got, self.asked, self.ended = collections.defaultdict(list), {}, None
        self.process = node.process
        super().__init__(node.tcp, person.uid)

    def read(self):
        super().read()
        self.ended = time.monotonic()

    def tell(self, channel, since):
        """What it was and what it got of the channel, with seconds after `since`."""
        numbers = [seq for seq, _ in self.got[channel]]
        return "node %s from %.2f to %s got %s" % (
            self.node.host, (self.since or 0) - since, self.ended and "%.2f" % (self.ended - since), numbers)

    def take(self, one):
        if one["type"] == "RECV":
            self.recvack(one)
            channel = (one["channelId"], 2)
            if one["channelType"] == 1:
                channel = (tuple(sorted((one["channelId"], self.person.uid))), 1)
            self.got[channel].append((one["messageSeq"], one["clientMsgNo"]))
        elif one["type"] == "SENDACK":
            self.person.answered(self, one)
        else:
            self.inbox.put(one)

    def leave(self):
        """`left`: it was not the server that ended it."""
        self.left = not self.closed.is_set()
        self.close()


class Person(threading.Thread):
    def __init__(self, chat, uid, home, channels, seed):
        super().__init__(daemon=True)
        self.chat, self.uid, self.home, self.channels = chat, uid, home, channels
        self.rng, self.n, self.lock = random.Random(seed), 0, threading.Lock()
        self.open = collections.OrderedDict()       # number -> Message, in the order of the first SEND
        self.again = threading.Event()
        self.connections = []
        self.synced = {c: set() for c in chat.heard_by(uid)}    # numbers that were read
        self.seen = dict.fromkeys(self.synced, 0)               # nothing up to here is missing

    # ---- one connection after the other ---------------------------------------------------------------
    def run(self):
        turn, last = self.home, dict(self.seen)
        while not self.chat.ending.is_set():
            nodes = list(self.chat.nodes)           # some may come and go
            node = nodes[turn % len(nodes)]
            turn += 1
            connection = self.login(node)
            if not connection:
                time.sleep(0.05)
                continue
            with self.lock:
                self.connections.append(connection)
            if self.sync(connection, last):         # else the next sync begins where this one did
                self.talk(connection)
                last = {channel: max(self.knows(channel), default=self.seen[channel]) for channel in self.synced}
            if not self.chat.ending.is_set():
                connection.leave()
                self.doubt(connection)
                if not connection.left:
                    self.chat.closed.append(connection.process)

    def login(self, node):
        if not node.alive():
            return None
        try:
            connection = Connection(self, node)
        except OSError:
            return None
        ack = connection.wait("CONNACK", 5)
        if ack is None or ack["reasonCode"] != 1:
            connection.leave()
            return None
        connection.since = time.monotonic()
        return connection

    def sync(self, connection, last):
        """Reads what came after the last one of the earlier connections; False when this one ends first."""
        for channel, at in last.items():
            at += 1
            while True:
                found = page(connection.node, self.uid, channel, at)
                if connection.closed.is_set() or (found is None and not connection.node.alive()):
                    return False
                if found is None:
                    if time.monotonic() > connection.since + ANSWER_S:
                        return False
                    time.sleep(0.1)
                    continue
                self.synced[channel].update(seq for seq, _ in found)
                if len(found) < 1000:
                    break
                at = found[-1][0] + 1
        return True

    def doubt(self, connection):
        """Where SENDs were refused, others may have been whose answers never came."""
        with self.lock:
            for message in self.open.values():
                message.refused |= connection.refused > 0
                message.abandoned |= connection.process.poll() is None

    # ---- sending ----------------------------------------------------------------------------------------
    def talk(self, connection):
        self.again.set()                            # what an earlier connection left open
        while not self.chat.ending.is_set() and not connection.closed.is_set():
            try:
                if self.again.is_set():
                    self.repeat(connection)
                if self.overdue(connection) or self.rng.random() < self.chat.pause / STAY_S:
                    return
                if self.channels and len(self.open) < WINDOW:
                    self.burst(connection)
            except OSError:
                return
            time.sleep(self.chat.pause * (0.5 + self.rng.random()))

    def overdue(self, connection):
        with self.lock:
            first = next(iter(self.open.values()), None)
        if connection.refused >= REFUSED_MAX:
            return True
        if first:
            return time.monotonic() > max(first.first, connection.since) + ANSWER_S
        return not connection.ping(ANSWER_S)

    def repeat(self, connection):
        self.again.clear()
        with self.lock:
            waiting = list(self.open.values())
        for message in waiting:
            self.send(connection, message)

    def burst(self, connection):
        channel = self.rng.choice(self.channels)
        for _ in range(self.rng.randint(1, BURST)):
            self.n += 1
            message = Message("%s-%d" % (self.uid, self.n), channel, self.uid)
            with self.lock:                         # who looks after the silence began sees it
                if self.chat.silence.is_set():
                    return
                self.open[message.number] = message
            self.send(connection, message)

    def send(self, connection, message):
        name, kind = message.channel
        if kind == 1:
            name = next(p for p in name if p != self.uid)
        with self.lock:                             # the answer finds the entry
            message.tries += 1
            message.last = connection.seq + 1
            connection.asked[message.last] = message
        connection.send(name, kind, message.number, number=message.number)

    def answered(self, connection, one):
        with self.lock:
            message = connection.asked.pop(one["clientSeq"])
            if message.acked:
                return
            if one["reasonCode"] != 1:
                message.refused = True
                connection.refused += 1
                self.chat.refused[one["reasonCode"]] += 1
                if message.last == one["clientSeq"]:    # else it was sent again since
                    self.again.set()
                return
            message.acked, message.seq = time.monotonic(), one["messageSeq"]
            self.open.pop(message.number, None)
            self.chat.acknowledged(message)

    def knows(self, channel):
        """Numbers of the messages that were read or pushed since the last `forget`."""
        with self.lock:
            return self.synced[channel].union(*[[seq for seq, _ in c.got[channel]] for c in self.connections])

    def forget(self, upto):
        """All messages up to these numbers are there."""
        with self.lock:
            self.seen.update((c, upto[c]) for c in self.seen)
            self.connections = [c for c in self.connections if not c.closed.is_set()]
            for of in [*self.synced.values(), *[c.got for c in self.connections]]:
                of.clear()


class Chat:
    """Everybody, and the book of what was acknowledged."""

    def __init__(self, nodes, seed, people=6, groups=6, pause=0.1):
        self.nodes, self.pause = nodes, pause
        self.closed = []                            # for each connection that a server ended, its process
        self.ending, self.silence, self.lock = threading.Event(), threading.Event(), threading.Lock()
        talkers = ["p%d" % i for i in range(people)]
        listeners = ["reader%d" % i for i in range(len(nodes))]
        self.members = talkers + listeners
        self.groups = [("room%d" % i, 2) for i in range(groups)]
        self.pairs = [(tuple(sorted((a, b))), 1) for a, b in zip(talkers[::2], talkers[1::2])]
        self.channels = self.groups + self.pairs
        self.book, self.refused = {c: [] for c in self.channels}, collections.Counter()
        self.people = [Person(self, uid, i, [c for c in self.heard_by(uid) if uid in talkers], "%s %s" % (seed, uid))
                       for i, uid in enumerate(self.members)]

    def heard_by(self, uid):
        return self.groups + [c for c in self.pairs if uid in c[0]]

    def acknowledged(self, message):
        with self.lock:
            self.book[message.channel].append(message)

    def waiting(self):
        """Messages that have no answer yet."""
        found = []
        for person in self.people:
            with person.lock:
                found += person.open.values()
        return found

    def forget(self, upto):
        """The book begins anew; all that it held was compared."""
        self.book = {c: [] for c in self.channels}
        for person in self.people:
            person.forget(upto)

    def start(self):
        for name, kind in self.groups:
            while ask(self.nodes[0], "/channel", {"channel_id": name, "channel_type": kind,
                                                  "subscribers": self.members}) is None:
                time.sleep(0.1)
        for person in self.people:
            person.start()

    def stop(self):
        self.ending.set()
        for person in self.people:
            person.join(ANSWER_S * 2)
            for connection in person.connections:
                connection.close()
