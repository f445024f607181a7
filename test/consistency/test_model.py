"""Applies random changes to real servers and to a model, and compares every view with the model.  See README."""
import contextlib
import os
import pathlib
import sys
import time
import unittest
import zlib

import actions
import answers
import apps
import communities
import copies
import followers
import groups
import invitations
import late
import outages
import pins
import threads
from model import PERSON, Channel
from views import VIEWS, unread_totals
from world import NotNow, World, srv

# isort: split
import checksums

APPS = [apps.Adapters, apps.Phones]
FOLLOWERS = [*APPS, followers.UpdateCursors, followers.ConversationLists, followers.Feed, followers.MirrorTables,
             pins.PinCursors, late.RepeatedRecvs, late.Webhooks]
LONG = bool(os.environ.get("LONG"))
ROUNDS, STEPS = int(os.environ.get("ROUNDS", "12" if LONG else "3")), 58
SEED = int(os.environ.get("SEED") or (time.time() if LONG else 1))
CACHE = {"cacheSize": os.environ["CACHE"]} if os.environ.get("CACHE") else {}
WITHOUT = os.environ.get("WITHOUT", "").split()
LIST_OVERLAP_S = 31     # an incremental conversation list repeats the last 30 s, which would hide a missed change
TINY = {"cacheSize": "1KiB"}     # three or four entries
# What the three main runs of CI should reach.  Any change to the deck reshuffles it, and may lose a few by chance.
MISSES_MAX = 3
SITUATIONS = {*invitations.SITUATIONS, *pins.SITUATIONS, *threads.SITUATIONS, "a restore revives a code", "a failover"}
AS_IN_CI = (SEED, ROUNDS, WITHOUT) == (1, 3, [])


def chosen(parts):
    return [part for part in parts if part.__name__ not in WITHOUT]


def shuffled(w, deck):
    while True:
        yield from w.random.sample(deck, len(deck))


def pair(first, second):
    """The stored id has the uid with the higher CRC-32 first."""
    uids = sorted([first, second], key=lambda uid: zlib.crc32(uid.encode()), reverse=True)
    return Channel("@".join(uids), PERSON, dict.fromkeys(uids, 0))


class Consistency(unittest.TestCase):
    reached = []    # the situations of each main run

    @classmethod
    def tearDownClass(cls):
        if AS_IN_CI and len(cls.reached) == 3:
            missed = sorted(SITUATIONS.difference(*cls.reached))
            print(f"The seed reaches {len(SITUATIONS) - len(missed)} of {len(SITUATIONS)} situations.", *missed, sep="\n  missed: ")
            assert len(missed) <= MISSES_MAX, "the seed misses too many situations: change the counts of the actions"

    def step(self, w, deck, following=()):
        for action in deck:
            w.log.append(action.__name__)
            with contextlib.suppress(NotNow):
                action(w)
                if time.time() > w.expiry:      # each change meets a warm cache
                    self.compare(w, "after a change", views=[unread_totals])
                for follower in following:
                    follower.glance()
                return
            w.log.pop()

    def compare(self, w, when, following=(), views=VIEWS):
        checks = {view.__name__: lambda view=view: view(w) for view in chosen(views)}
        checks.update({type(follower).__name__: follower.check for follower in following})
        problems = []
        for name, check in checks.items():
            try:
                check()
            except AssertionError as error:
                problems.append(f"{name}: {error}")
        if problems:
            self.fail("\n".join([f"SEED={SEED}, {when}:", *problems]))

    def play(self, w):
        following = [follower(w) for follower in chosen(FOLLOWERS)]
        w.start()
        w.settle()
        w.model.channels += [pair("ann", "ben"), pair("cat", "dan")]
        for _ in range(2):
            actions.create_group(w)
        groups.found_group(w)
        changes, disruptions = shuffled(w, chosen(actions.ACTIONS)), shuffled(w, chosen(actions.DISRUPTIONS))
        for number in range(1, ROUNDS + 1):
            w.log.append(f"---- round {number}")
            for follower in following:
                follower.prepare()
            # Every third round is undisturbed, so that connections last through it.  After a pause, a round is
            # short, so that new messages do not hide the other changes.
            decks = [changes] * (8 if number % 6 == 0 else STEPS) + [disruptions] * (0, 2, 3)[(number - 1) % 3]
            decks += [chosen([communities.fail_over])] * (number % 3 == 2)
            for deck in w.random.sample(decks, len(decks)):
                self.step(w, deck, following)
            w.settle()
            time.sleep(LIST_OVERLAP_S if number % 6 == 5 else max(0, w.expiry - time.time()))
            self.compare(w, f"round {number}", following)
        self.assertEqual(checksums.problems(w.nodes), [])
        for make in chosen([copies.backup, copies.export]):
            self.compare(make(w), f"after {make.__name__}")
        self.reached.append(w.reached)

    def play_outages(self, w):
        w.model.channels += [pair("ann", "ben"), pair("cat", "dan")]
        deck = shuffled(w, chosen(outages.DECK))
        outages.play(w, chosen(APPS), lambda count: [self.step(w, deck) for _ in range(count)],
                     lambda when, following: self.compare(w, when, following, views=()), ROUNDS)

    def run_model(self, offset, count, replicas, play=None, environment=None, **conversation):
        w = World(self, SEED + offset, count, replicas, conversation | CACHE, environment)
        try:
            (play or self.play)(w)
        except Exception:
            print(f"\nSEED={SEED} ROUNDS={ROUNDS} {self.id()}", *w.log, w.server.tail(10), sep="\n")
            raise

    def test_one_node(self):
        self.run_model(0, count=1, replicas=1, countQuiet=False)

    def test_three_replicas(self):
        self.run_model(1, count=3, replicas=3)

    def test_three_nodes_with_one_replica(self):
        self.run_model(2, count=3, replicas=1, environment=srv.EAGER_DORMANCY, countQuiet=False, **TINY)

    def test_apps_through_outages(self):
        self.run_model(3, count=3, replicas=3, play=self.play_outages)

    def test_streamed_answers_while_leaders_are_killed(self):
        self.run_model(4, count=3, replicas=3, play=lambda w: answers.play(w, ROUNDS))


if __name__ == "__main__":
    sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "runner"))
    import results
    sys.exit(results.finish_unittest(unittest.main(exit=False, verbosity=2).result))
