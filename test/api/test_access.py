"""The access rule: each user state against each action, and the history setting."""
import subprocess
import tarfile
import unittest

import server as srv
from access import ALL, SEARCH, STATES, WITH_ANY_TYPE, Reader, check_table, data_source, seqs, text
from fields import taken
from updates import ROOM

OPTIONS = {"search": {"on": True}, "cluster": {"slotCount": 4}, "message": {"revokeWindow": "1h"}}


class Access(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options):
        self.server = self.serve({**OPTIONS, **options})
        self.ann, self.cleo = Reader(self.server, "ann"), Reader(self.server, "cleo")
        return self.server

    def join_late(self):
        self.ann.ok("/channel", subscribers=["ann"])
        self.ann.send(text("plan"))
        self.ann.send(text("plan"))
        self.ann.ok("/channel/subscriber_add", subscribers=["cleo"])
        self.ann.send(text("plan"))
        srv.eventually(lambda: self.assertEqual(self.ann.finds(), ALL))

    def command(self, server, *words):
        done = subprocess.run([srv.PROGRAM, *words, "--config", server.config], capture_output=True, text=True,
                              timeout=120, check=False)
        return done.returncode, done.stdout + done.stderr

    def test_stored_members(self):
        check_table(self, self.start())

    def test_clients_that_may_write_to_any_type(self):
        check_table(self, self.start(clients={"channelTypes": []}), states=WITH_ANY_TYPE)

    def test_members_from_a_data_source(self):
        options, lists = data_source(self)
        check_table(self, self.start(datasource=options), lists)

    def test_large_groups_of_a_data_source(self):
        options, lists = data_source(self)
        check_table(self, self.start(datasource=options), lists, large=1)

    def test_a_data_source_that_has_only_system_accounts(self):
        """One state for each stored list and each flag of a user, which the source must leave in force."""
        states = "member", "joined late", "stranger", "denied", "not on the allow list", "muted", "banned", "blocked peer"
        check_table(self, self.start(datasource={**data_source(self)[0], "membersOn": False}),
                    states={state: STATES[state] for state in states})

    def test_a_silent_data_source_grants_and_refuses_nothing(self):
        ann = Reader(self.start(datasource=data_source(self)[0]), "ann", channel_id="unanswered", channel_type=2)
        ann.ok("/conversations/activate", uid="ann")
        for path in "/channel/messagesync", "/channel/messageupdates", "/channel/reads", "/conversation/sync":
            self.assertEqual(ann.post(path, enforce=True, **taken(path, {"uid": "ann", "msg_count": 1}))[0], 503, path)
        self.assertEqual(ann.ok("/conversation/list", uid="ann", enforce=True)["unresolved"], [ann.channel])

    def test_a_data_source_changes_its_members_without_a_message(self):
        options, lists = data_source(self)
        self.start(datasource={**options, "cacheExpire": "1s"}, channel={"history": "joined"})
        lists["getSubscribers", "room"] = ["ann"]
        self.ann.send("before")
        self.ann.ok("/channel/read", message_seq="1")
        lists["getSubscribers", "room"] = ["cleo"]
        self.assertEqual(srv.eventually(lambda: self.cleo.history(enforce=True)), [])
        self.assertEqual(self.cleo.ok("/channel/reads"), {"reads": []})
        self.assertEqual(self.ann.refusal("/channel/messagesync", enforce=True), (403, "channel_not_accessible"))
        many = [{"channel_id": f"g{i}", "channel_type": 2} for i in range(20)] + [ROOM] * 20
        self.cleo.send("after")
        found = self.cleo.ok("/conversation/syncByChannels", uid="cleo", channels=many, enforce=True)
        self.assertEqual([seqs(c.get("recents")) for c in found], [[]] * 20 + [[2]] * 20)

    def test_the_history_of_the_channel_overrides_that_of_the_node(self):
        for node, default in ({}, (ALL, ALL)), ({"history": "all"}, (ALL, ALL)), ({"history": "joined"}, ([3], [3])):
            self.start(channel=node)
            self.join_late()
            for history, expected in [("", default), ("all", (ALL, ALL)), ("joined", ([3], [3])), ("", ([3], [3])),
                                      ("default", default)]:
                self.ann.ok("/channel/info", history=history)
                self.assertEqual((self.cleo.sees(), self.cleo.finds()), expected, (node, history))
                self.assertEqual(seqs(self.cleo.history()), ALL)

    def test_pages_end_at_the_join(self):
        self.start(channel={"history": "joined"})
        self.join_late()
        self.ann.send("fourth")
        for start, up, expected in (0, 0, ([4], 1)), (3, 0, ([3], 0)), (2, 0, ([], 0)), (1, 1, ([3], 1)), (4, 1, ([4], 0)):
            page = self.cleo.ok("/channel/messagesync", start_message_seq=start, pull_mode=up, limit=1, enforce=True)
            self.assertEqual((seqs(page["messages"]), page["more"]), expected)

    def test_streams_hide_private_lanes_and_earlier_messages(self):
        def lanes(user, **more):
            return {path: [lane for lane in ("earlier", "open", "secret")
                           if f"'{lane}-lane'" in str(user.ok(path, uid=user.uid, **body, **more))]
                    for path, body in reads.items()}

        def event(number, lane, kind, **more):
            self.ann.ok("/message/event", from_uid="ann", client_msg_no=number, event_id=lane + kind, event_type=kind,
                        event_key=lane + "-lane", payload={"kind": "text", "delta": "words"}, **more)

        self.start()
        self.ann.ok("/channel", subscribers=["ann"], history="joined")
        self.ann.send("x", is_stream=1, client_msg_no="first")
        event("first", "earlier", "stream.close")
        self.ann.ok("/channel/subscriber_add", subscribers=["cleo"])
        cursor = self.cleo.page()["next_update_cursor"]
        self.ann.ok("/message/reaction", message_id=self.ann.send("x", is_stream=1, client_msg_no="s"), emoji="+", on=True)
        reads = {"/channel/messagesync": {"limit": 1}, "/conversation/sync": {"msg_count": 1}}
        stored = {"/messages": {"message_seqs": [2]},
                  "/message/eventsync": {"client_msg_no": "s", "from_uid": "ann", "include_private": 1}}
        for kind in "stream.delta", "stream.close":
            event("s", "open", kind)
            event("s", "secret", kind, visibility="private")
            self.assertEqual(lanes(self.ann, enforce=True), dict.fromkeys(reads, ["open", "secret"]))
            self.assertEqual(lanes(self.cleo, enforce=True), dict.fromkeys(reads, ["open"]))
            reads.update(stored)
        reads = {"/channel/messageupdates": {"update_cursor": cursor, "include": ["reactions"]},
                 "/message/eventsync": {"client_msg_no": "first"}}
        self.assertEqual(list(lanes(self.cleo).values()), [["open", "secret"], ["earlier"]])
        self.assertEqual(list(lanes(self.cleo, enforce=True).values()), [["open"], []])

    def test_members_from_version_2_find_all_that_they_received(self):
        server = self.serve({**OPTIONS, "channel": {"history": "joined"}}, start=False)
        with tarfile.open(srv.VECTORS / "import-v2" / "single.tar.gz") as archive:
            archive.extractall(server.root)
        self.assertEqual(self.command(server, "import", "--from-v2", server.root / "single")[0], 0)
        ann = Reader(server.start(), "ann", channel_id="team", channel_type=2)
        self.assertEqual(ann.sees(), seqs(ann.history()))
        srv.eventually(lambda: self.assertIn(1, ann.read(SEARCH, lambda a: seqs(a["messages"]), limit=100,
                                                         payload={"content": "team"})))

    def test_other_names_and_bad_input_reveal_nothing(self):
        self.start()
        self.join_late()
        self.ann.send("private", channel_id="bob", channel_type=1)
        self.ann.send("command", header={"sync_once": 1})
        for name, kind in ("ann@bob", 1), ("bob@ann", 1), ("ann@bot", 11), ("room____cmd", 2), ("unknown", 2), ("ann", 10):
            cleo = Reader(self.server, "cleo", channel_id=name, channel_type=kind)
            for path in "/channel/messagesync", "/messages":
                self.assertEqual(cleo.refusal(path, enforce=True, **taken(path, {"message_seqs": [1]})),
                                 (403, "channel_not_accessible"))
            self.assertFalse(cleo.read("/conversation/syncByChannels", lambda a: a[0].get("recents"),
                                       channels=[cleo.channel]))
        items = [{**ROOM, "login_uid": "ann"}]
        self.assertEqual(self.cleo.post("/channel/messagesyncbatch", items=items, enforce=True)[0], 403)
        for body in {"enforce": 1}, {"enforce": "true"}, {"enforce": True, "login_uid": ""}:
            self.assertEqual(self.cleo.post("/messages", message_seqs=[1], **body)[0], 400)
        for query in "enforce=yes&login_uid=ann", "enforce=true":
            self.assertEqual(self.server.call("GET", "/channel/last_message?channel_id=room&" + query)[0], 400)
        for path in "/channel", "/channel/info":
            self.assertIn("history must be", self.ann.post(path, history="join")[1]["msg"])

    def test_export_and_import_keep_the_setting_and_the_join(self):
        bundle = self.start().root / "bundle"
        self.join_late()
        self.ann.ok("/channel/info", history="joined")
        self.server.stop()
        self.assertEqual(self.command(self.server, "export", "--out", bundle)[0], 0)
        copy = self.serve(OPTIONS, start=False)
        self.assertEqual(self.command(copy, "import", bundle)[0], 0)
        self.assertEqual(Reader(copy.start(), "cleo").sees(), [3])
        self.assertEqual(copy.call("GET", "/channel/info?channel_id=room&channel_type=2")[1]["history"], "joined")


if __name__ == "__main__":
    unittest.main()
