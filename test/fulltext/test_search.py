"""Message search through the routes of the search plugin."""
import base64
import contextlib
import hashlib
import json
import re
import sqlite3

import kit
import server as srv
from manager import Manager, b64, send
from searching import ROOM, ROUTE, Case


class Search(Case):
    def test_words_pairs_and_query_syntax(self):
        self.begin()
        chinese, split = self.say("已添加为好友"), self.say("添加，加为")
        latin, mixed = self.say('Café <b>NOT</b> "open" Привет'), self.say("用iPhone拍👍❤️ 안녕하세요")
        for text, ids in {"iphone拍": [mixed], "👍": [mixed], "❤": [mixed], "안녕": [mixed], "添加": [split, chinese],
                          "添加为": [chinese], "友": [chinese], "已": [chinese], "好友 添加": [chinese], "友好": [],
                          "CAFE привет": [latin], "NOT": [latin], '"open': [latin], "open\0": [latin], "op*": [latin],
                          "cafe OR 添加": [], "text:open": [], '"*()^-': [], "NEAR(cafe open)": []}.items():
            self.finds(text, ids)
        for text, marked in {"添加为 友": "已<mark>添加为</mark>好<mark>友</mark>",
                             "cafe": "<mark>Café</mark> &lt;b&gt;NOT&lt;/b&gt; &#34;open&#34; Привет"}.items():
            hit, = self.search(text, highlights=["payload.content", "content"])["messages"]
            self.assertEqual(json.loads(base64.b64decode(hit["payload"])), {"type": 1, "content": marked})
            self.assertNotIn("<mark>", hit["payload_json"])

    def test_payloads_with_half_an_emoji_or_a_huge_number(self):
        self.begin()
        self.finds("dinner", [self.say("dinner at six \ud83d")])
        self.finds("parcel", [send(self.node, "ann", "room", json.dumps({"content": "parcel", "ref": 2**70}))])
        hit, = self.search("parcel", highlights=["content"])["messages"]
        self.assertEqual(json.loads(base64.b64decode(hit["payload"])), {"content": "<mark>parcel</mark>", "ref": 2**70})

    def test_a_long_history_leaves_the_index_in_several_transactions(self) -> None:
        self.begin()
        for _ in range(2100):
            send(self.node, "ann", "room", '{"type":1,"content":"old"}')
        self.finds("kept", [self.say("kept")])
        self.post("/messages/retention", **ROOM, through_seq=2100)
        self.finds("later", [self.say("later")])
        self.node.stop()
        with contextlib.closing(sqlite3.connect(self.index())) as index:
            self.assertEqual(index.execute("SELECT count(*) FROM message").fetchone(), (2,))

    def test_filters_and_pages(self):
        self.begin()
        file = send(self.node, "bob", "room", '{"type":8,"name":"plan.pdf"}')
        send(self.node, "bob", "room", "plan without JSON")
        group, direct = self.say("plan"), self.say("plan", channel="bob", kind=1)
        self.finds("", [direct, group, file], payload={"content": "plan", "name": "plan"})
        self.finds("", [file], payload_types=[8])
        self.finds("", [file], from_uid="bob")
        self.finds("plan", [], topic="other")
        self.finds("plan", [group], page=2, limit=1)
        self.finds("plan", [direct], channel_id="ann", channel_type=1)
        self.finds("plan", [group], route="search", **ROOM)
        for pair in ("ann@bob", "bob@ann"):
            self.finds("plan", [direct], route="search", channels=[{"channelId": pair, "channelType": 1}])
        page = self.search("plan", limit=1)
        self.assertEqual((page["total"], page["messages"][0]["channel_id"]), (2, "ann"))
        at = page["messages"][0]["timestamp"]
        self.assertIn(direct, self.ids("plan", start_time=at, end_time=at))
        self.finds("plan", [], start_time=at + 1)
        for name, value in [("uid", ""), ("limit", "5"), ("start_time", -1), ("query", "plan"), ("payload", {"content": "x" * 2049}),
                            ("payload", {"other": "x"}), ("payload", "x"), ("highlights", [1])]:
            status, answer = self.node.post(ROUTE + "usersearch", {"uid": "bob", name: value})
            self.assertEqual(status, 400)
            self.assertIn(name, answer["msg"])
        self.assertEqual(self.node.post(ROUTE + "search", {})[0], 400)
        self.assertEqual(Manager([self.node], "admin").call("POST", ROUTE + "usersearch", uid="bob")[0], 400)

    def test_each_filter_applies_however_the_request_spells_it(self):
        self.begin()
        other, group, direct = self.say("tea", channel="dan", kind=1), self.say("tea", "bob"), self.say("tea", channel="bob", kind=1)
        file = send(self.node, "ann", "room", '{"type":8,"name":"menu.pdf"}')
        for more, ids in [({"channel_type": 1}, [direct]), ({"ChannelType": 2}, [group]), ({"fromUid": "bob"}, [group]),
                          ({"channel_id": "ann"}, [direct]), ({"channels": [ROOM]}, [group]),
                          ({"channels": [{"channelId": "ann"}, {"channelId": "ann@dan", "channelType": 1}]}, [direct]),
                          ({"page": 2**62}, []), ({"start_time": 2**64 - 1}, [])]:
            self.finds("tea", ids, **more)
        for more in [{"limit": 2000}, {"limit": -1, "page": -1}, {"from_uid": " ", "topic": None}, {"end_time": 2**64 - 1},
                     {"payload": {"content": "tea", "name": None}}, {"highlights": [None]}, {"UID": "dan"}, {"channels": []}]:
            self.finds("tea", [direct, group], **more)
        for more, ids in [({}, [direct, group, other]), ({"channel_type": 1}, [direct, other]), ({"channels": []}, []),
                          ({"channel_id": "room"}, [group]), ({"channel_id": "dan@ann"}, [other]),
                          ({"channels": [{"channelId": "ann@dan"}, ROOM, {"channelId": "room"}]}, [group, other])]:
            self.finds("tea", ids, route="search", uid=None, **more)
        self.finds("", [file], Text="menu")
        self.finds("tea", [], Text="menu")
        self.assertEqual(self.search("", payload={"content": "tea", "title": "x"}, mood=1)["ignored"], ["mood", "payload.title"])
        self.assertEqual(self.node.post(ROUTE + "search", {"uid": "bob", "text": "tea"})[0], 400)

    def test_binary_payloads_hide_no_text(self):
        self.begin()
        ids = []
        for _ in range(3):
            binary = [send(self.node, "ann", "room", "\x01note") for _ in range(3)]
            self.finds("note", ids)
            ids.insert(0, self.say("note"))
        for message, payload in ((binary[-1], ' {"content":"note"}\n'), (ids[0], "\x01")):
            self.post("/message/update", **ROOM, login_uid="ann", enforce=False, message_id=message, expected_version="0",
                      expected_content_epoch="0", request_id="1", payload=b64(payload))
        self.finds("note", [binary[-1], *ids[1:]])
        self.assertEqual(self.search("note", limit=1)["total"], 3)

    def test_an_edited_result_has_its_version(self):
        self.begin()
        first, second = self.say("note"), self.say("note")
        edit = self.post("/message/update", **ROOM, login_uid="ann", enforce=False, message_id=first, expected_version="0",
                         expected_content_epoch="0", request_id="1", payload=b64('{"content":"new note"}'))["data"]
        self.finds("note", [second, first])
        self.assertEqual([(m.get("version"), m.get("updated_at_ms")) for m in self.search("note")["messages"]],
                         [(None, None), ("1", edit["updated_at_ms"])])

    def test_users_find_only_what_they_may_read(self):
        self.begin()
        early = self.say("news")
        self.say("news", channel="dan", kind=1)
        self.finds("news", [early])
        self.post("/conversations/setUnread", **ROOM, uid="eve", unread=1, enforce=False)
        self.assertEqual(self.search("news", uid="eve", **ROOM)["total"], 0)
        self.post("/channel/subscriber_add", **ROOM, subscribers=["eve"])
        self.post("/conversations/delete", **ROOM, uid="bobby")
        late = self.say("news")
        self.finds("news", [late, early])
        self.finds("news", [late, early], uid="eve")
        self.post("/channel/info", **ROOM, history="joined")
        self.finds("news", [late], uid="eve")
        self.finds("news", [late], uid="bobby")
        self.post("/channel/subscriber_remove", **ROOM, subscribers=["bob"])
        self.assertEqual(self.search("news")["total"], 0)
        self.post("/channel", channel_id="guest", channel_type=10, subscribers=["ann"])
        question = self.say("help", "guest", "guest", kind=10)
        self.finds("help", [question], uid="guest")
        self.finds("help", [question], uid="ann")

    def test_access_is_checked_in_each_of_many_channels(self):
        self.begin()
        peers = [f"peer{i}" for i in range(100)]
        self.say("invitation", "", "bob", kind=1)  # from the system account
        self.post("/message/sendbatch", from_uid="bob", subscribers=peers, payload=b64('{"content":"invitation"}'))
        for peer in peers[::40]:
            self.post("/conversations/delete", uid="bob", channel_id=peer, channel_type=1)
        srv.eventually(lambda: self.assertCountEqual(
            [m["channel_id"] for m in self.search("invitation", limit=1000)["messages"]], set(peers) - set(peers[::40])), 60)

    def test_a_stalled_index_shows_no_outdated_text(self):
        self.begin()
        ids = kept, edited, recalled, deleted = [self.say("draft") for _ in range(4)]
        self.finds("draft", ids[::-1])
        lock = sqlite3.connect(self.index(), timeout=30)
        self.addCleanup(lock.close)
        lock.execute("BEGIN IMMEDIATE")
        self.post("/message/delete", **ROOM, message_ids=[int(deleted)])
        self.post("/message/revoke", **ROOM, login_uid="ann", enforce=False, message_id=recalled)
        self.post("/message/update", **ROOM, login_uid="ann", enforce=False, message_id=edited, expected_version="0",
                  expected_content_epoch="0", request_id="1", payload=b64('{"content":"final"}'))
        self.assertEqual(self.ids("draft", limit=1), [kept])
        self.assertTrue(self.search("final")["partial"])

        def lag():
            return float(re.search(r"^wkim_search_lag_seconds (.+)", self.node.call("GET", "/metrics", port="manager")[1], re.M)[1])
        srv.wait_for(lambda: lag() > 0)
        lock.close()
        self.finds("final", [edited])
        srv.wait_for(lambda: lag() == 0)
        self.finds("", [edited, kept])

    def test_expired_and_deleted_messages(self):
        self.begin()
        deleted = self.say("gone")
        self.finds("gone", [deleted])
        self.post("/message/delete", **ROOM, message_ids=[int(deleted)])
        self.assertEqual(self.ids("gone"), [])
        self.say("brief", expire=1)
        self.finds("brief", [self.say("brief")])

    def test_the_index_survives_kills_damage_and_new_fields(self):
        self.begin()
        ids = []
        for harm in (lambda path: None, lambda path: path.unlink(), lambda path: path.write_bytes(b"x" * 9000)):
            ids.insert(0, self.say("lasting"))
            self.node.kill()
            for path in list(self.index().parent.iterdir()):
                harm(path)
            self.node.start()
            self.finds("lasting", ids)
        self.restart(on=True, fields=["title", "content"])
        self.finds("lasting", ids)
        self.restart(on=False)
        self.assertEqual(list(self.node.root.rglob("index.db*")), [])
        self.assertEqual(self.node.post(ROUTE + "usersearch", {"uid": "bob"})[1]["msg"], "plugin not found")

    def test_any_changed_byte_causes_a_rebuild(self):
        self.begin()
        ids = [self.say("lasting")]
        harms = [lambda b: b, lambda b: b.replace(b"lasting", b"lasteng"), lambda b: b.replace(b"version\x04", b"version\x06"),
                 lambda b: b[:16] + b"\x20" + b[17:], lambda b: b[:18] + b"\x09" + b[19:], lambda b: b[:len(b) // 2]]
        self.finds("lasting", ids)
        for rebuilds, harm in enumerate(harms):
            self.node.stop()
            self.index().write_bytes(harm(self.index().read_bytes()))
            self.node.start()
            self.finds("lasting", ids)
            self.assertEqual((self.node.root / "out.log").read_text().count("search_index_rebuilding"), rebuilds)
            srv.wait_for(lambda n=rebuilds: (self.node.root / "out.log").read_text().count("search_index_rebuilt") == n)

    def test_an_index_of_the_first_format_is_rebuilt(self):
        self.begin()
        ids = [self.say("lasting 消息")]
        self.node.stop()
        path, version = self.index(), 1
        for file in list(path.parent.iterdir()):
            file.unlink()
        for field in (b"content", b"name"):
            version = (version * 31 + (int(hashlib.md5(field).hexdigest()[:16], 16) >> 1)) % 2**32
        with contextlib.closing(sqlite3.connect(path)) as old:
            old.executescript(f"""
                PRAGMA journal_mode = WAL;
                CREATE TABLE cursor(slot INTEGER PRIMARY KEY, value);
                CREATE TABLE message(id INTEGER PRIMARY KEY, slot, channel, seq, time, expires, sender, topic,
                                     type, digest, UNIQUE(slot, channel, seq));
                CREATE VIRTUAL TABLE terms USING fts5(text, tokenize=ascii, columnsize=0);
                INSERT INTO terms VALUES('xylophone');
                PRAGMA user_version = {version % (2**31 - 1) + 1}""")
        self.node.start()
        self.finds("lasting 消", ids)
        self.assertIn("search_index_rebuilding", self.node.tail(200))
        self.assertNotIn(b"xylophone", b"".join(file.read_bytes() for file in path.parent.iterdir()))

    def test_a_rebuild_logs_its_cause_and_its_end(self):
        self.begin()
        ids = [self.say("lasting")]
        self.restart(on=True, fields=["content", "title"])
        self.finds("lasting", ids)
        srv.wait_for(lambda: "search_index_rebuilt" in self.node.tail(200))
        self.assertRegex(self.node.tail(200), 'info .*search_index_rebuilding text="another release wrote it, or search.fields has changed"')

    def restart(self, **search):
        self.node.stop()
        self.node.options["search"] = search
        self.node.write_config()
        self.node.start()

    def test_a_scrub_removes_erased_text_from_the_files(self):
        def stored():
            return b"xylophone" in b"".join(path.read_bytes() for path in self.index().parent.iterdir())
        self.begin()
        kept, erased = self.say("music", "bob"), self.say("music xylophone")
        self.finds("music", [erased, kept])
        self.assertTrue(stored())
        admin = Manager([self.node], "admin")
        for path, fields in (("user/erase", {"uid": "ann"}), ("storage/scrub", {})):
            self.assertLess(admin.call("POST", path, **fields)[0], 300)
            srv.eventually(lambda p=path, f=fields: self.assertEqual(admin.get(p, **f)["state"], "done"), 60)
            self.assertEqual(self.ids("xylophone"), [])
        self.finds("music", [kept])
        self.assertFalse(stored())

    def test_removed_text_leaves_the_index_and_its_file_shrinks(self) -> None:
        def stored() -> bytes:
            return b"".join(path.read_bytes() for path in self.index().parent.iterdir())
        self.begin()
        kept = self.say("music", channel="bob", kind=1)
        for i in range(100):
            self.say(" ".join(f"w{i}n{k}" for k in range(500)))
        self.finds("music", [self.say("music xylophone"), kept])
        self.assertTrue(b"ylophone" in stored())
        self.post("/messages/retention", **ROOM, through_seq=101)
        self.finds("music", [kept])
        self.node.stop()
        peak = stored()
        self.assertTrue(b"room" in peak)
        self.node.options["retention"] = {"forgetAfter": "1s"}
        self.node.write_config()
        self.node.start()
        srv.wait_for(lambda: len(now := stored()) < len(peak) / 4 and b"ylophone" not in now and b"room" not in now, 60)
        self.finds("music", [self.say("more music"), kept])
        self.assertNotIn("search_index_rebuilding", self.node.tail(200))

    def test_an_installed_plugin_keeps_its_routes(self):
        self.node = self.host()
        self.restart(on=True)
        self.finds("anything", [])
        plugin = self.plugin(self.node, "wk.plugin.search", "Route")
        for method in ("POST", "GET"):
            answer = self.background(self.node.call, method, ROUTE + "usersearch")
            plugin.respond(plugin.next(key="/plugin/route"), kit.pack(200, [], "plugin"))
            self.assertEqual(answer.result(), (200, "plugin"))
