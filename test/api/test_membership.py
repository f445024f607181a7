"""A user has a conversation exactly while being a member who is not denied, also after an erasure."""
import random
import unittest

import server as srv
from access import data_source
from fields import taken
from manager import ACCOUNTS, Manager
from updates import RED, User, b64


class Membership(srv.Running, unittest.TestCase):
    def start(self, **options):
        self.server = self.serve({**ACCOUNTS, "cluster": {"slotCount": 4}, **options})
        self.ben = User(self.server, "ben")

    def unread(self, uid):
        return {c["channel_id"]: c["unread"] for c in self.ben.ok("/conversation/sync", uid=uid, msg_count=1)}

    def erase(self, uid):
        admin = Manager([self.server], "admin")
        self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 202)
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid=uid)["state"], "done"), 90)
        self.assertEqual(self.unread(uid), {})

    def test_any_order_of_list_changes(self):
        self.start()
        dice, users = random.Random(1), ["ann", "cat", "dan", "eve"]
        for name, kind, named in ("room", 2, set()), ("ann", 10, {"ann"}):
            ben = User(self.server, "ben", channel_id=name, channel_type=kind)
            ben.send("first")
            lists = {"subscriber": set(), "blacklist": set()}
            for step in range(40):
                which, how = dice.choice(sorted(lists)), dice.choice(["add", "remove", "set"])
                uids = dice.sample(users, dice.randint(1, 2))
                path = f"/channel/{which}_{how}".replace("subscriber_set", "subscriber_add")
                ben.ok(path, **taken(path, {"uids": uids, "subscribers": uids, "reset": int(how == "set")}))
                lists[which] = {"add": lists[which].union, "remove": lists[which].difference, "set": set}[how](uids)
                self.assertEqual({uid for uid in users if name in self.unread(uid)},
                                 (lists["subscriber"] | named) - lists["blacklist"], (name, step, which, how, uids))

    def test_an_erased_uid_gets_new_messages_and_commands(self):
        self.start()
        channels = [User(self.server, "ben", channel_id=name, channel_type=kind)
                    for name, kind in (("ann", 1), ("ann", 10), ("ann|shop", 3))]
        for words in "old", "new", "newer":
            for ben in channels:
                ben.send(words, **RED)
                ben.send(words, header={"sync_once": 1})
            self.assertEqual(self.unread("ann"), {"ben": 1, "ann": 1, "ann|shop": 1})
            self.assertEqual([m["payload"] for m in self.ben.ok("/message/sync", uid="ann")], [b64(words)] * 3)
            self.erase("ann")
            if words == "new":
                self.server.kill()
                self.server.start()

    def test_an_erased_uid_that_the_data_source_still_names(self):
        options, lists = data_source(self)
        lists["getSubscribers", "room"] = ["ann", "ben"]
        self.start(datasource={**options, "cacheExpire": "1h"})
        self.ben.send("old", **RED)
        self.erase("ann")
        self.ben.send("new", **RED)
        self.assertEqual(self.unread("ann"), {"room": 1})


if __name__ == "__main__":
    unittest.main()
