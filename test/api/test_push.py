"""Push registrations, and which devices msg.push names. test/push has the providers."""
import base64
import json
import threading
import time
import unittest

import client_api
import server as srv
import wkproto
from fields import taken
from pushed import Pushed, Stalled, devices, fill_sockets, register, say
from test_datasource import Source
from updates import User, edit

WEB = {"provider": "web", "token": "", "endpoint": "https://push.example/1", "p256dh": "key", "auth": "secret"}
APNS = bytes(range(160, 192))
KEYS = {"auth": "-_" * 10 + "AA",  # p256dh is the curve's base point
        "p256dh": "BGsX0fLhLEJH-Lzm5WOkQPJ3A32BLeszoPShOUXYmMKWT-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}


class Push(srv.Running, unittest.TestCase):
    def start(self, members, webhook=None, **push):
        self.pushed = Pushed(self)
        self.server = self.serve({"push": {"httpAddr": self.pushed.url, **push}, "webhook": webhook or {},
                                  "cluster": {"slotCount": 4}, "managerToken": "manager-token"}, token="manager-token")
        self.ann = User(self.server, "ann")
        self.ann.ok("/channel", subscribers=["ann", *members])
        for uid in "ann", *members:
            register(self.server, uid)

    def connect(self, uid, flag, **more):
        self.addCleanup(wkproto.login(self.server.tcp, uid, flag=flag, **more).close)

    def notified(self, message_id):
        return sorted(device["token"] for device in self.pushed.wait(message_id)["devices"])

    def test_registrations(self):
        self.start(["bob"])
        server = self.server
        for i in range(11):
            register(server, "bob", f"d{i}", device_flag=i % 2)
        self.assertEqual(list(devices(server, "bob")), [f"d{i}" for i in range(1, 11)])
        self.ann.ok("/user/device_quit", uid="bob", device_flag=1)
        register(server, "bob", "renamed", token="bob-d2")
        register(server, "eve", token="bob-d4")
        srv.eventually(lambda: self.assertEqual(list(devices(server, "bob")), ["d6", "d8", "d10", "renamed"]))
        register(server, "bob", "d4")
        srv.eventually(lambda: self.assertEqual(devices(server, "eve"), {}))

        old = devices(server, "bob")["d6"]
        register(server, "bob", "d6", **WEB)
        self.ann.ok("/push/unregister", **taken("/push/unregister", old))
        self.ann.ok("/push/unregister", **taken("/push/unregister", devices(server, "bob")["d6"]))
        self.assertEqual(list(devices(server, "bob")), ["d8", "d10", "renamed", "d4"])
        for bad, word in [({"token": "x" * 4096}, "4096"), ({"token": ""}, "exactly one"), ({"provider": ""}, "provider"),
                          ({"device_id": " "}, "device_id"), ({**WEB, "endpoint": "http://push.example"}, "https"),
                          ({**WEB, "auth": ""}, "auth"), ({**WEB, "provider": "webpush"}, '"web"'), ({"uid": ""}, "uid")]:
            status, answer = server.post("/push/register", {**taken("/push/register", old), **bad})
            self.assertEqual(status, 400, bad)
            self.assertIn(word, answer["msg"])

    def test_spellings_of_an_apns_token_are_one_device(self):
        self.start(["bob"])
        for n, token in enumerate([APNS.hex().upper(), f"<{APNS.hex(' ', 4)}>", APNS.hex("-").upper(), f" 0x{APNS.hex()}\n"]):
            register(self.server, "eve", f"d{n}", provider="apns", token=token)
            self.assertEqual({name: d["token"] for name, d in devices(self.server, "eve").items()}, {f"d{n}": APNS.hex()})
        register(self.server, "bob", provider="apns", token=APNS.hex().upper())
        srv.eventually(lambda: self.assertEqual(devices(self.server, "eve"), {}))
        self.assertEqual(self.notified(say(self.ann)), [APNS.hex()])

    def test_a_subscription_is_taken_as_the_browser_gives_it(self):
        self.start([])
        whole = {"endpoint": WEB["endpoint"], "expirationTime": None, "keys": KEYS}
        for n, form in enumerate([whole, {"subscription": whole}, {"subscription": json.dumps(whole)}, {"token": json.dumps(whole)}]):
            register(self.server, "eve", f"d{n}", **{"provider": "web" if n % 2 else "", "token": "", **form})
            self.assertLessEqual({**KEYS, "provider": "web", "endpoint": WEB["endpoint"]}.items(),
                                 devices(self.server, "eve")[f"d{n}"].items())

    def test_a_registration_that_cannot_work_is_refused(self):
        server = client_api.serve(self)
        apns, web = {"provider": "apns"}, {**WEB, **KEYS}
        for bad, words in [({**apns, "token": base64.b64encode(APNS).decode()}, "token is not hexadecimal"),
                           ({**apns, "token": "{length = 32, bytes = 0xa0a1 ... bebf}"}, "token is the description"),
                           ({**apns, "token": APNS.hex()[:-2]}, "token has the wrong length"),
                           ({**apns, "token": APNS.hex() + "0"}, "token has the wrong length"),
                           ({"provider": "fcm", "token": "undefined"}, "token is blank or"),
                           ({"provider": "fcm", "fid": 'Optional("abc")'}, "fid has white space"),
                           ({**web, "endpoint": "https:///path"}, "endpoint must"),
                           ({**web, "p256dh": "B" + "A" * 86}, "p256dh is not"), ({**web, "p256dh": KEYS["auth"]}, "p256dh is not"),
                           ({**web, "auth": KEYS["p256dh"] * 2}, "auth is not")]:
            status, answer = server.post("/push/register", {"uid": "bob", "device_id": "phone", **bad})
            self.assertEqual(status, 400, bad)
            self.assertIn(words, answer["msg"])
        bob = client_api.Caller(server, "bob")
        for stand_in in {**apns, "token": "bob-phone"}, WEB:
            self.assertEqual(bob.refusal("/push/register", device_id="phone", **stand_in), (400, "invalid_request"))
        self.assertEqual(devices(server, "bob"), {})
        bob.ok("/push/register", device_id="phone", **web)

    def test_erasure_removes_registrations_and_settings(self):
        self.start(["bob"])
        pair = User(self.server, "bob", channel_id="ann", channel_type=1)
        pair.ok("/conversations/settings", uid="bob", extra="draft")
        path = "/manager/v1/user/erase"
        self.server.call("POST", path, {"uid": "bob"}, port="manager")
        srv.wait_for(lambda: self.server.call("GET", path + "?uid=bob", port="manager")[1]["state"] == "done", 120)
        self.assertEqual((devices(self.server, "bob"), list(devices(self.server, "ann"))), ({}, ["phone"]))
        self.assertNotIn("extra", pair.ok("/conversation/syncByChannels", uid="bob", channels=[pair.channel])[0])

    def test_who_is_selected(self):
        self.start(["away", "online", "desk", "muted", "denied", "banned"], badge=True)
        ann = self.ann
        self.connect("online", 0)
        self.connect("desk", 2)
        ann.ok("/conversations/settings", uid="muted", mute_until=-1)
        ann.ok("/channel/blacklist_add", uids=["denied"])
        ann.ok("/channel/info", channel_id="banned", channel_type=1, ban=1)
        for header in {"red_dot": 0}, {"red_dot": 1, "no_persist": 1}, {"red_dot": 1, "sync_once": 1}:
            ann.send("quiet", header=header)
        ann.ok("/channel", channel_type=9, subscribers=["away"])
        ann.send("live", channel_type=9, header={"red_dot": 1})

        def selected(**payload):
            return {d["uid"]: (d["mentioned"], d["badge"]) for d in self.pushed.wait(say(ann, **payload))["devices"]}

        self.assertEqual(selected(mention={"all": 1}), {"away": (False, 1), "desk": (False, 1)})
        self.assertEqual(selected(mention={"uids": ["muted", "online", 7, "", "stranger"]}),
                         {"away": (False, 2), "desk": (False, 2), "muted": (True, 0)})
        event = self.pushed.wait(say(User(self.server, "ann", channel_id="muted", channel_type=1)))
        self.assertEqual([event["from_uid"], *(d["token"] for d in event["devices"])], ["ann", "muted-phone"])
        self.assertEqual(len(self.pushed.accepted), 3)
        for n in range(1, 11):  # a first message races with the creation of its conversation
            event = self.pushed.wait(say(User(self.server, f"new{n}", channel_id="muted", channel_type=1)))
            self.assertEqual(event["devices"][0]["badge"], n + 1)

    def test_every_device_of_a_burst_has_its_badge(self):
        members = [f"u{i}" for i in range(300)]
        self.start(members, badge=True)
        register(self.server, "u8", "tablet")
        for i in range(10):  # user n has n % 11 other unread messages
            self.ann.ok("/channel", channel_id=f"g{i}", subscribers=[uid for uid in members if int(uid[1:]) % 11 > i])
            self.ann.send("other", channel_id=f"g{i}", header={"red_dot": 1})
        sent = [say(self.ann) for _ in range(5)]

        def notified():
            found = [(sent.index(e["message_idstr"]) + 1, d) for e in self.pushed.accepted if e["message_idstr"] in sent
                     for d in e["devices"]]
            return found if len(found) == 5 * 301 else None

        for number, device in srv.wait_for(notified, 60):
            self.assertIn(device["badge"] - int(device["uid"][1:]) % 11, range(number, 6), device)

    def test_a_replaced_token_takes_its_registrations_along(self):
        self.start(["bob", "eve"])
        register(self.server, "bob", "browser", device_flag=1)
        for uid, level in ("bob", 1), ("eve", 0):
            for token in "first", "first":
                self.ann.ok("/user/token", uid=uid, token=token, device_level=level)
        self.assertEqual(self.notified(say(self.ann)), ["bob-browser", "bob-phone", "eve-phone"])
        self.pushed.status = 500
        waiting = say(self.ann)
        self.ann.ok("/user/token", uid="bob", token="second", device_level=1)
        self.ann.ok("/user/token/batch", users=[{"uid": "eve", "token": "second"}])
        register(self.server, "bob", "new")
        self.pushed.recover()
        self.assertLessEqual(set(self.notified(waiting)), {"bob-browser", "bob-new"})
        self.assertEqual(self.notified(say(self.ann)), ["bob-browser", "bob-new"])

    def test_a_renewed_token_keeps_its_registrations_unless_it_signs_a_master_out(self):
        users = {"slave": (0, 3600), "late-slave": (0, 1), "master": (1, 3600), "late-master": (1, 1)}
        self.start(list(users))
        for uid, (level, expire) in users.items():
            self.ann.ok("/user/token", uid=uid, token="first", device_level=level, expire=expire)
        expired = time.time() + 1.2
        srv.wait_for(lambda: time.time() > expired)
        self.ann.ok("/user/token/batch", users=[{"uid": uid, "token": "second", "device_level": level, "expire": 3600}
                                                for uid, (level, _) in users.items()])
        self.ann.ok("/user/token", uid="late-master", token="second", device_level=1, expire=7200)
        self.ann.ok("/user/token", uid="slave", token="third")
        self.assertEqual(self.notified(say(self.ann)), ["late-master-phone", "late-slave-phone", "slave-phone"])

    def test_a_message_is_shown_only_to_its_visibles(self):
        self.start(["bob", "eve"])
        say(self.ann, visibles=[None])
        self.ann.send(r'{"type": 1, "content": "escaped", "visible\u0073": ["stranger"]}', header={"red_dot": 1})
        self.ann.send('{content: "lenient", "visibles": ["bob"]}', header={"red_dot": 1})
        self.assertEqual(self.notified(say(self.ann, visibles=["bob", "stranger"], mention={"uids": ["eve"]})), ["bob-phone"])
        for everybody in [], None:
            self.assertEqual(self.notified(say(self.ann, visibles=everybody)), ["bob-phone", "eve-phone"])
        self.assertEqual(len(self.pushed.accepted), 3)

    def test_device_ids_tell_browsers_apart(self):
        self.start(["bob", "eve"])
        for uid in "bob", "eve":
            for browser in "home", "work":
                register(self.server, uid, browser, device_flag=1)
        self.connect("bob", 1, device="work")
        self.connect("eve", 1, device="unknown")
        self.assertEqual(self.notified(say(self.ann)), ["bob-home", "bob-phone", "eve-phone"])

    def test_a_client_whose_socket_is_full_is_notified(self):
        self.start(["tcp", "ws", "reader"])
        self.connect("reader", 0)
        clients = {uid: Stalled(self, self.server, uid, uid == "ws") for uid in ("tcp", "ws")}
        sent = fill_sockets(self.ann)
        srv.wait_for(lambda: all(sent[-1] in self.pushed.named(uid) for uid in clients), what="the last notification")
        self.server.kill()
        self.server.start()
        missed = {uid: set(sent) - client.written(sent) for uid, client in clients.items()}
        srv.eventually(lambda: self.assertEqual([ids - self.pushed.named(uid) for uid, ids in missed.items()], [set()] * 2))
        self.assertNotIn(sent[0], self.pushed.named("reader"))

    def test_a_retry_is_selected_again_and_delays_no_other_webhook(self):
        others = Pushed(self)
        self.start(["away", "read", "cleared", "left", "online", "gone", "answered", "back"],
                   {"httpAddr": others.url, "focusEvents": ["msg.offline"]})
        ann, self.pushed.status = self.ann, 500
        recalled, edited = say(ann), say(ann)
        self.assertEqual(len(others.wait(edited)["to_uids"]), 8)
        srv.eventually(lambda: self.assertTrue(self.pushed.refused))
        ann.ok("/message/revoke", message_id=recalled)
        ann.ok("/message/update", **edit(edited, "new"))
        ann.ok("/conversations/read", uid="read", message_seq=2)
        ann.ok("/conversations/clear", uid="cleared", message_seq=2)
        ann.ok("/channel/subscriber_remove", subscribers=["left", "back"])
        ann.ok("/channel/subscriber_add", subscribers=["back"])
        ann.ok("/push/unregister", uid="gone", device_id="phone")
        self.connect("online", 0)
        User(self.server, "answered").send("seen", header={"red_dot": 0}, enforce=True)
        self.pushed.recover()
        event = self.pushed.wait(edited)
        self.assertEqual((base64.b64decode(event["payload"]), [d["uid"] for d in event["devices"]]), (b"new", ["away"]))
        self.assertEqual(len(self.pushed.accepted), 1)

    def test_old_messages_are_dropped(self):
        self.start(["bob"], maxAge="1s")
        self.pushed.status = 500
        say(self.ann)
        time.sleep(1)
        srv.eventually(lambda: self.assertIn('wkim_webhook_queue_depth{event="msg.push"} 0',
                                             self.server.call("GET", "/metrics", port="manager")[1]))
        self.assertEqual(self.pushed.accepted, [])

    def test_batches_survive_a_crash_and_skip_expired_messages(self):
        members = [f"u{i}" for i in range(51)]
        self.start(members)
        for uid in members:
            for i in range(9):
                register(self.server, uid, f"d{i}")
        self.pushed.status = 500
        self.ann.send("brief", header={"red_dot": 1}, expire=1)
        sent = [say(self.ann) for _ in range(3)]
        self.server.kill()
        time.sleep(1)
        self.pushed.status = 200
        self.server.start()
        srv.eventually(lambda: self.assertEqual([(e["message_idstr"], len(e["devices"])) for e in self.pushed.accepted],
                                                [(one, n) for one in sent for n in (500, 10)]))

    def test_a_dead_letter_is_selected_again(self):
        self.start(["bob", "eve"], {"msgNotifyEventRetryMaxCount": 1})
        self.pushed.status = 500
        sent = say(self.ann)
        srv.eventually(lambda: self.assertIn("msg.push", json.dumps(self.server.call("GET", "/manager/v1/webhooks/dead"))))
        self.ann.ok("/user/device_quit", uid="eve", device_flag=-1)
        self.pushed.status = 200
        self.server.post("/manager/v1/webhooks/dead/replay", {"all": 1})
        self.assertEqual([d["uid"] for d in self.pushed.wait(sent)["devices"]], ["bob"])


class WithDataSource(srv.Running, unittest.TestCase):
    def setUp(self):
        self.pushed, self.source = Pushed(self), Source()
        self.addCleanup(self.source.close)
        self.server = self.serve({"push": {"httpAddr": self.pushed.url}, "cluster": {"slotCount": 1},
                                  "datasource": {"addr": self.source.url, "membersOn": True, "channelInfoOn": True}})
        for uid in "bob", "eve", "new":
            register(self.server, uid)

    def send(self, channel, **group):
        self.source.group(channel, ["ann", "bob", "eve"], **group)
        return say(User(self.server, "ann", channel_id=channel, channel_type=2))

    def notified(self, message_id):
        return sorted(device["uid"] for device in self.pushed.wait(message_id)["devices"])

    def test_a_denied_member_is_not_notified(self):
        self.assertEqual(self.notified(self.send("room", deny=["eve"])), ["bob"])

    def test_a_restarted_node_asks_who_may_read(self):
        self.pushed.status = 500
        User(self.server, "ann").ok("/channel/info", channel_id="joined", history="joined")
        self.send("disbanded")
        sent = [self.send("denied"), self.send("left"), self.send("joined"), self.send("large", large=1)]
        self.server.kill()
        self.source.group("disbanded", ["bob"], disband=1)
        self.source.group("denied", ["bob", "eve"], deny=["eve"])
        self.source.group("left", ["bob"])
        self.source.group("joined", ["bob", "new"])
        self.source.group("large", ["bob"], large=1)
        self.server.start()
        self.pushed.status = 200
        self.assertEqual([self.notified(one) for one in sent], [["bob"]] * 4)
        self.assertEqual(len(self.pushed.accepted), 4)

    def test_a_later_member_is_not_notified(self):
        self.pushed.status = 500
        sent = [self.send("quiet"), self.send("busy")]
        self.server.kill()
        for channel in "quiet", "busy":
            self.source.group(channel, ["ann", "bob", "new"])
        self.server.start()
        sent.append(say(User(self.server, "ann", channel_id="busy", channel_type=2)))
        self.pushed.status = 200
        self.assertEqual([self.notified(one) for one in sent], [["bob"], ["bob"], ["bob", "new"]])

    def stuck(self, count):
        """Messages of the room that wait to be pushed by a node which cannot learn its deny list."""
        self.pushed.status = 500
        sent = [self.send("room") for _ in range(count)]
        self.server.kill()
        self.source.say(("getBlacklist", "room"), 500)
        self.pushed.status = 200
        self.server.start()
        return sent

    def test_a_message_waits_for_the_source_and_delays_no_other(self):
        [sent] = self.stuck(1)
        self.assertEqual(self.notified(self.send("other")), ["bob", "eve"])
        self.source.say(("getBlacklist", "room"), ["eve"])
        self.assertEqual(self.notified(sent), ["bob"])

    def check_a_stuck_group(self, sent):
        direct = say(User(self.server, "ann", channel_id="bob", channel_type=1))
        self.assertEqual(self.notified(direct), ["bob"])
        self.assertEqual(self.notified(self.send("other")), ["bob", "eve"])
        self.assertEqual(self.pushed.named("bob") & set(sent), set())

    def test_many_messages_of_a_stuck_group_delay_no_other_and_keep_their_order(self):
        sent = self.stuck(300)
        self.check_a_stuck_group(sent)
        self.source.say(("getBlacklist", "room"), [])
        self.pushed.wait(sent[-1])
        self.assertEqual([e["message_idstr"] for e in self.pushed.accepted if e["channel_id"] == "room"], sent)

    def test_a_source_that_hangs_for_many_groups_delays_no_other(self):
        self.server.stop()
        self.server.options["datasource"]["requestTimeout"] = "60s"
        self.server.write_config()
        self.server.start()
        self.pushed.status = 500
        rooms = [f"room{i}" for i in range(4)]
        sent = [self.send(room) for room in rooms for _ in range(40)]
        self.server.kill()
        repaired = threading.Event()
        self.addCleanup(repaired.set)
        for room in rooms:
            self.source.say(("getBlacklist", room), lambda _: repaired.wait() and [])
        self.pushed.status = 200
        self.server.start()
        self.check_a_stuck_group(sent)
        repaired.set()
        srv.eventually(lambda: self.assertLessEqual(set(sent), self.pushed.named("eve")))


if __name__ == "__main__":
    unittest.main()
