"""The budgets of `init`: ordinary people never meet them, and they bound what one account can make the node keep.

Budgets run on the monotonic clock.  So a restart, which refills them, stands for a night, and an hour's refill is
given in advance, by doubling them.
"""
import base64
import contextlib
import random
import unittest
from collections.abc import Callable, Iterator
from typing import Any

import client_api
import client_rules
import server as srv
import wkproto
from client_api import Caller
from fields import taken
from updates import User, edit

Json = dict[str, Any]
MIB = 1 << 20
DISK_BOUND, MEMORY_BOUND = 128 * MIB, 256 * MIB     # as docs/operations/security.md states


def person(uid: str) -> Json:
    return {"channel_id": uid, "channel_type": 1}


def people(kind: str, count: int) -> list[str]:
    return [f"{kind}-{i}" for i in range(count)]


class FairUse(srv.Running, unittest.TestCase):
    def start(self, refills: int = 0) -> None:
        options = client_rules.from_init()
        options["clients"] = {key: value * (1 + refills) if key.endswith("PerHour") else value
                              for key, value in {"reportsPerHour": 60, **options["clients"]}.items()}
        self.server = client_api.serve(self, srv.merged(options, {
            "disableEncryption": True, "search": {"on": False}, "storage": {"sync": False}, "cluster": {"slotCount": 64}}))

    def week(self) -> Iterator[int]:
        """All of a day happens at once, without a refill."""
        self.start()
        for day in range(5):
            yield day
            self.assertEqual(self.server.stop(), 0)
            self.server.start()

    def write(self, uid: str, chats: list[Json]) -> None:
        """A draft, an attachment and a message for each chat."""
        user = Caller(self.server, uid)
        with contextlib.closing(wkproto.login(self.server.tcp, uid, flag=1, token=user.token)) as link:
            for chat in chats:
                user.ok("/conversations/settings", extra="Dear", **chat)
                user.ok("/file/upload", size=4 * MIB, content_type="application/pdf", **chat)
                self.assertEqual(link.say(chat["channel_id"], chat["channel_type"], '{"type":1}', 60)["reasonCode"], 1, (uid, chat))

    def found(self, uid: str, members: list[str]) -> Json:
        user = Caller(self.server, uid)
        group: Json = taken("/group/info", user.ok("/group/create", name="Ours", uids=members[:200]))
        if members[200:]:
            user.ok("/group/add", uids=members[200:], **group)
        self.assertEqual(user.ok("/group/info", **group)["member_count"], len(members) + 1)
        return group

    def test_a_week_at_school(self) -> None:
        classes = [people(f"pupil{n}", 40) for n in range(6)]
        parents = people("parent", 70)
        new_groups = [[*classes, parents], [people("colleague", 60)], [classes[0][i::8] for i in range(8)],
                      [classes[1] + classes[2] + classes[3]], []]
        groups: list[Json] = []
        for day in self.week():
            groups += [self.found("teacher", members) for members in new_groups[day]]
            self.write("teacher", groups + [person(uid) for uid in parents[day::5]])
            pupil, *friends = classes[day]
            self.write(pupil, [groups[day], self.found(pupil, friends), *map(person, ["teacher", *friends[:10]])])
            Caller(self.server, "teacher").ok("/group/member", member=pupil, mute_until=-1, **groups[day])

    def test_a_week_at_the_office(self) -> None:
        staff = people("staff", 300)
        groups: list[Json] = []
        for day in self.week():
            groups += [self.found("manager", members) for members in ([staff] if day == 0 else [staff[day::4]])]
            meetings = [self.found("manager", staff[day + i::30]) for i in range(5)]
            for group in groups:
                Caller(self.server, "manager").ok("/group/add", uids=people(f"new{day}", 3), **group)
            self.write("manager", groups + meetings + [person(uid) for uid in staff[day::20]])
            self.write(f"new{day}-0", groups + [person(uid) for uid in staff[:20]])

    def exhaust(self, user: Caller, path: str, body: Callable[[], Json], refusal: str, most: int) -> list[Json]:
        """most: with a margin for what is refilled meanwhile."""
        answers: list[Json] = []
        while (result := user.call(path, body()))[0] == 200:
            answers.append(result[1])
            self.assertLessEqual(len(answers), most, path)
        self.assertEqual(result[1]["code"], refusal, (path, result))
        return answers

    def disk(self) -> int:
        """Without the write-ahead log, which has a bound of its own."""
        return sum(path.stat().st_size for path in self.server.root.glob("data/**/state/**/*"))

    def test_an_hour_of_one_account_at_its_limits(self) -> None:
        def noise(size: int = 2040) -> str:
            return base64.urlsafe_b64encode(chance.randbytes(size * 3 // 4)).decode()

        def uids(count: int) -> list[str]:
            return [noise() for _ in range(count)]

        self.start(refills=1)
        chance, eve, memory = random.Random(1), Caller(self.server, "eve"), self.server.memory()
        groups = self.exhaust(eve, "/group/create", lambda: {"name": noise(100), "request_id": noise(64)}, "budget_exceeded", 75)
        own, members = groups[0], uids(200)
        eve.ok("/group/add", uids=members, **own)
        self.exhaust(eve, "/group/add", lambda: {**groups[1], "uids": uids(100)}, "budget_exceeded", 8)
        self.exhaust(eve, "/group/member", lambda: {**own, "member": members.pop(), "mute_until": -1}, "limit_reached", 128)
        for group in groups:
            eve.ok("/group/remove", ban=True, uids=uids(200), **group)
            eve.ok("/group/remove", ban=True, uids=uids(57), **group)
            self.assertEqual(eve.refusal("/group/remove", ban=True, uids=uids(1), **group), (409, "limit_reached"))
        self.exhaust(eve, "/user/block", lambda: {"uids": uids(200)}, "resource_exhausted", 5)
        drafts = self.exhaust(eve, "/conversations/settings", lambda: {**person(noise()), "extra": noise(1024)}, "budget_exceeded", 250)
        eve.ok("/conversations/settings", pinned=True, **own)
        author = User(self.server, "eve", **own)
        self.exhaust(eve, "/message/report", lambda: {**own, "message_id": author.send(noise(65536)), "reason": noise()},
                     "budget_exceeded", 150)
        message = author.send("hello")
        self.exhaust(eve, "/message/reaction", lambda: {**own, "message_id": message, "emoji": noise(16), "on": True},
                     "resource_exhausted", 100)

        # The remaining routes replace what they wrote, or keep nothing about a chat that does not exist.
        for path in (path for method, path in client_api.ROUTES if method == "POST" and "search" not in path):
            for chat in person(noise()), {"channel_id": noise(), "channel_type": 6}, {}:
                body = {**chat, **edit(message, "x"), "message_seq": 5, "unread": 3, "extra": noise(1024), "last_message_seq": 5, "limit": 1}
                status, answer = eve.call(path, taken(path, body))
                self.assertLess(status, 500, (path, answer))
                drafts += [answer] * (status == 200 and path == "/conversations/settings")
                groups += [answer] * (status == 200 and path == "/group/create")    # a repeated request_id makes no other
        srv.eventually(lambda: self.assertEqual(len(self.server.post("/conversation/channels", {"uid": "eve"})[1]),
                                                len({group["channel_id"] for group in groups}) + len(drafts)))
        for _ in range(60):
            eve.ok("/push/register", device_id=noise(64), provider="fcm", token=noise(1024))
        self.assertLess(len(self.server.post("/push/devices", {"uid": "eve"})[1]["devices"]), 60)

        memory = self.server.memory() - memory
        self.assertEqual(self.server.stop(), 0)
        print(f"one account's hour: {self.disk() // MIB} MiB of disk, {memory // MIB} MiB of memory")
        self.assertTrue(16 * MIB < self.disk() < DISK_BOUND, self.disk())
        if srv.TIMED:
            self.assertLess(memory, MEMORY_BOUND)


if __name__ == "__main__":
    unittest.main()
