"""Wrong clocks for file_model.py.  None of them changes what the rules expect."""
import signal
import time
from typing import Any

from file_changes import DAY_S, WAIT_S, WRITERS, Changes
from releases import srv

HOUR_S = 3600
LINK_S = 900   # A link lasts between this time and half as much again.


class Clocks(Changes):
    def skew(self, sign: int) -> None:
        """One node's clock stays wrong until the next skew or comparison."""
        self.set_clocks(0)
        self.chance.choice(self.clocks).step_clock(sign * self.chance.randrange(HOUR_S, 400 * DAY_S))

    def skew_ahead(self) -> None:
        self.skew(1)

    def skew_back(self) -> None:
        self.skew(-1)

    def jump_ahead(self) -> None:
        """It passes the week of a file without a message."""
        seconds = self.chance.randrange(8 * DAY_S, 400 * DAY_S)
        self.jump(seconds, cluster_s=seconds)

    def jump_back(self) -> None:
        """The correction is a jump forward, so the operator ends the delay that follows it."""
        self.jump(-2 * HOUR_S, cluster_s=-2 * HOUR_S)
        self.await_clock_problems("clock_stepped")
        self.reload(clockStepDelay="0")
        self.await_clock_problems()
        self.reload(clockStepDelay="24h")

    def jump_far_back(self) -> None:
        """The cluster keeps its earlier time."""
        self.jump(-self.chance.randrange(DAY_S, 400 * DAY_S), cluster_s=0)

    def jump(self, seconds: int, cluster_s: int) -> None:
        """All clocks are wrong for a moment, in which messages with a life of an hour seem to be older than that.

        The files are uploaded first, because a bucket refuses URLs that were signed at another time.
        """
        self.set_right()
        chat, uid = self.chance.choice(self.groups), self.chance.choice(WRITERS)
        before, during, again, recalled, deleted, _ = (self.store(chat, uid, declared=True) for _ in range(6))
        first = self.send(chat, uid, [again], expire=HOUR_S)
        self.short_lived = [self.send(chat, uid, [before], expire=HOUR_S)]
        unwanted = self.send(chat, uid, [recalled])

        self.set_clocks(seconds)
        self.have_clocks_jumped = True
        if not cluster_s:
            self.await_clock_problems("clock_offset")
        self.await_time(before, cluster_s)
        self.delete_by_id(deleted)
        self.recall_message(unwanted)
        self.short_lived.append(self.send(chat, uid, [during], expire=HOUR_S))
        self.send(chat, uid, [again])
        srv.wait_for(lambda: self.state(deleted) != "deleting" or "attachments_backlog" in self.verdict(), WAIT_S, "an attempt to delete")
        self.set_clocks(0)
        self.await_time(before, 0)

        self.recall_message(first)
        if cluster_s > 0:
            self.hasten()
        self.rules.seen[f"clocks {'ahead' if seconds > 0 else 'behind'}"] += 1

    def hasten(self) -> None:
        """A file that has ended at a time that is yet to come would stay until then."""
        for name in self.place.kept() - self.rules.stored():
            if self.state(name) == "ended":
                self.ok("/file/delete", file_id=name)

    def recall_short_lived(self) -> None:
        """A long run could last until they expire."""
        while self.short_lived:
            self.recall_message(self.short_lived.pop())

    def await_time(self, name: str, offset_s: int) -> None:
        """A link shows the time of the node that has signed it."""
        def check() -> None:
            for node in self.nodes:
                status, answer = node.post("/file/get", {"file_id": name}, timeout=60)
                self.assertEqual((status, "expires_at" in answer), (200, True), answer)
                self.assertAlmostEqual(answer["expires_at"] - time.time(), offset_s + LINK_S, delta=LINK_S)
        srv.eventually(check, WAIT_S)

    def await_clock_problems(self, *keys: str) -> None:
        srv.eventually(lambda: self.assertEqual({key for key in self.verdict() if key.startswith("clock_")}, set(keys)), WAIT_S)

    def reload(self, **retention: Any) -> None:
        for node in self.nodes:
            node.options = srv.merged(node.options, {"retention": retention})
            node.write_config()
            node.process.send_signal(signal.SIGHUP)
