"""The client port: who may call what, and how it differs from the back-end's port."""
import re
import subprocess
import unittest

import client_api
import server as srv
import wkproto
from access import SEARCH, data_source, text
from client_api import ROUTES, Caller
from fields import taken
from updates import ROOM, User, b64, edit


class ClientApi(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options):
        self.server = client_api.serve(self, options)
        self.backend, self.ann = User(self.server, "ann"), Caller(self.server, "ann")
        self.backend.ok("/channel", subscribers=["ann", "bob"])
        return self.ann

    def test_nobody_reads_or_changes_what_is_not_theirs(self):
        client_api.check_routes(self, client_api.serve(self))

    def range_reads(self):
        return int(re.search(r"^\w*db_load_next_range_msgs_count_total\S* (\d+)", self.server.call("GET", "/metrics")[1], re.M)[1])

    def test_only_an_accepted_token_starts_a_read_before_its_check(self):
        ann = self.start(api={"metrics": True})
        for word in "one", "two":
            self.backend.send(word)
        for caller in Caller(self.server, "ann", "guess"), Caller(self.server, "bob", ann.token), Caller(self.server, "ann", ann.token, 2):
            ann.ok("/channel/messagesync", **ROOM)
            before = self.range_reads()
            self.assertEqual(caller.refusal("/channel/messagesync", **ROOM), (401, "unauthorized"))
            self.assertEqual(self.range_reads(), before)
        # The read beside the check assumes that nothing is cleared, so here it is made twice.
        ann.ok("/conversations/clear", **ROOM, message_seq=1)
        self.assertEqual([m["message_seq"] for m in ann.ok("/channel/messagesync", **ROOM)["messages"]], [2])
        self.assertEqual(self.range_reads(), before + 2)
        self.backend.ok("/user/device_quit", uid="ann", device_flag=1)
        for _ in range(5):
            self.assertEqual(ann.refusal("/channel/messagesync", **ROOM), (401, "unauthorized"))
        self.assertLessEqual(self.range_reads(), before + 3)

    def test_the_token_and_the_ban_come_before_every_other_answer(self):
        ann = self.start()
        person = {"channel_id": "ann", "channel_type": 1}
        react = {**ROOM, "message_id": self.backend.send("hello"), "emoji": "+1", "on": True}
        requests = [("/channel/messagesync", "{", 400), ("/channel/messagesync", {**ROOM, "login_uid": "bob"}, 403),
                    ("/channel/messagesync", {**ROOM, "channel_id": "other"}, 403), ("/conversation/sync", {"msg_count": 0}, 200),
                    ("/conversation/list", {"include_profiles": True, "cursor": "bad"}, 400), ("/messages", {**ROOM, "message_seqs": [1]}, 200),
                    ("/conversations/read", {**ROOM, "channel_id": "other", "message_seq": 1}, 403), ("/message/reaction", react, 200)]
        for path, body, status in requests:
            ann.ok("/channel/messagesync", **ROOM)
            self.assertEqual(ann.call(path, body)[0], status, (path, body))
            self.backend.ok("/channel/info", **person, ban=1)
            self.assertEqual(ann.call(path, body)[1].get("code"), "user_banned", (path, body))
            self.backend.ok("/channel/info", **person, ban=0)
        ann.ok("/channel/messagesync", **ROOM)
        self.backend.ok("/channel/info", **person, send_ban=1)
        self.assertEqual(ann.refusal("/message/reaction", **{**react, "emoji": "-1"}), (403, "channel_not_accessible"))
        ann.ok("/conversations/read", **ROOM, message_seq=9)
        self.assertEqual(ann.ok("/channel/reads", **ROOM)["reads"], [{"uid": "ann", "message_seq": "1"}])

    def test_no_other_route_answers_and_all_are_described(self):
        ann = self.start(mode="debug")
        for _, method, path in srv.routes():
            if (method, path) not in ROUTES:
                status, _ = ann.call(re.sub(r"[:*]", "x", path), {}, method.replace("ANY", "POST"), {"token": "manager"})
                self.assertEqual(status, 404, path)
        paths = self.server.call("GET", "/docs/client.json")[1]["paths"]
        self.assertEqual(sorted(paths), sorted(path for _, path in ROUTES))
        body = paths["/channel/messagesync"]["post"]["requestBody"]["content"]["application/json"]
        self.assertNotIn("login_uid", str(body))
        self.assertEqual(ann.ok("/channel/messagesync", **body["example"])["messages"], [])

    def test_a_person_channel_is_named_by_the_peer(self):
        self.start()
        caller = Caller(self.server, "安 +%")
        for peer in "bob", caller.uid:
            channel = {"channel_id": peer, "channel_type": 1}
            User(self.server, caller.uid, **channel).send("out")
            User(self.server, peer, channel_id=caller.uid, channel_type=1).send("in")
            for messages in (caller.ok("/channel/messagesync", **channel)["messages"],
                             caller.ok("/messages", message_seqs=[1, 2], **channel)["messages"],
                             caller.ok("/channel/messagesyncbatch", items=[channel])["items"][0]["messages"],
                             caller.ok("/conversation/syncByChannels", channels=[channel])[0]["recents"]):
                self.assertEqual([m["channel_id"] for m in messages], [peer] * 2)

    def test_bad_requests_name_their_cause(self):
        ann = self.start(search={"on": False})
        message = self.backend.send("hi")
        for body in "[]", "null", "{", '{"Enforce":false,"channel_id":"a"}', '{"channel_id":1}', "":
            self.assertEqual(ann.call("/channel/messagesync", body)[1]["code"], "invalid_request", body)
        self.assertEqual(ann.refusal("/message/revoke", message_id=message, payload=b64("x"), **ROOM), (403, "forbidden"))
        self.assertEqual(ann.refusal("/channel/messagesyncbatch", items=[{**ROOM, "login_uid": "bob"}])[0], 403)
        self.assertEqual(ann.refusal("/conversation/retry", channels=[ROOM] * 201), (413, "too_large"))
        self.assertIn("2 MiB", ann.call("/messages", {"x": "x" * (2 << 20)})[1]["msg"])
        self.assertEqual(ann.refusal(SEARCH), (404, "not_configured"))
        self.backend.ok("/channel/info", channel_id="ann", channel_type=1, ban=1)
        self.assertEqual(ann.refusal("/conversation/list"), (403, "user_banned"))

    def test_pages_are_cut(self):
        ann = self.start(storage={"sync": False})
        for _ in range(201):
            self.backend.send("hi")
        self.assertEqual([ann.ok(SEARCH, text="hi", **{name: 1000})["limit"] for name in ("limit", "_limit")], [200, 20])
        page = ann.ok("/channel/messagesync", limit=1000, **ROOM)
        self.assertEqual((len(page["messages"]), page["more"]), (200, 1))
        large = [self.backend.send("x" * 900_000) for _ in range(8)]
        for path in "/channel/messagesync", "/channel/messagesyncbatch", "/conversation/sync":
            ann.ok(path, **taken(path, {"msg_count": 8, "items": [ROOM], **ROOM}))
            self.assertTrue(1 << 20 < len(ann.raw) <= 4 << 20, (path, len(ann.raw)))
        self.assertEqual(ann.refusal("/messages", message_ids=[int(m) for m in large], **ROOM), (413, "too_large"))
        ann.ok("/message/update", **edit(large[0], "y" * 900_000), **ROOM)

    def test_members_come_in_pages_with_their_presence(self):
        options, lists = data_source(self)
        lists["getSubscribers", "room"] = ["cleo", "ann"]
        for other, source in ("bob", {}), ("cleo", options):
            ann = self.start(datasource=source)
            for _ in range(2):
                self.addCleanup(wkproto.login(self.server.tcp, "ann", flag=1, token=ann.token).close)
            members = [{"uid": "ann", "online": True}, {"uid": other, "online": False}]
            self.assertEqual(ann.ok("/channel/subscribers", "GET", **ROOM)["subscribers"], members)
            first = ann.ok("/channel/subscribers", "GET", limit=1, **ROOM)
            rest = ann.ok("/channel/subscribers", "GET", limit=1, cursor=first["next_cursor"], **ROOM)
            self.assertEqual((first["subscribers"] + rest["subscribers"], first["more"], rest["more"]), (members, 1, 0))
        self.assertEqual(ann.refusal("/channel/subscribers", "GET", channel_id="unanswered", channel_type=2)[0], 503)
        self.assertEqual(ann.refusal("/channel/subscribers", "GET", channel_id="news", channel_type=6)[0], 403)

    def test_the_rate_is_per_user_and_bad_tokens_do_not_spend_it(self):
        ann = self.start(clientApi={"requestsPerSecond": 1})
        for _ in range(10):
            self.assertEqual(Caller(self.server, "ann", "wrong").call("/route", method="GET")[0], 401)
        for _ in range(5):
            ann.ok("/route", "GET")
        srv.wait_for(lambda: ann.refusal("/route", "GET") == (429, "rate_limited"))
        self.assertEqual(ann.headers["Retry-After"], "1")
        Caller(self.server, "bob").ok("/route", "GET")
        srv.eventually(lambda: ann.ok("/route", "GET"))

    def test_origins_addresses_and_commands(self):
        app = "https://app.example.com"
        ann = self.start(clientApi={"origins": [app], "notifyCmd": True}, external={"wssAddr": "wss://im.example.com"})
        for origin, status, allowed in (app + ".other", 403, None), (app, 204, app):
            self.assertEqual(ann.call("/messages", None, "OPTIONS", {"Origin": origin})[0], status)
            ann.call("/channel/messagesync", ROOM, headers={"Origin": origin})
            self.assertEqual(ann.headers["Access-Control-Allow-Origin"], allowed)
        self.assertIn("X-WK-Content-Epoch", ann.headers["Access-Control-Expose-Headers"])
        self.assertEqual(ann.headers["X-WK-Content-Epoch"], "0")
        self.assertEqual(ann.ok("/route", "GET", intranet=1),
                         {"tcp_addr": "", "ws_addr": "", "wss_addr": "wss://im.example.com"})
        ann.ok("/message/revoke", message_id=self.backend.send(text("oops")), **ROOM)
        bob = Caller(self.server, "bob")
        self.assertEqual([m["channel_id"] for m in bob.ok("/message/sync")], ["room"])
        bob.ok("/message/syncack", last_message_seq=1)
        self.server.post("/message/send", {"subscribers": ["bob"], "header": {"sync_once": 1}, "payload": b64("to bob")})
        self.assertEqual([m["payload"] for m in bob.ok("/message/sync")], [b64("to bob")])

    def test_hybrid_apps_can_be_listed_and_may_send_any_header(self):
        apps = ["capacitor://localhost", "ionic://localhost", "app://.", "tauri://localhost", "file://", "null"]
        ann = self.start(clientApi={"origins": [*apps[:-1], None]})  # YAML reads an unquoted null as None.
        asked = "authorization,baggage,content-type,sentry-trace,traceparent,x-wk-device-flag,x-wk-uid"
        for origin in *apps, "capacitor://other", "https://localhost":
            status, _ = ann.call("/messages", None, "OPTIONS", {"Origin": origin, "Access-Control-Request-Headers": asked})
            self.assertEqual((status, ann.headers["Access-Control-Allow-Origin"], ann.headers["Access-Control-Allow-Headers"]),
                             (204, origin, asked) if origin in apps else (403, None, None))
        unlisted = self.start(clientApi={"origins": ["file://"]})
        self.assertEqual(unlisted.call("/messages", None, "OPTIONS", {"Origin": "null"})[0], 403)

    def test_attachments_follow_the_access_rule(self):
        ann = self.start(files={"maxSize": 1000})
        upload = {"channel_id": "bob", "channel_type": 1, "size": 1000, "content_type": "text/plain; charset=utf-8"}
        file = ann.ok("/file/upload", **upload)["file_id"]
        links = {"channel_id": "ann", "channel_type": 1, "file_ids": [file]}
        self.assertIn(file, Caller(self.server, "bob").ok("/file/links", **links)["links"][0]["url"])
        self.assertEqual(Caller(self.server, "cleo").refusal("/file/links", **links)[0], 403)
        for ids, status in ([file], 403), ([file[:-3] + "/.."], 400), ([""], 400), ([file] * 101, 413):
            self.assertEqual(ann.refusal("/file/links", file_ids=ids, **ROOM)[0], status)
        for change, status in ({"size": 1001}, 413), ({"size": 0}, 400), ({"content_type": "a/b\r\nc: d"}, 400):
            self.assertEqual(ann.refusal("/file/upload", **{**upload, **change})[0], status)
        self.backend.ok("/channel/blacklist_add", channel_id="bob", channel_type=1, uids=["ann"])
        self.assertEqual(ann.refusal("/file/upload", **upload), (403, "channel_not_accessible"))
        erasure = self.server.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")[1]
        self.assertEqual(erasure["file_prefix"], file[:33])

    def test_settings_that_cannot_work_are_refused(self):
        for setting, cause in (("clientApi.addr=127.0.0.1:5400", "needs tokenAuthOn"),
                               ("clientApi.origins=https://app.example.com/", "without a path"),
                               ("files.s3.bucket=chat", "files.s3.publicUrl"),
                               ("files.s3.publicUrl=https://s3.example.com/chat", "the bucket goes in"),
                               ("files.linkExpire=8d", "files.linkExpire")):
            done = subprocess.run([srv.PROGRAM, "check-config", "--set", "tokenAuthOn=false", "--set", setting],
                                  capture_output=True, text=True, check=False)
            self.assertTrue(done.returncode and cause in done.stdout + done.stderr, (setting, done))


if __name__ == "__main__":
    unittest.main()
