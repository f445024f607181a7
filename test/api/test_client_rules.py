"""clients.channelTypes and clients.systemContent."""
import itertools
import json
import threading
import unittest

import access
import client_api
import client_rules as rules
import server as srv
import wkproto
from client_rules import NO_PERSIST, RED_DOT, SENT, SYNC_ONCE, TEXT, named, ok
from enforced_sends import BEN, EnforcedSends, send
from pushed import Pushed, register
from receiver import Endpoint
from updates import User, b64, edit

ROOM, NOTICE = ("room", 2), '{"type":1000}'
CLOSED = {"channelTypes": [1, 2], "systemContent": False}


class Table(srv.Running, unittest.TestCase):
    maxDiff = None

    def test_a_node_from_init(self):
        self.assertEqual(rules.from_init()["clients"], {**CLOSED, "channelTypes": [1, 2, 9], "newChatsPerHour": 30, "groupAddsPerHour": 400,
                                                        "emptyChatsPerHour": 100, "reportsPerHour": 60, "adminsModerate": True,
                                                        "startChats": True})
        rules.check_table(self, {}, rules.TRANSPORTS)

    def test_lists_and_blocks_hold_for_every_type_that_is_named(self):
        rules.check_table(self, {"clients": {"channelTypes": rules.TYPES}}, ["tcp"])


class Rules(EnforcedSends, srv.Running, unittest.TestCase):
    def start(self, **options):
        self.server = self.serve({"cluster": {"slotCount": 4}, **options})

    def login(self, uid):
        client = wkproto.login(self.server.tcp, uid)
        self.addCleanup(client.close)
        return client

    def say(self, client, channel, payload=TEXT, **more):
        return client.say(*channel, payload, **more)["reasonCode"]

    def assert_unrestricted(self, client):
        self.assertEqual([self.say(client, ("ben|shop", 3)), self.say(client, ("ben", 1), NOTICE),
                          self.say(client, ("ben", 1), flags=SYNC_ONCE)], [SENT] * 3)

    def test_enforced_sends_meet_lists_bans_and_client_rules(self):
        self.start(tokenAuthOn=True, clients={"channelTypes": rules.TYPES}, customerService={"visitorsOn": True})
        rules.make_channels(self.server)
        contents = [(0, TEXT), (rules.SYNC_ONCE, TEXT), (rules.NO_PERSIST, rules.TYPING), (0, '{"type":1000}')]
        typed = [channel for channel in rules.CHANNELS if channel[1]]     # The API takes type 0 for a missing one.
        for uid, channel, (flags, payload) in itertools.product(rules.SENDERS, typed, contents):
            self.assertEqual(send(self.server, uid, channel, payload, flags),
                             rules.reason(rules.TYPES, uid, channel, flags, payload), (uid, channel, flags, payload))
        self.assertEqual([send(self.server, "guest___vstr", BEN, "x" * size) for size in (1, 200000)], [SENT, rules.NOT_ALLOWED])

    def test_rules_that_are_off_restrict_nothing_and_are_reported(self):
        self.start(tokenAuthOn=True, clients={"channelTypes": [], "systemContent": True}, files={"bytesPerDay": 0})
        eve = client_api.Caller(self.server, "eve", flag=0)
        client = wkproto.login(self.server.tcp, "eve", token=eve.token)
        self.addCleanup(client.close)
        self.assert_unrestricted(client)
        srv.eventually(lambda: self.assertRegex(
            self.server.tail(1000), "unprotected.* set: clients.channelTypes clients.systemContent=false files.bytesPerDay\""))

    def test_no_setting_lets_a_client_send_a_card(self):
        self.start(clients={"channelTypes": [], "systemContent": True})
        ok(self.server, "/user/systemuids_add", uids=["robot"])
        ben, card = self.login("ben"), '{"type":1,"content":"Pay","buttons":[{"label":"Pay","action":"pay"}]}'
        self.assertEqual([self.say(self.login(uid), ("ben", 1), card) for uid in ("eve", "robot")], [11, SENT])
        ok(self.server, "/message/send", from_uid="eve", channel_id="ben", channel_type=1, payload=b64(card))
        self.assertEqual([ben.wait("RECV")["fromUid"] for _ in "12"], ["robot", "eve"])

    def test_back_ends_and_system_accounts_are_exempt(self):
        self.start(clients=CLOSED)
        ok(self.server, "/user/systemuids_add", uids=["robot"])
        self.assert_unrestricted(self.login("robot"))
        for uid, enforce, status in (("robot", True, 200), ("eve", False, 200), ("eve", True, 403)):
            user = User(self.server, uid, **named(("ben", 1)))
            self.assertEqual(user.post("/message/update", **edit(user.send(NOTICE), '{"type":99}', enforce=enforce))[0], status)

    def test_the_data_source_names_system_accounts_before_one_is_refused(self):
        def respond(_path, _headers, _body):
            answer.wait(60)
            return 200, {}, b'["robot"]'
        answer, source = threading.Event(), Endpoint(respond)
        self.addCleanup(source.close)
        self.addCleanup(answer.set)
        self.start(clients=CLOSED, datasource={"addr": source.url, "requestTimeout": "60s"})
        robot, eve = self.login("robot"), self.login("eve")
        self.assertEqual(self.say(robot, ("ben", 1), NOTICE), 15)
        answer.set()
        srv.eventually(lambda: self.assert_unrestricted(robot))
        srv.eventually(lambda: self.assertEqual(self.say(eve, ("ben", 1), NOTICE), rules.NOT_ALLOWED))

    def test_moderation_sees_no_refused_message_and_may_write_a_notice(self):
        def respond(_path, _headers, body):
            asked.append(body)
            return 200, {}, json.dumps({"allow": True, "payload": b64(NOTICE)}).encode()
        asked, moderator = [], Endpoint(respond)
        self.addCleanup(moderator.close)
        self.start(clients=CLOSED, webhook={"before_send": {"enabled": True, "http_addr": moderator.url, "timeout": "60s"}})
        eve, ben = self.login("eve"), self.login("ben")
        self.assertEqual([self.say(eve, ("ben", 1), payload) for payload in (NOTICE, TEXT)], [rules.NOT_ALLOWED, SENT])
        message = ben.wait("RECV")
        self.assertEqual(User(self.server, "eve", **named(("ben", 1))).refusal(
            "/message/update", **edit(str(message["messageId"]), NOTICE, enforce=True)), (403, "content_not_allowed"))
        self.assertEqual((message["plain"].decode(), len(asked)), (NOTICE, 1))

    def test_the_customer_writes_until_a_flag_or_list_stops_it(self):
        self.start(clients={"channelTypes": [3, 6, 10]}, whitelistOffOfPerson=False)
        ben, agent = self.login("ben"), self.login("agent")
        for channel in ("ben|shop", 3), ("ben", 10):
            ok(self.server, "/channel", **named(channel), subscribers=["agent"])
            self.assertEqual([self.say(ben, channel), self.say(agent, channel)], [SENT, SENT])
            for flags, expected in ({"ban": 1}, 19), ({"ban": 0, "disband": 1}, 24), ({"disband": 0}, SENT):
                ok(self.server, "/channel/info", **named(channel), **flags)
                self.assertEqual(self.say(ben, channel), expected)
                backend = self.server.post("/message/send", {**named(channel), "from_uid": "agent", "payload": "e30=", "wait": 1})
                self.assertEqual((backend[0], backend[1].get("reason")), (400, 24) if expected == 24 else (200, SENT))
            ok(self.server, "/channel/blacklist_add", **named(channel), uids=["ben"])
            self.assertEqual(self.say(ben, channel), rules.DENIED)
        ok(self.server, "/channel", **named(("news", 6)), subscribers=["ben"])
        self.assertEqual(self.say(ben, ("news", 6)), rules.NOT_LISTED)

    def check_denied_receives_nothing(self, deny):
        anna, ben, eve = (self.login(uid) for uid in ("anna", "ben", "eve"))
        for step, denied in enumerate(([], ["eve"], ["eve", "ben"], ["other"], [])):
            deny(denied)
            self.assertEqual(self.say(anna, ROOM, str(step), flags=NO_PERSIST if step == 2 else 0), SENT)
            User(self.server, "", **named(ROOM)).send(f"{step} from the back-end")
        for client, steps in (ben, "0134"), (eve, "034"):
            got = [client.wait("RECV")["plain"].decode() for _ in range(2 * len(steps))]
            self.assertEqual(got, [step + rest for step in steps for rest in ("", " from the back-end")])

    def test_a_denied_member_receives_nothing(self):
        def deny(uids):
            ok(self.server, "/channel/blacklist_set", **named(ROOM), uids=uids)
        self.start(clients=CLOSED)
        ok(self.server, "/channel", **named(ROOM), subscribers=["anna", "ben", "eve"])
        self.check_denied_receives_nothing(deny)

    def test_the_lists_of_a_data_source_hold(self):
        def deny(uids):
            lists["getBlacklist", "room"] = uids
            ok(self.server, "/channel/info", **named(ROOM))  # makes the node ask again
        source, lists = access.data_source(self)
        lists.update({("getSubscribers", "room"): ["anna", "ben", "eve"], ("getSubscribers", "ben|shop"): ["agent", "eve"],
                      ("getBlacklist", "ben"): ["eve"], ("getWhitelist", "news"): ["agent"]})
        self.start(clients={"channelTypes": [2, 3, 6]}, datasource=source)
        self.check_denied_receives_nothing(deny)
        clients = [self.login(uid) for uid in ("agent", "eve", "stranger")]
        self.assertEqual([self.say(client, channel) for channel in (("ben|shop", 3), ("news", 6)) for client in clients],
                         [SENT, rules.DENIED, rules.NO_MEMBER, SENT, rules.NOT_LISTED, rules.NOT_LISTED])

    def test_only_back_ends_and_system_accounts_choose_a_push_title(self):
        pushed, payload = Pushed(self), json.dumps({"type": 1, "push": {"title": "Support" + "\u4e2d" * 200}})
        self.start(clients=CLOSED, push={"httpAddr": pushed.url})
        ok(self.server, "/user/systemuids_add", uids=["robot"])
        register(self.server, "ben")
        eve, robot = self.login("eve"), self.login("robot")
        eve.seq = -1  # a client chooses its own numbers
        sent = [client.say("ben", 1, payload, flags=RED_DOT)["messageId"] for client in (eve, robot)]
        sent.append(User(self.server, "anna", **named(("ben", 1))).send(payload, header={"red_dot": 1}))
        self.assertEqual([pushed.wait(str(one))["devices"][0]["title"] for one in sent], ["", *["Support" + "\u4e2d" * 131] * 2])


if __name__ == "__main__":
    unittest.main()
