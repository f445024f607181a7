"""Groups that their members manage.  Races, restarts, backups and exports are in test/consistency."""
import concurrent.futures
import base64
import json
import time
import unittest

import client_api
import server as srv
import wkproto
from access import data_source
from client_api import Caller
from fields import taken
from receiver import Endpoint, Receiver
from updates import User, edit, enable_hints

SENT, NOT_A_MEMBER, MUTED = 1, 3, 25
FORBIDDEN, NO_ACCESS = (403, "forbidden"), (403, "channel_not_accessible")


class Groups(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options):
        self.server = client_api.serve(self, srv.merged({"clientApi": {"selfService": True}, "search": {"on": False}}, options))
        self.ann, self.bob, self.cat, self.dan = (Caller(self.server, uid) for uid in ("ann", "bob", "cat", "dan"))

    def create(self, *uids):
        self.group = {"channel_id": self.ann.ok("/group/create", uids=uids)["channel_id"], "channel_type": 2}
        return self.group

    def backend(self, path, **body):
        status, answer = self.server.post(path, {**taken(path, self.group), **body})
        self.assertEqual(status, 200, answer)
        return answer

    def connect(self, caller):
        client = wkproto.login(self.server.tcp, caller.uid, flag=1, token=caller.token)
        self.addCleanup(client.close)
        enable_hints(client)
        return client

    def say(self, client):
        return client.say(self.group["channel_id"], 2, b"hi")["reasonCode"]

    def roles(self):
        path = "/manager/v1/channel/members?limit=1000&channel_type=2&channel_id=" + self.group["channel_id"]
        return {m["uid"]: m.get("role") for m in self.server.call("GET", path, port="manager")[1]["items"]}

    def test_members_and_the_back_end_learn_of_each_change(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        self.start(webhook={"httpAddr": f"http://127.0.0.1:{hook.port}/hook"})
        device = self.connect(self.bob)
        g = self.create("bob", "bob", "ann")
        for event in "conversation_updated", "group_updated":
            self.assertEqual(json.loads(device.wait("EVENT", event=event)["data"]), g)
        for rows in self.bob.ok("/conversation/list")["conversations"], self.bob.ok("/conversation/sync", msg_count=1):
            self.assertEqual([row["channel_id"] for row in rows], [g["channel_id"]])
        for path, body in (("add", {"uids": ["bob", "cat", 'd"n']}), ("member", {"member": "cat", "role": "admin"}),
                           ("member", {"member": "bob", "mute_until": -1}), ("settings", {"who_adds": "all"}),
                           ("remove", {"uids": ['d"n'], "ban": True}), ("leave", {})):
            self.ann.ok("/group/" + path, **g, **body)
            self.assertTrue(device.wait("EVENT", event="group_updated"), path)
        self.assertEqual(self.cat.ok("/group/add", uids=['d"n', "bob"], **g), {"skipped": ['d"n'], "skipped_because": ["banned"]})
        self.backend("/channel/subscriber_remove", subscribers=["cat"])
        self.assertTrue(device.wait("EVENT", event="group_updated"))
        self.bob.ok("/group/disband", **g)
        self.assertTrue(device.wait("EVENT", event="conversation_updated"))
        self.assertEqual(self.bob.ok("/conversation/list")["conversations"], [])
        self.assertEqual(self.bob.refusal("/group/info", **g), NO_ACCESS)
        srv.eventually(lambda: self.assertEqual(
            [(e["action"], e["operator"], sorted(e["uids"]), e["owner"]) for _, body in hook.all("group.change") for e in body],
            [("create", "ann", ["ann", "bob"], "ann"), ("add", "ann", ["cat", 'd"n'], "ann"), ("role", "ann", ["cat"], "ann"),
             ("mute", "ann", ["bob"], "ann"), ("settings", "ann", [], "ann"), ("remove", "ann", ['d"n'], "ann"),
             ("leave", "ann", ["ann"], "cat"), ("role", "", ["bob"], "bob"), ("disband", "bob", [], "")]))

    def test_a_muted_member_reads_but_does_not_write(self):
        self.start()
        g = self.create("bob", "cat")
        message = User(self.server, "bob", **g).send("before")
        self.ann.ok("/group/settings", who_adds="all", **g)
        self.ann.ok("/group/member", member="bob", mute_until=4_000_000_000_000, **g)
        self.assertEqual(self.server.stop(), 0)
        self.server.start()
        device = self.connect(self.bob)
        self.assertEqual(self.say(device), MUTED)
        self.assertEqual(self.bob.ok("/group/info", **g)["mute_until"], 4_000_000_000)
        self.assertEqual(len(self.bob.ok("/channel/messagesync", **g)["messages"]), 1)
        self.assertEqual(self.bob.refusal("/message/update", **edit(message, "after"), **g), NO_ACCESS)
        self.assertEqual(self.bob.refusal("/group/add", uids=["dan"], **g), FORBIDDEN)
        self.bob.ok("/group/leave", **g)
        self.assertEqual(self.say(device), NOT_A_MEMBER)
        self.cat.ok("/group/add", uids=["bob"], **g)
        self.assertEqual(self.say(device), MUTED)
        self.ann.ok("/group/member", member="bob", mute_until=int(time.time()) + 1, **g)
        srv.wait_for(lambda: self.say(device) == SENT)
        self.ann.ok("/group/settings", who_sends="admins", **g)
        self.assertEqual((self.say(device), self.say(self.connect(self.ann))), (MUTED, SENT))

    def test_admins_recall_what_they_see_but_edit_nothing(self):
        self.start(message={"revokeWindow": "1ms"})
        g = self.create("bob")
        hidden = User(self.server, "bob", **g).send("early")
        self.ann.ok("/group/add", uids=["cat"], **g)
        seen = User(self.server, "bob", **g).send("late")
        self.assertEqual(self.cat.refusal("/message/revoke", message_id=seen, **g), (403, "not_author"))
        self.ann.ok("/group/member", member="cat", role="admin", **g)
        self.assertEqual(self.cat.refusal("/message/update", **edit(seen, "x"), **g), (403, "not_author"))
        self.assertEqual(self.cat.refusal("/message/revoke", message_id=hidden, **g), (403, "not_author"))
        self.cat.ok("/message/revoke", message_id=seen, **g)
        self.assertEqual([m.get("revoker") for m in self.bob.ok("/channel/messagesync", **g)["messages"]], [None, "cat"])

    def test_the_channel_routes_leave_one_owner(self):
        self.start()
        g = self.group = {"channel_id": "room", "channel_type": 2}
        self.backend("/channel", subscribers=["ann", "bob"])
        self.assertEqual(self.roles(), {"ann": None, "bob": None})
        self.assertEqual(self.ann.refusal("/group/leave", **g), FORBIDDEN)
        self.backend("/group/member", member="bob", role="owner")
        self.backend("/channel/blacklist_add", uids=["ann", "bob"])
        self.assertEqual(self.roles(), {"ann": "member", "bob": "owner"})
        self.backend("/channel/blacklist_remove", uids=["ann"])
        self.assertEqual(self.roles(), {"ann": "owner", "bob": "admin"})
        many = [f"u{i:03}" for i in range(600)]     # more than one command
        self.backend("/channel/subscriber_add", subscribers=many, reset=1)
        self.assertEqual(self.roles(), dict.fromkeys(many, "member") | {"u000": "owner"})

    def test_erasure_hands_over_and_forgets_mutes(self):
        self.start(retention={"keepAbuseRecords": False})
        g = self.create("bob", "dan")
        self.ann.ok("/group/member", member="bob", mute_until=-1, **g)
        self.bob.ok("/group/leave", **g)
        self.ann.ok("/group/add", uids=["cat"], **g)
        for uid in "ann", "bob":
            self.server.call("POST", path := "/manager/v1/user/erase", {"uid": uid}, port="manager")
            srv.wait_for(lambda url=f"{path}?uid={uid}": self.server.call("GET", url, port="manager")[1]["state"] == "done", 60)
        self.dan.ok("/group/add", uids=["bob"], **g)
        self.assertEqual(self.roles(), {"dan": "owner", "cat": "member", "bob": "member"})
        self.assertEqual(self.backend("/group/info", login_uid="bob")["mute_until"], 0)

    def test_a_repeat_finds_the_same_group_and_is_free(self):
        self.start(clients={"newChatsPerHour": 4, "groupAddsPerHour": 0})
        request = {"uids": ["bob", "cat"], "request_id": "1"}
        self.assertEqual(self.ann.refusal("/group/create", uids=list("abcd")), (413, "too_large"))
        first = self.ann.ok("/group/create", **request)
        self.assertEqual(self.ann.ok("/group/create", **request), first)
        self.assertEqual(self.ann.refusal("/group/create", request_id="1"), (409, "idempotency_conflict"))
        self.assertNotEqual(self.dan.ok("/group/create", **request)["channel_id"], first["channel_id"])
        self.ann.ok("/group/add", uids=["bob", "dan"], **taken("/group/info", first))
        self.assertEqual(self.ann.refusal("/group/add", uids=["eve"], **taken("/group/info", first)), (429, "budget_exceeded"))
        self.assertGreater(int(self.ann.headers["Retry-After"]), 0)
        self.start()    # the id does not follow from the request
        self.assertNotEqual(self.ann.ok("/group/create", **request), first)

    def test_people_decide_who_adds_them(self):
        self.start()
        self.bob.ok("/user/block", uids=["ann"])
        for caller in self.cat, self.dan:
            caller.ok("/user/privacy", who_may_write="known")
        User(self.server, "dan", channel_id="ann", channel_type=1).send("hello")
        created = self.ann.ok("/group/create", uids=["bob", "cat", "dan"])
        self.group = taken("/group/info", created)
        self.assertEqual((created["skipped"], self.roles()), (["bob", "cat"], {"ann": "owner", "dan": "member"}))
        self.assertEqual(self.ann.ok("/group/add", uids=["bob", "eve"], **self.group), {"skipped": ["bob"], "skipped_because": ["refused"]})
        self.backend("/channel/info", channel_id="ann", channel_type=1, send_ban=1)
        self.assertEqual(self.ann.refusal("/group/create"), FORBIDDEN)

    def test_every_new_group_passes_moderation(self):
        verdict = {"allow": False}
        hook = Endpoint(lambda *_: (200, {}, json.dumps(verdict).encode()))
        self.addCleanup(hook.close)
        self.start(webhook={"before_send": {"enabled": True, "http_addr": hook.url, "timeout": "20s"}})
        for name in {"name": "rude"}, {"name": ""}, {}:
            self.assertEqual(self.ann.refusal("/group/create", uids=["bob"], **name), (403, "moderation_refused"))
            status, answer = self.server.post("/group/create", {"login_uid": "ann", "uids": ["bob"], **name})
            self.assertEqual((status, answer["code"]), (403, "moderation_refused"))
        self.assertEqual([user.ok("/conversation/list")["conversations"] for user in (self.ann, self.bob)], [[], []])
        verdict["allow"] = True
        g = taken("/group/info", self.ann.ok("/group/create", name="徒步 <b>", uids=["bob"]))
        self.assertEqual(self.bob.ok("/profiles", channels=[g])["channels"][0]["name"], "徒步 <b>")
        self.assertIn("name", self.ann.call("/group/create", {"name": "x" * 101})[1]["msg"])
        for given in "", "Named by the moderator":
            verdict["payload"] = base64.b64encode(json.dumps({"content": given}).encode()).decode()
            g = taken("/group/info", self.ann.ok("/group/create", uids=["bob"]))
            self.assertEqual(self.bob.ok("/profiles", channels=[g])["channels"][0]["name"], given)

    def test_only_the_back_end_sets_the_link(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        self.start(webhook={"httpAddr": f"http://127.0.0.1:{hook.port}/hook"})
        g, url = self.create("bob"), 'https://shop.example.com/bestellungen/ü?a="17"'
        self.backend("/group/settings", url=url)
        for other in "https://example.com/", "":
            self.assertEqual(self.ann.refusal("/group/settings", url=other, **g), FORBIDDEN)
        for bad in "javascript:alert(1)", "/orders/17", "https://", " https://a", "https://a/\n", "https://" + "a" * 2041, 17:
            status, answer = self.server.post("/group/settings", {**g, "url": bad})
            self.assertEqual((status, "url" in answer["msg"]), (400, True), (bad, answer))
        self.ann.ok("/group/settings", who_adds="all", **g)
        self.backend("/group/settings", who_sends="all", url=None)
        code = self.ann.ok("/group/invite", **g)["code"]
        self.assertNotIn("url", self.cat.ok("/group/preview", code=code, **g))
        for more in {}, {"include": ["joining"]}:
            self.assertEqual(self.bob.ok("/group/info", **g, **more)["url"], url)
        self.backend("/group/settings", url="")
        self.assertNotIn("url", self.bob.ok("/group/info", **g))
        srv.eventually(lambda: self.assertEqual(
            [change.get("url") for _, body in hook.all("group.change") for change in body], [None, url, url, url, None]))

    def test_limits_and_bad_requests(self):
        self.start(storage={"sync": False})
        g = self.create(*(long := [f"{i:03}" + "x" * 2031 for i in range(199)]))
        for path, body, field in (("add", {}, "uids"), ("add", {"uids": ["a@b"]}, "uids"), ("add", {"uids": [" "]}, "uids"),
                                  ("add", {"uids": ["____system"]}, "uids"), ("member", {"role": "admin"}, "member"),
                                  ("member", {"member": "ann"}, "role"), ("member", {"member": "ann", "role": "king"}, "role"),
                                  ("member", {"member": "ann", "mute_until": -2}, "mute_until"), ("settings", {}, "who_adds"),
                                  ("settings", {"who_sends": ""}, "who_sends"), ("settings", {"max_members": 0}, "max_members"),
                                  ("info", {"channel_type": 1}, "channel_type"), ("disband", {"channel_id": ""}, "channel_id"),
                                  ("create", {"request_id": "x" * 999}, "request_id"), ("leave", {}, "login_uid"),
                                  ("disband", {"login_uid": None}, "login_uid"), ("disband", {"uid": "bob"}, "login_uid")):
            status, answer = self.server.post("/group/" + path, {**g, **body})
            self.assertEqual((status, answer["code"], field in answer["msg"]), (400, "invalid_request", True), (body, answer))
        self.assertEqual(self.ann.refusal("/group/member", member="ann", role="admin", **g), (409, "owner_required"))
        self.assertEqual(self.ann.refusal("/group/member", member="bob", role="owner", **g), (404, "member_not_found"))
        for part in range(4):
            self.ann.ok("/group/add", uids=[f"u{part}-{i}" for i in range(200)], **g)
        self.assertEqual(self.ann.refusal("/group/add", uids=["bob"], **g), (409, "group_full"))
        self.assertEqual(self.ann.refusal("/group/settings", max_members=1001, **g), FORBIDDEN)
        self.backend("/group/settings", max_members=1001)
        self.ann.ok("/group/add", uids=["bob"], **g)
        for uid in long[:127]:
            self.ann.ok("/group/member", member=uid, mute_until=-1, **g)
        self.assertEqual(self.ann.refusal("/group/member", member=long[127], mute_until=-1, **g), (409, "limit_reached"))
        self.ann.ok("/group/remove", uids=long[:9], **g)
        self.ann.ok("/group/member", member=long[127], mute_until=-1, **g)

    def test_a_member_change_is_one_small_event(self):
        def told():
            data = json.loads(device.wait("EVENT", event="group_updated")["data"])
            return data.get("member_count"), [tuple(member.values()) for member in data.get("members", [{}])]

        self.start()
        device, reload = self.connect(self.bob), (None, [()])
        self.create("bob")
        self.assertEqual(told(), reload)
        room = {"channel_id": "room"}
        for path, body, wanted in [
                ("/group/add", {"uids": ["cat"]}, (3, [("cat", "member", 0)])),
                ("/group/member", {"member": "cat", "mute_until": -1}, (3, [("cat", "member", -1)])),
                ("/group/settings", {"who_adds": "all"}, (3, [])), ("/profile/set", {"name": "Ours"}, (None, [])),
                ("/group/member", {"member": "cat", "role": "owner"}, (3, [("ann", "admin", 0), ("cat", "owner", 0)])),
                ("/channel/subscriber_remove", {"subscribers": ["cat"]}, (2, [("cat", True), ("ann", "owner", 0)])),
                ("/group/add", {"uids": [f"u{i}" for i in range(200)]}, reload),
                ("/channel/subscriber_add", {**room, "subscribers": ["bob"]}, (1, [("bob", "member", 0)])),
                ("/channel/subscriber_add", {**room, "subscribers": ["bob"]}, None),
                ("/channel/subscriber_add", {**room, "subscribers": ['d"n']}, (2, [('d"n', "member", 0)])),
                ("/channel/subscriber_add", {**room, "subscribers": ["bob", "eve"], "reset": 1}, reload)]:
            self.backend(path, **body)
            self.assertEqual(wanted and told(), wanted, (path, body))

    def test_the_group_goes_to_a_member_in_good_standing(self):
        self.start()
        self.group = {}
        unfit = [Caller(self.server, uid).uid for uid in ("a-banned", "a-bot", "a-muted", "a-silenced")]
        self.backend("/channel/info", channel_id="a-banned", channel_type=1, ban=1)
        self.backend("/channel/info", channel_id="a-silenced", channel_type=1, send_ban=1)
        self.backend("/user/systemuids_add", uids=["a-bot"])
        self.backend("/profile/set", uid="named", name="Signs in by JWT")
        for path, field in (("/group/leave", "login_uid"), ("/group/remove", "uids"),
                            ("/channel/subscriber_remove", "subscribers"), ("/channel/blacklist_add", "uids")):
            g = self.create(*unfit, "b-typo", "cat", "dan", "named", "writer")
            User(self.server, "writer", **g).send("hello")
            for uid in "a-muted", "dan":
                self.ann.ok("/group/member", member=uid, role="admin", **g)
            self.ann.ok("/group/member", member="a-muted", mute_until=-1, **g)
            owners = ["ann"]
            for _ in range(7):
                self.backend(path, **{field: owners[-1] if field == "login_uid" else owners[-1:]})
                owners.append(self.backend("/group/info")["owner"])
            self.assertEqual(owners[1:], ["dan", "cat", "named", "writer", "b-typo", "a-muted", "a-banned"], path)

    def test_strangers_have_their_own_budget_and_contacts_are_free(self):
        self.start(clients={"newChatsPerHour": 3, "groupAddsPerHour": 4})
        contacts = [f"contact{i}" for i in range(6)]
        for uid in contacts:
            User(self.server, uid, channel_id="ann", channel_type=1).send("hello")
        self.create(*contacts, *"abcd")
        for _ in range(3):
            status, answer = self.ann.call("/group/create", {"uids": ["e"]})
            self.assertEqual((status, "clients.groupAddsPerHour" in answer["msg"]), (429, True))
        self.create(*contacts)
        self.assertEqual(self.connect(self.ann).say("bob", 1, b"hi")["reasonCode"], SENT)
        self.assertEqual(self.ann.refusal("/group/create"), (429, "budget_exceeded"))

    def test_without_admins_moderate_only_the_back_end_lifts_a_ban(self):
        self.start(clients={"adminsModerate": False})
        g = self.create("bob")
        self.backend("/channel/blacklist_add", uids=["cat"])
        for path in "/group/bans", "/group/unban":
            self.assertEqual(self.ann.refusal(path, **taken(path, {"uids": ["cat"], **g})), (404, "not_configured"))
        self.assertEqual(self.ann.ok("/group/add", uids=["cat"], **g), {"skipped": ["cat"], "skipped_because": ["banned"]})

    def test_without_admins_moderate_only_the_back_end_mutes_in_its_groups(self):
        self.start(clients={"adminsModerate": False})
        g = self.group = {"channel_id": "room", "channel_type": 2}
        self.backend("/channel", subscribers=["ann", "bob"])
        self.backend("/group/member", member="ann", role="admin")
        self.assertEqual(self.ann.refusal("/group/member", member="bob", mute_until=-1, **g), FORBIDDEN)

    def test_bans_are_bounded_in_bytes_and_can_be_lifted(self):
        self.start(clients={"adminsModerate": True})
        g = self.create("bob", "cat")
        self.ann.ok("/group/remove", uids=["bob"], ban=True, **g)
        self.backend("/channel/blacklist_add", uids=["cat"])
        self.assertEqual(self.ann.ok("/group/bans", limit=1, **g), {"uids": ["bob"], "next_cursor": "bob", "more": 1})
        self.assertEqual(self.ann.ok("/group/bans", cursor="bob", **g)["uids"], ["cat"])
        self.ann.ok("/group/unban", uids=["bob", "cat"], **g)
        srv.wait_for(lambda: self.cat.ok("/conversation/list")["conversations"])
        self.assertEqual(self.ann.ok("/group/add", uids=["bob"], **g), {"skipped": []})
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            answers = pool.map(lambda n: User(self.server, "ann", **g).refusal(
                "/group/remove", ban=True, uids=[f"{n}{i:02000}" for i in range(200)]), range(4))
        self.assertEqual(sorted(answers), [(200, None)] + [(409, "limit_reached")] * 3)

    def test_who_stays_out_is_not_added_again(self):
        self.start(clients={"adminsModerate": True})
        g = self.create("bob")
        self.ann.ok("/group/member", member="bob", mute_until=-1, **g)
        for _ in range(2):
            self.bob.ok("/group/leave", stay_out=True, **g)
        self.ann.ok("/group/remove", uids=["bob"], ban=True, **g)
        self.ann.ok("/group/unban", uids=["bob"], **g)
        self.server.kill()
        self.server.start()
        self.assertEqual(self.ann.ok("/group/add", uids=["bob", "cat"], **g), {"skipped": ["bob"], "skipped_because": ["stays_out"]})
        self.bob.ok("/group/leave", stay_out=False, **g)
        self.assertEqual(self.ann.ok("/group/add", uids=["bob"], **g), {"skipped": []})
        self.assertEqual(self.bob.ok("/group/info", **g)["mute_until"], -1)
        self.cat.ok("/group/leave", stay_out=True, **g)
        self.assertEqual(self.ann.ok("/group/add", uids=["cat"], **g), {"skipped": ["cat"], "skipped_because": ["stays_out"]})
        self.assertEqual(self.backend("/group/add", uids=["cat"]), {"skipped": []})

    def test_who_has_gone_can_stay_out_later(self):
        self.start()
        g = self.create("bob", "cat")
        self.bob.ok("/group/leave", **g)
        self.ann.ok("/group/remove", uids=["cat"], **g)
        for user in self.bob, self.cat:
            user.ok("/group/leave", stay_out=True, **g)
        self.assertEqual(self.ann.ok("/group/add", uids=["bob", "cat"], **g),
                         {"skipped": ["bob", "cat"], "skipped_because": ["stays_out"] * 2})

    def test_admins_of_the_back_end_mute_if_it_allows_that(self):
        self.start(clients={"adminsModerate": True})
        g = self.group = {"channel_id": "room", "channel_type": 2}
        self.backend("/channel", subscribers=["ann", "bob", "cat"])
        self.backend("/group/member", member="ann", role="admin")
        self.assertEqual(self.cat.refusal("/group/member", member="bob", mute_until=-1, **g), FORBIDDEN)
        self.assertEqual(self.ann.refusal("/group/remove", uids=["bob"], **g), FORBIDDEN)
        self.ann.ok("/group/member", member="bob", mute_until=-1, **g)
        self.assertEqual(self.say(self.connect(self.bob)), MUTED)

    def test_a_time_in_the_past_unmutes(self):
        self.start()
        g, bob = self.create("bob"), self.connect(self.bob)
        for past in 1, 1_500_000_000, 1_600_000_000_000:
            for until, reason in (-1, MUTED), (past, SENT):
                self.ann.ok("/group/member", member="bob", mute_until=until, **g)
                self.assertEqual(self.say(bob), reason, until)
            self.assertEqual(self.bob.ok("/group/info", **g)["mute_until"], 0)
        for duration in 3600, 1_000_000_000:
            self.assertEqual(self.ann.refusal("/group/member", member="bob", mute_until=duration, **g), (400, "invalid_request"))

    def test_adding_a_stranger_does_not_reveal_their_presence(self):
        def online():
            return [m["uid"] for m in self.ann.ok("/channel/subscribers", "GET", **g)["subscribers"] if m["online"]]

        self.start()
        _, bob, cat, _ = map(self.connect, (self.ann, self.bob, self.cat, self.dan))
        g = self.create("bob", "cat", "dan")
        self.assertEqual(online(), ["ann"])
        self.assertEqual((self.say(bob), cat.say("ann", 1, b"hi")["reasonCode"]), (SENT, SENT))
        self.assertEqual(online(), ["ann", "bob", "cat"])
        self.bob.ok("/user/block", uids=["ann"])
        self.assertEqual(online(), ["ann", "cat"])

    def test_a_blocked_person_sees_no_new_receipt(self):
        self.start()
        bob, chat = User(self.server, "bob", channel_id="ann", channel_type=1), {"channel_id": "bob", "channel_type": 1}
        for text in "abc":
            bob.send(text, header={"red_dot": 1})
        self.ann.ok("/conversations/read", message_seq="1", **chat)
        for change, seen in ("/user/block", 1), ("/user/unblock", 3):
            self.ann.ok(change, uids=["bob"])
            self.ann.ok("/channel/read", message_seq="2", **chat)
            self.ann.ok("/conversations/read", message_seq="3", **chat)
            self.assertEqual([int(read["message_seq"]) for read in bob.ok("/channel/reads")["reads"]], [seen])
            self.assertEqual(self.ann.ok("/conversations/unread")["total"], 0)

    def test_a_data_source_keeps_the_members(self):
        self.start(datasource=data_source(self)[0])
        self.assertEqual(self.ann.refusal("/group/create"), (404, "not_configured"))


if __name__ == "__main__":
    unittest.main()
