"""Compares what was acknowledged since the last look with what every node has stored and what everybody
got.  Nobody sends meanwhile, and every SEND was answered: the three are the same, or something is wrong."""
import time

from people import page

SETTLE_S, PUSH_S = 40, 3
LEADER_S = 2    # a node refuses a SEND that has waited so long for a leader, even if its client has gone


def wait_for(check, seconds):
    """The last answer of `check`: "" as soon as it finds nothing wrong."""
    end = time.monotonic() + seconds
    while True:
        wrong = check()
        if not wrong or time.monotonic() > end:
            return wrong
        time.sleep(0.1)


def order(expected):
    """A sender's messages stand in the order in which they were sent, but for those that were refused once:
    what followed them was stored before they were sent again."""
    last = {}
    for message in expected:
        n = int(message.number.rsplit("-", 1)[1])
        if not message.refused and not (message.abandoned and message.acked - message.first >= LEADER_S):
            if n < last.get(message.sender, 0):
                yield "%s is behind %s-%d" % (message.number, message.sender, last[message.sender])
            last[message.sender] = n


def unbroken(connection, pushed, expected, person):
    """Of what was sent after the login each message came once and in order, or the connection was closed
    before the next one.  Older ones may come, too: who has just logged in reads them anyway."""
    owed = {m.seq: m for m in expected if m.first > connection.since}
    last, seen, late = 0, set(), []
    for seq in pushed:
        if seq in owed and owed[seq].sender == person.uid:
            yield "got its own message %d" % seq
        elif seq in owed and seq not in seen and seq < last:
            late.append((seq, last))
        seen.add(seq)
        last = max(last, seq)
    if late:
        yield "got %d messages late, first number %d after %d" % (len(late), *late[0])
    if not connection.closed.is_set() and expected:
        last = expected[-1].seq
    lacks = [m.seq for m in owed.values() if m.seq <= last and m.seq not in seen and m.sender != person.uid]
    if lacks:
        sent = owed[lacks[0]].first
        yield "went on without %r, sent at 0 (Unix time %.3f)\n    %s" % (
            lacks, time.time() - time.monotonic() + sent, connection.tell(owed[lacks[0]].channel, sent))


def difference(history, expected):
    if history is None:
        return "no answer"
    lost, more = sorted(set(expected) - set(history)), sorted(set(history) - set(expected))
    return "%d messages of %d; lacks %r, has %r" % (len(history), len(expected), lost[:10], more[:10])


class Checker:
    def __init__(self, chat):
        self.chat = chat
        self.base = dict.fromkeys(chat.channels, 0)     # up to here everything was compared
        self.messages = self.repeated = 0

    def look(self):
        """What is wrong, as lines; afterwards people go on."""
        self.chat.silence.set()
        try:
            wrong = wait_for(self.unanswered, SETTLE_S)
            if wrong:
                return [wrong]
            found = []
            for channel in self.chat.channels:
                found += self.compare(channel)
            self.chat.forget(self.base)
            return found
        finally:
            self.chat.silence.clear()

    def unanswered(self):
        waiting = self.chat.waiting()
        return "%d SENDs get no answer, %s to %s" % (len(waiting), waiting[0].number, waiting[0].channel) if waiting else ""

    def compare(self, channel):
        base, expected = self.base[channel], sorted(self.chat.book[channel], key=lambda m: m.seq)
        rows = [(m.seq, m.number) for m in expected]
        wrong = list(order(expected))
        if [seq for seq, _ in rows] != list(range(base + 1, base + 1 + len(rows))):
            wrong.append("acknowledged numbers are %r" % (rows,))
        for node in self.chat.nodes:
            history = self.history(node, channel, base + 1)
            if history != rows:
                wrong.append("node %s has %s" % (node.host, difference(history, rows)))
        for person in self.chat.people:
            if channel in person.synced:
                wrong += ["%s %s" % (person.uid, text) for text in self.received(person, channel, expected)]
        self.base[channel] += len(rows)
        self.messages += len(rows)
        return ["%s after number %d: %s" % (channel, base, text) for text in wrong]

    def history(self, node, channel, start):
        reader, found = (channel[0][0] if channel[1] == 1 else "reader0"), []
        while True:
            rows = page(node, reader, channel, start + len(found))
            if rows is None:
                return None
            found += rows
            if len(rows) < 1000:
                return found

    def received(self, person, channel, expected):
        others = {m.seq for m in expected if m.sender != person.uid}
        gone = wait_for(lambda: sorted(others - person.knows(channel)), SETTLE_S)
        if gone:
            sent = {m.seq: m for m in expected}
            began = sent[gone[0]].first
            yield "never got %r, sent at 0, acknowledged at %.2f\n    %s" % (
                gone, sent[gone[0]].acked - began, "\n    ".join(c.tell(channel, began) for c in person.connections))
        for connection in list(person.connections):
            def pushed():
                return [seq for seq, _ in list(connection.got[channel]) if seq > self.base[channel]]
            # A sync may have brought the last messages before their push; a gap stays one.
            for text in wait_for(lambda: list(unbroken(connection, pushed(), expected, person)), PUSH_S):
                yield "at node %s %s" % (connection.node.host, text)
            numbers = pushed()
            self.repeated += len(numbers) - len(set(numbers))
