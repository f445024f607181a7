"""A room is moderated through the routes of groups, and visitors watch it without a token."""
import pathlib
import shutil
import statistics
import subprocess
import time
import unittest
from typing import Any

import client_api
import server as srv
import wkproto
from access import data_source
from client_api import Caller
from room_moderation import FORBIDDEN, GUEST, MODERATION, MUTED, NO_ACCESS, NO_TOKEN, OPTIONS, SENT, STAGE, Show, event
from updates import ROOM, User, enable_hints

INVALID = (400, "invalid_request")
WATCHING = {"/route", "/room/info", "/room/join", "/room/leave", "/group/info", "/channel/messagesync",
            "/channel/messageupdates", "/messages", "/message/eventsync", "/file/links", "/file/list", "/profiles"}


class Moderation(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options: Any) -> Show:
        self.server = client_api.serve(self, srv.merged(OPTIONS, options))
        self.host = User(self.server, "host", **STAGE)
        return Show(self, [self.server])

    def mutes(self, limit: int = 200) -> list[str]:
        page: dict[str, Any] = {"more": 1, "next_cursor": ""}
        uids: list[str] = []
        while page["more"]:
            page = self.server.post("/group/mutes", {**STAGE, "cursor": page["next_cursor"], "limit": limit})[1]
            uids += [mute["uid"] for mute in page["mutes"]]
        return uids

    def test_a_show(self) -> None:
        self.start().run()

    def test_only_admins_in_good_standing_moderate(self) -> None:
        show = self.start()
        self.host.send("kept")
        show.backend("/channel", channel_id="other", open=1)
        for room, uid in ("other", "rival"), ("other", "troll"), ("stage", "fallen"):
            show.backend("/group/member", channel_id=room, member=uid, role="admin")
        show.backend("/channel/blacklist_add", uids=["troll", "fallen"])
        before = show.state()
        for uid, refusal in ("fan", FORBIDDEN), ("rival", FORBIDDEN), ("troll", NO_ACCESS), ("fallen", NO_ACCESS):
            caller = Caller(self.server, uid)
            for path, body in MODERATION:
                self.assertEqual(caller.refusal(path, **STAGE, **body), refusal, (uid, path))
        show.backend("/group/member", member=GUEST, role="admin")    # anybody can claim that uid
        for path, body in MODERATION:
            self.assertEqual(show.guest.refusal(path, **STAGE, **body), NO_TOKEN, path)
        show.backend("/channel/info", channel_id="mod", channel_type=1, send_ban=1)
        for path, body in MODERATION:
            self.assertEqual(show.mod.call(path, {**STAGE, **body})[0], 403 if body else 200, path)
        show.backend("/channel/info", channel_id="mod", channel_type=1, send_ban=0)
        for path, body in (("/group/unban", {"uids": ["fallen"]}), ("/group/remove", {"uids": ["target", GUEST], "ban": True}),
                           ("/profile/set", {"name_locked": True})):
            self.assertEqual(show.mod.refusal(path, **STAGE, **body), FORBIDDEN, path)
        show.backend("/channel", open=0, subscribers=["mod"])
        for path, body in MODERATION:
            self.assertEqual(show.mod.refusal(path, **STAGE, **body), FORBIDDEN if path == "/profile/set" else INVALID, path)
        show.backend("/channel", open=1)
        self.assertEqual(show.state(), before)
        for path, body in MODERATION:   # so the refusals were not for their form
            show.mod.ok(path, **STAGE, **body)

    def test_bad_requests_name_their_cause(self) -> None:
        show = self.start()
        group = {"channel_id": show.mod.ok("/group/create")["channel_id"], "channel_type": 2}
        cases: list[tuple[str, dict[str, Any], str]] = [
            *(("/group/settings", {"slow_mode": value}, "slow_mode") for value in (-1, 3601, "5")),
            ("/group/settings", {**group, "slow_mode": 5, "who_adds": "all"}, "slow_mode is for rooms"),
            ("/group/settings", {"who_adds": "all"}, "no owner or member list"), ("/group/remove", {"uids": ["fan"]}, "needs ban"),
            ("/messages/retention", {}, "through_seq"), ("/messages/retention", {**group, "through_seq": 1}, "only a room"),
            ("/group/mutes", {"channel_type": 1}, "channel_type")]
        for path, body, cause in cases:
            status, answer = show.mod.call(path, {**STAGE, **body})
            self.assertEqual((status, cause in answer.get("msg", "")), (400, True), (path, body, answer))
        self.assertRegex(show.mod.call("/group/remove", {**STAGE, "uids": ["fan"]})[1]["msg"], "^a room needs ban")
        for path, body in [*MODERATION, ("/group/info", {})]:
            self.assertEqual(show.mod.refusal(path, channel_id="none", channel_type=9, **body)[0] // 100, 4, path)

    def test_a_data_source_keeps_the_bans(self) -> None:
        source, lists = data_source(self)
        lists["getBlacklist", "stage"] = ["fallen"]
        show = self.start(datasource=source)
        show.backend("/group/member", member="fallen", role="admin")
        fallen = Caller(self.server, "fallen")
        for path, body in MODERATION:
            if "ban" in path or "ban" in body:
                self.assertEqual(show.mod.refusal(path, **STAGE, **body), (404, "not_configured"))
            else:
                self.assertEqual(fallen.refusal(path, **STAGE, **body), NO_ACCESS, path)
                show.mod.ok(path, **STAGE, **body)

    def test_viewers_hear_of_the_back_ends_changes_and_of_nothing_else(self) -> None:
        show = self.start()
        fan = show.watch(show.fan)
        show.backend("/channel", large=1)
        show.backend("/group/remove", uids=["troll"], ban=True)
        show.backend("/channel", slow_mode=7)
        self.assertEqual(event(fan, "room_updated")["slow_mode"], 7)
        show.backend("/profile/set", extra="Starts at 8")
        self.assertEqual(event(fan, "room_updated")["extra"], "Starts at 8")
        show.backend("/group/member", member="fan", role="admin")
        self.assertEqual(event(fan, "room_member")["role"], "admin")

    def test_ten_times_the_mutes_read_ten_times_the_rows(self) -> None:
        def rows_read() -> int:
            return int(self.server.call("GET", "/metrics", port="manager")[1].partition("\nwkim_store_rows_read_total ")[2].split()[0])

        def cpu_ns() -> int:
            tasks = pathlib.Path(f"/proc/{self.server.process.pid}/task")
            return sum(int(path.read_text().split()[0]) for path in tasks.glob("*/schedstat")) if srv.TIMED else 0

        show, costs = self.start(), {"small": 0, "stage": 0}
        rows: dict[str, list[int]] = {room: [] for room in costs}
        uids = [f"{i:04}" + "x" * 300 for i in range(4000 if srv.TIMED else 1000)]   # more than one row of roles holds
        for room in costs:
            show.backend("/channel", channel_id=room, open=1)
        for first in range(0, len(uids), 200):      # in turns, so that a change in the machine's speed affects both rooms
            for room, count in ("small", 20), ("stage", 200):
                rows_before, before = rows_read(), cpu_ns()
                for uid in uids[first:first + count]:
                    show.backend("/group/member", channel_id=room, member=uid, mute_until=-1)
                costs[room] += cpu_ns() - before
                rows[room].append(rows_read() - rows_before)
        self.assertEqual(self.mutes(), uids)
        self.assertLess(statistics.median(rows["stage"]), 15 * statistics.median(rows["small"]))   # background work may read in a turn
        if srv.TIMED:
            self.assertLess(costs["stage"], 15 * costs["small"])

    def test_mutes_have_a_bound_and_ended_ones_make_room(self) -> None:
        show = self.start()
        uids = [f"{i:05}" + "x" * 2030 for i in range(2049)]    # each of the 256 buckets holds eight
        for uid in uids:
            status, answer = self.server.post("/group/member", {**STAGE, "member": uid, "mute_until": -1})
            if status != 200:
                break
        self.assertEqual((status, answer["code"]), (409, "limit_reached"))
        self.assertEqual(self.mutes(), uids[:uids.index(uid)])
        for other in self.mutes():
            show.backend("/group/member", member=other, mute_until=int(time.time()) + 2)
        srv.wait_for(lambda: not self.mutes())
        show.backend("/group/member", member=uid, mute_until=-1)

    def test_mutes_survive_a_kill_and_a_bundle_and_end_with_a_purge(self) -> None:
        show, uids = self.start(), sorted(["fan", *(f"viewer{i}" for i in range(20))])
        for uid in uids:
            show.mod.ok("/group/member", **STAGE, member=uid, mute_until=-1)
        show.mod.ok("/group/settings", **STAGE, who_sends="admins", slow_mode=7)
        before = show.state()
        self.server.kill()
        self.server.start()
        self.assertEqual((show.state(), self.mutes(limit=7)), (before, uids))
        self.server.stop()
        old, self.server = self.server, self.serve({"cluster": {"slotCount": 2}}, start=False)
        for server, words in (old, ["export", "--out"]), (self.server, ["import"]), (self.server, ["import", "--merge"]):
            subprocess.run([srv.PROGRAM, *words, old.root / "bundle", "--config", server.config], check=True, capture_output=True, timeout=120)
        show.nodes = [self.server.start()]
        self.assertEqual(show.state(), before)
        info = self.server.call("GET", "/room/info?channel_id=stage")[1]
        self.assertEqual((info["open"], info["slow_mode"]), (1, 7))
        show.backend("/group/settings", login_uid="mod", who_sends="all")
        fan = wkproto.login(self.server.tcp, "fan", flag=1, token=show.fan.token)
        self.addCleanup(fan.close)
        self.assertEqual(show.say(fan), MUTED)
        show.backend("/channel/delete", purge=1)
        show.backend("/channel", open=1)
        show.backend("/group/member", member="new", mute_until=-1)
        self.assertEqual((show.say(fan), self.mutes()), (SENT, ["new"]))

    def test_a_visitor_watches_one_open_room_and_does_nothing_else(self) -> None:
        show = self.start()
        guest = show.guest
        for uid in "host", "fan":
            self.server.post("/profile/set", {"uid": uid, "name": uid.title()})
        show.backend("/channel", **ROOM, subscribers=[GUEST])
        show.backend("/channel", channel_id="closed", subscribers=[GUEST])
        ids = [self.host.send(str(i)) for i in range(203)]
        self.assertLessEqual(WATCHING, {path for _, path in client_api.ROUTES})
        for method, path in client_api.ROUTES:
            self.assertEqual(guest.refusal(path, method, **ROOM), NO_TOKEN, path)
            if path not in WATCHING:
                self.assertEqual(guest.refusal(path, method, **STAGE), NO_TOKEN, path)
            elif path != "/route":
                for name in "closed", "none", "stage____cmd":
                    self.assertEqual(guest.refusal(path, method, channel_id=name, channel_type=9), NO_ACCESS, (path, name))

        guest.ok("/route", "GET")
        self.assertEqual(Caller(self.server, GUEST, "any").ok("/room/info", "GET", channel_id="stage")["open"], 1)
        page = guest.ok("/channel/messagesync", **STAGE, start_message_seq=1, pull_mode=1, limit=200)
        self.assertEqual([m["message_seq"] for m in page["messages"]], list(range(4, 204)))
        self.assertEqual([m["message_seq"] for m in guest.ok("/messages", **STAGE, message_ids=[int(ids[2]), int(ids[3])])["messages"]], [4])
        self.assertEqual(len(show.fan.ok("/messages", **STAGE, message_seqs=[1])["messages"]), 1)
        guest.ok("/channel/messageupdates", **STAGE)
        profiles = guest.ok("/profiles", **STAGE, uids=["fan", "host"], channels=[ROOM])
        self.assertEqual(([user["name"] for user in profiles["users"]], profiles["channels"]), (["Host"], []))
        for body, status in (({"login_uid": "fan"}, 403), ({"Channel_Type": 2, "Channel_Id": "room"}, 400), ({"x": "x" * 20000}, 413)):
            self.assertEqual(guest.call("/channel/messagesync", {**STAGE, **body})[0], status, body.keys())
        self.assertEqual(guest.call("/profiles", {**STAGE, "uids": [], "UIDS": ["fan"]})[0], 400)
        show.mod.ok("/group/remove", **STAGE, uids=[GUEST], ban=True)
        self.assertEqual(guest.refusal("/channel/messagesync", **STAGE), NO_ACCESS)

    def test_numbers_skipped_by_a_restore_do_not_shorten_a_visitors_history(self) -> None:
        self.start()
        ids = [self.host.send(str(i)) for i in range(201)]
        self.server.stop()
        old, self.server = self.server, client_api.serve(self, OPTIONS)
        self.server.stop()
        shutil.rmtree(self.server.root / "data")
        for server, words in (old, ["export", "--out"]), (self.server, ["import", "--skip-seq", "1000"]):
            subprocess.run([srv.PROGRAM, *words, old.root / "bundle", "--config", server.config], check=True, capture_output=True, timeout=120)
        show = Show(self, [self.server.start()])
        User(self.server, "host", **STAGE).send("after")
        guest = show.guest
        page = guest.ok("/channel/messagesync", **STAGE, start_message_seq=1, pull_mode=1, limit=200)
        self.assertEqual([m["message_seq"] for m in page["messages"]], [*range(3, 202), 1202])
        viewer = show.watch(guest)
        enable_hints(viewer, changes=True)
        show.mod.ok("/message/revoke", **STAGE, message_id=ids[2])
        self.assertEqual([row["message_seq"] for row in event(viewer, "messages_changed")["updates"]], ["3"])

    def test_visitors_need_the_operators_consent_and_share_one_rate(self) -> None:
        self.assertEqual(self.start(customerService={"visitorsOn": False}).guest.refusal("/group/info", **STAGE), NO_TOKEN)
        show = self.start(customerService={"visitorsSendPerSecond": 1})
        srv.wait_for(lambda: Caller(self.server, f"{time.time_ns()}___vstr", "").call("/group/info", STAGE)[0] == 429)
        show.fan.ok("/group/info", **STAGE)


if __name__ == "__main__":
    unittest.main()
