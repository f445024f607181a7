"""What users see after the bundles of wkim-convert are imported, into an empty node and into one that is in use."""

import base64
import gzip
import hashlib
import json
import subprocess
import unittest

import receiver
import server as srv
import test_convert
from test_convert import HEADER, NOON

OPTIONS = {"cluster": {"slotCount": 4}}
TABLE = HEADER + "".join(f"{n},{NOON + n},{row}\n" for n, row in enumerate(
    ("anna,,team,old plan,", "ben,,team,old reply,1", "ben,anna,,old secret,", "cat,,empty,old too,", "anna,cat,,old chat,",
     "cat,,fresh,old news,"), 1))


class Import(srv.Running, test_convert.Converting):
    def take(self, code, *words):
        done = subprocess.run([srv.PROGRAM, "import", "-c", self.node.config, *words], capture_output=True, text=True,
                              timeout=120 * srv.PATIENCE, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def ok(self, path, **body):
        status, answer = self.node.post(path, body)
        self.assertEqual(status, 200, answer)
        return answer

    def send(self, uid, to, kind=2):
        payload = base64.b64encode(b'{"type":1,"content":"new"}').decode()
        return self.node.post("/message/send", {"from_uid": uid, "channel_id": to, "channel_type": kind, "payload": payload,
                                                "enforce": True, "header": {"red_dot": 1}})

    def page(self, uid, chat, kind=2, **more):
        status, body = self.node.post("/channel/messagesync", {"login_uid": uid, "channel_id": chat, "channel_type": kind,
                                                               "enforce": True, "limit": 50, **more})
        return body["messages"] if status == 200 else status

    def history(self, uid, chat, kind=2, **more):
        page = self.page(uid, chat, kind, **more)
        return page if isinstance(page, int) else [json.loads(base64.b64decode(m["payload"]))["content"] for m in page]

    def chats(self, uid):
        """As an app lists them: the newest first."""
        chats = self.ok("/conversation/sync", uid=uid, msg_count=1)
        return [(chat["channel_id"], chat["unread"]) for chat in sorted(chats, key=lambda chat: -chat["timestamp"])]

    def names(self, *uids, groups=()):
        found = self.ok("/profiles", uids=uids, channels=[{"channel_id": group, "channel_type": 2} for group in groups])
        return [profile["name"] for profile in found["users"] + found["channels"]]

    def roles(self, group):
        page = self.node.call("GET", f"/channel/subscribers?channel_id={group}&channel_type=2&include_profiles=true")[1]
        return {member["uid"]: member["role"] for member in page["subscribers"]}

    def test_a_workspace_arrives_read_and_without_a_sound(self):
        hooks = receiver.Receiver()
        self.addCleanup(hooks.close)
        self.node = self.serve({**OPTIONS, "search": {"on": True}, "webhook": {"httpAddr": hooks.url}}, start=False)
        self.convert(0, "slack", self.zipped(test_convert.workspace()), "--uids", self.file("uids.csv", "id,uid\nU1,anna\n"))
        self.assertIn("everything is stored", self.take(0, self.bundle))
        self.node.start()
        self.assertEqual(self.chats("anna"), [("U2", 0), ("G2", 0), ("G1", 0), ("C1", 0)])
        self.assertEqual(self.chats("U3"), [("G2", 0), ("C2", 0), ("C1", 0)])
        self.assertEqual((self.history("U2", "G1"), self.history("U3", "G1")), (["salaries", "@cat has left"], 403))
        self.assertEqual(self.history("U2", "anna", 1), ["psst"])
        root, bot = self.page("U3", "C1", view="main", include=["threads", "reactions"])
        self.assertEqual((root["timestamp"], root["thread"]["count"], root["reactions"], bot["from_uid"]),
                         (NOON + 1, 1, [{"emoji": "👍", "count": 2, "mine": True}], "B1"))
        self.assertEqual(self.history("U3", "C1", view="thread", root_seq=1), ["agreed"])
        self.assertEqual(self.history("U3", "C1", view="pinned"), ["the plan"])
        self.assertEqual(self.names("anna", "B1", groups=["C1", "G2"]), ["Anna Ast", "Builds", "général", "Anna Ast, ben, cat"])
        self.assertEqual(self.roles("C1"), {"anna": "owner", "U2": "member", "U3": "member"})
        self.assertEqual(self.roles("G1"), {"anna": "member", "U2": "owner"})  # the workspace's admin, for want of a creator
        self.assertEqual([message["from_uid"] for message in self.page("U2", "G1")], ["anna", ""])

        def found(uid):
            return self.ok("/plugins/wk.plugin.search/usersearch", uid=uid, text="salaries")["total"]
        srv.eventually(lambda: self.assertEqual((found("U2"), found("U3")), (1, 0)))
        self.assertEqual(self.send("U3", "C2")[1]["reason"], 25)  # it was archived
        for to, kind in ("C1", 2), ("U2", 1):
            self.assertEqual(self.send("anna", to, kind)[0], 200)
        self.assertEqual(dict(self.chats("U2")), {"C1": 1, "anna": 1, "G1": 0, "G2": 0})
        srv.eventually(lambda: self.assertEqual(sorted(m["message_seq"] for m in hooks.messages()), [2, 4]))

    def use_the_node(self):
        self.node = self.serve(OPTIONS)
        for group in "team", "empty":
            self.ok("/channel", channel_id=group, channel_type=2, subscribers=["boss"], history="joined")
        self.ok("/profile/set", channel_id="team", channel_type=2, name="Board")
        self.ok("/profile/set", uid="anna", name="Anna Now")
        self.assertEqual([self.send("boss", "team")[0], self.send("anna", "ben", 1)[0]], [200, 200])
        self.assertEqual(self.node.stop(), 0)
        self.table(0, TABLE, "--users", self.file("users.csv", "uid,name\nanna,Anna Then\ncat,Cat\n"),
                   "--groups", self.file("groups.csv", "group,name\nteam,Old team\nempty,Old too\nfresh,Fresh\n"),
                   "--members", self.file("members.csv", "group,uid,role\nteam,ben,owner\nempty,cat,\nfresh,cat,owner\n"
                                                         "fresh,boss,admin\nfresh,anna,member\n"))

    def assert_only_added(self):
        self.node.start()
        self.assertEqual([self.history("boss", group) for group in ("team", "empty", "fresh")], [["new"], [], ["old news"]])
        self.assertEqual([self.history("ben", "team"), self.history("cat", "empty")], [403, 403])
        self.assertEqual([self.history("anna", peer, 1) for peer in ("ben", "cat")], [["new"], ["old chat"]])
        self.assertEqual(self.chats("ben"), [("anna", 1)])
        self.assertEqual(self.names("anna", "cat", groups=["team", "fresh"]), ["Anna Now", "Cat", "Board", "Fresh"])
        self.assertEqual(self.roles("fresh"), {"cat": "owner", "boss": "admin", "anna": "member"})

    def test_chats_that_collide_are_refused_and_the_others_added(self):
        self.use_the_node()
        self.assertIn("--merge", self.take(2, self.bundle))
        self.assertIn("a chat with this id exists here", self.take(1, "--merge", self.bundle))
        self.assert_only_added()
        self.ok("/channel/subscriber_remove", channel_id="fresh", channel_type=2, subscribers=["anna"])
        self.assertEqual(self.node.stop(), 0)
        self.take(1, "--merge", self.bundle)  # the same bundle again brings nobody back
        self.node.start()
        self.assertEqual(self.history("anna", "fresh"), 403)

    def test_an_export_wins_whatever_the_order_of_the_bundles(self):
        self.use_the_node()
        subprocess.run([srv.PROGRAM, "export", "-c", self.node.config, "--out", self.dir / "export"], capture_output=True,
                       timeout=120 * srv.PATIENCE, check=True)
        self.node = self.serve(OPTIONS, start=False)
        self.take(1, self.bundle, self.dir / "export")
        self.assert_only_added()

    def test_an_interrupted_import_continues_its_own_chats_only(self):
        self.use_the_node()
        whole = self.records()

        def write(records):
            data = gzip.compress("".join(json.dumps(record) + "\n" for record in records).encode())
            manifest = json.loads((self.bundle / "manifest.json").read_text())
            manifest["files"][0].update(rows=len(records), bytes=len(data), sha256=hashlib.sha256(data).hexdigest())
            self.file("bundle/records.jsonl.gz", data)
            self.file("bundle/manifest.json", json.dumps(manifest))

        write([record for record in whole if record["t"] in ("log", "message")])
        self.take(1, "--merge", self.bundle)
        write(whole)
        source = 0xCBF29CE484222325  # an import that was killed leaves the FNV-1a hash of its bundle's path
        for byte in bytes(self.bundle.resolve()):
            source = (source ^ byte) * 0x100000001B3 % 2**64
        (next(self.node.root.rglob("state")).parent / "IMPORT").write_text(f"{source:20}\n")
        self.take(1, "--merge", self.bundle)
        self.assert_only_added()


if __name__ == "__main__":
    unittest.main()
