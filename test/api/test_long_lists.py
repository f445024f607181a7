"""Long lists of a group, and threads with many expired replies: their pages are exact, and read few rows."""
import concurrent.futures
import re
import subprocess
import time
import unittest
from collections.abc import Callable
from typing import Any

import client_api
import server as srv
import wkproto
from client_api import Caller
from fields import taken
from updates import b64
from visibility import erase

GROUP = {"channel_id": "crowd", "channel_type": 2}
STAGE = {"channel_id": "stage", "channel_type": 9}
OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False}, "storage": {"sync": False},
           "api": {"metrics": True}, "clients": {"adminsModerate": True}}
UIDS = [f"{i:04}" + "x" * 32 for i in range(400)]  # their entries have four times the bytes that stay in one row
PAGE = 10
SENT, MUTED = 1, 25
RED_DOT, TOPIC = 2, 8


class LongLists(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options: Any) -> None:
        self.server = client_api.serve(self, srv.merged(OPTIONS, options))
        self.enterContext(self.server.hold("retention"))  # Its reads would count as a request's.
        self.ok("/channel", subscribers=["ann", *UIDS])
        self.ok("/group/member", member="ann", role="owner")
        self.ann = Caller(self.server, "ann")

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.server.post(path, {**taken(path, GROUP), **body})
        self.assertEqual(status, 200, answer)
        return answer

    def mute(self, uids: list[str], until: int = -1, **channel: Any) -> None:
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda uid: self.ok("/group/member", **channel, member=uid, mute_until=until), uids))

    def mutes(self, **channel: Any) -> list[str]:
        page: dict[str, Any] = {"more": 1, "next_cursor": ""}
        uids: list[str] = []
        while page["more"]:
            page = self.ok("/group/mutes", **channel, cursor=page["next_cursor"], limit=70)
            uids += [mute["uid"] for mute in page["mutes"]]
        return uids

    def managed(self, limit: int) -> Any:
        path = f"/manager/v1/channel/members?channel_id=crowd&channel_type=2&limit={limit}"
        return self.server.call("GET", path, port="manager")[1]["items"]

    def members(self) -> dict[str, tuple[str, int]]:
        """Those with a role or a mute, by the client API. The manager must agree."""
        page: dict[str, Any] = {"more": 1, "next_cursor": ""}
        rows: list[dict[str, Any]] = []
        while page["more"]:
            page = self.ann.ok("/channel/subscribers", "GET", **GROUP, cursor=page["next_cursor"], limit=70)
            rows += page["subscribers"]
        others = self.managed(1000)
        found, managed = ({row["uid"]: (row["role"], row["mute_until"]) for row in each} for each in (rows, others))
        self.assertEqual(found, managed)
        return {uid: standing for uid, standing in found.items() if standing != ("member", 0)}

    def say(self, uid: str) -> int:
        client = wkproto.login(self.server.tcp, uid, flag=1, token=Caller(self.server, uid).token)
        try:
            return int(client.say(GROUP["channel_id"], 2, b"hi")["reasonCode"])
        finally:
            client.close()

    def assert_reads_at_most(self, rows: int, request: Callable[[], object]) -> None:
        def rows_read() -> int:
            found = re.search(r"^wkim_store_rows_read_total\S* (\d+)", self.server.call("GET", "/metrics")[1], re.M)
            assert found
            return int(found[1])

        def check() -> None:
            before = rows_read()
            request()
            self.assertLessEqual(rows_read() - before, rows)
        srv.eventually(check, seconds=10)  # background work reads too

    def test_a_page_and_a_change_read_only_their_own_entries(self) -> None:
        self.start()
        self.ok("/channel", **STAGE, open=1)
        for channel in GROUP, STAGE:
            self.mute(UIDS, **channel)
            self.assertEqual(self.mutes(**channel), UIDS)
            self.assert_reads_at_most(3 * PAGE, lambda at=channel: self.ok(  # type: ignore[misc]
                "/group/mutes", **at, cursor=UIDS[200], limit=PAGE))
        for request in (lambda: self.ann.ok("/channel/subscribers", "GET", **GROUP, cursor=UIDS[200], limit=PAGE),
                        lambda: self.managed(PAGE),
                        lambda: self.ann.ok("/group/info", **GROUP, include=["joining"]),
                        lambda: self.ann.ok("/group/bans", **GROUP),
                        lambda: self.mute(UIDS[:1], 0)):
            self.assert_reads_at_most(8 * PAGE, request)

    def test_entries_follow_the_members_and_survive_a_kill_a_bundle_and_an_erasure(self) -> None:
        self.start()
        admin, returner, leaver, ended, *muted = UIDS[:150]
        self.mute([returner, leaver, *muted])
        self.mute([ended], int(time.time()) + 1)
        self.ann.ok("/group/member", **GROUP, member=admin, role="admin")
        self.ok("/channel/subscriber_remove", subscribers=[returner, leaver])
        srv.wait_for(lambda: self.mutes() == muted)
        self.ann.ok("/group/add", **GROUP, uids=[returner])
        Caller(self.server, UIDS[-1]).ok("/group/leave", **GROUP, stay_out=True)
        expected = {"ann": ("owner", 0), admin: ("admin", 0), **dict.fromkeys([returner, *muted], ("member", -1))}

        def check() -> None:
            self.assertEqual(self.members(), expected)
            self.assertEqual(Caller(self.server, admin).ok("/group/mutes", **GROUP, limit=1)["mutes"][0]["uid"], returner)
            self.assertEqual(Caller(self.server, returner).refusal("/group/mutes", **GROUP), (403, "forbidden"))
            self.assertEqual(self.ok("/group/info", login_uid=returner)["mute_until"], -1)
            self.assertEqual((self.say(returner), self.say(ended)), (MUTED, SENT))
            self.assertEqual(self.ann.ok("/group/add", **GROUP, uids=UIDS[-1:])["skipped"], UIDS[-1:])
        check()
        self.server.kill()
        self.server.start()
        check()
        self.server.stop()
        old = self.server
        self.server = self.serve(srv.merged(client_api.OPTIONS, OPTIONS), start=False, token="manager")
        client_api.open_port(self.server)
        for server, words in (old, ["export", "--out"]), (self.server, ["import"]), (old, ["import", "--merge"]):
            subprocess.run([srv.PROGRAM, *words, old.root / "bundle", "--config", server.config], check=True,
                           capture_output=True, timeout=120)
        for server in self.server, old:
            self.server = server.start()
            self.ann = Caller(server, "ann")
            check()
        erase(self.server, UIDS[-1])
        self.assertEqual(self.ann.ok("/group/add", **GROUP, uids=UIDS[-1:])["skipped"], [])
        self.ok("/channel/delete", purge=1)
        self.ok("/channel", subscribers=UIDS)
        self.mute(UIDS[200:])
        self.assertEqual(self.mutes(), UIDS[200:])

    def test_a_whole_list_has_a_limit(self) -> None:
        self.start()
        uids = [f"{i:04}" + "\x01" * 2000 for i in range(5600)]  # JSON needs six bytes for each of these
        for start in range(0, len(uids), 400):
            self.ok("/channel/blacklist_add", uids=uids[start:start + 400])
        path = "/cluster/channels/crowd/2/denylist"
        self.assertEqual(self.server.call("GET", path, timeout=120)[0], 413)
        self.assertEqual(self.server.call("GET", path + "?limit=2")[1]["members"], uids[:2])

    def test_expired_replies_and_mentions_are_read_once(self) -> None:
        self.start()
        client = wkproto.login(self.server.tcp, UIDS[0], flag=1, token=Caller(self.server, UIDS[0]).token)
        self.addCleanup(client.close)
        self.ok("/message/send", from_uid="ann", payload=b64("root"), wait=1)
        limits = [1] * 300 + [0] + [1] * 5 + [0, 0] + [1] * 40 + [3600] + [1] * 300
        text = b'{"type":1,"content":"hi","mention":{"all":1}}'
        for start in range(0, len(limits), 100):
            sent = [client.send("crowd", 2, text, expire=limit, flags=RED_DOT, setting=TOPIC, topic="re:1")
                    for limit in limits[start:start + 100]]
            self.assertEqual({client.wait("SENDACK", clientSeq=number)["reasonCode"] for number in sent}, {SENT})
        alive = [i + 2 for i, limit in enumerate(limits) if limit != 1]

        def root() -> Any:
            return self.ann.ok("/channel/messagesync", **GROUP, include=["threads"], start_message_seq=1, limit=1)

        def thread(up: bool, limit: int) -> list[int]:
            seqs: list[int] = []
            page: dict[str, Any] = {"more": 1, "through_seq": 0 if up else 1}
            while page["more"]:
                page = self.ann.ok("/channel/messagesync", **GROUP, view="thread", root_seq=1, limit=limit,
                                   pull_mode=int(up), start_message_seq=page["through_seq"] + (1 if up else -1))
                self.assertTrue(page["messages"])
                found = [message["message_seq"] for message in page["messages"]]
                seqs = seqs + found if up else found + seqs
            return seqs

        def mention() -> Any:
            return self.ann.ok("/conversation/list")["conversations"][0].get("mention_seq")
        srv.wait_for(lambda: root()["messages"][0]["thread"] == {"count": len(alive), "last_seq": alive[-1]})
        for up in False, True:
            for limit in 1, 3, 60:
                self.assertEqual(thread(up, limit), alive)
        self.assertEqual(int(mention()), alive[0])
        for request in root, lambda: thread(False, 60), lambda: thread(True, 60), mention:
            self.assert_reads_at_most(150, request)


if __name__ == "__main__":
    unittest.main()
