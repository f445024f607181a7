"""What `import --continue` deletes and keeps if an export is incomplete, and how it tells that."""

from __future__ import annotations

import base64
import itertools
import json
import time
import unittest
from typing import Any

from test_convert import HEADER, NOON, PEOPLE, PNG, said
from test_import_continue import Staged, rows

HOUR, DAY = 3600, 86400
PACIFIC = -8 * HOUR


class Coverage(Staged):
    def slack(self, messages: list[dict[str, Any]], *words: object, code: int = 0, **channel: object) -> None:
        """One channel, with a file for each day in Pacific time. Another one has the newest message."""
        files: dict[str, Any] = {"users.json": PEOPLE, "channels.json": [
            {"id": "C1", "name": "design", "creator": "U1", "members": ["U1", "U2", "U3"], **channel},
            {"id": "C2", "name": "news", "creator": "U1", "members": ["U1"]}]}
        for folder, message in [*(("design", message) for message in messages), ("news", said(30 * DAY))]:
            day = time.strftime("%Y-%m-%d", time.gmtime(float(message["ts"]) + PACIFIC))
            files.setdefault(f"{folder}/{day}.json", []).append(message)
        self.convert(code, "slack", self.zipped(files), *words)

    def as_of_0_8(self, **fields: int) -> None:
        """Leaves only those fields in the manifest that the converter of 0.8.0 wrote."""
        path = self.bundle / "manifest.json"
        kept = {name: value for name, value in json.loads(path.read_text()).items() if name not in ("days", "all_members", "unlisted")}
        path.write_text(json.dumps(kept | fields))

    def texts(self, chat: str = "C1") -> list[str]:
        return [json.loads(base64.b64decode(r["payload"]))["content"] for r in self.stored() if r["t"] == "message" and r["channel_id"] == chat]

    def test_only_days_with_a_file_are_covered(self) -> None:
        hours = 0, 14, 21, 22, 23, 46, 70, 71, 72, 96  # the second day begins at 20 in Pacific time, and at 12 in UTC
        old = {hour: said(hour * HOUR, text=str(hour)) for hour in hours}
        for is_old_bundle in False, True:
            self.new_node()
            self.slack(list(old.values()))
            self.take(0)
            self.slack([old[hour] for hour in (21, 23, 70, 72)], "--since", "2024-01-03")
            if is_old_bundle:
                self.as_of_0_8(since_ms=(NOON + 12 * HOUR) * 1000)
            output = self.rehearse_and_take(0)
            self.assertIn('chat "C1" "design" loses 2 of 10 messages and 0 members', output)
            self.assertIn("kept: 4 messages and 0 members in 1 chats", output)
            self.assertEqual(self.texts(), [str(hour) for hour in hours if hour not in (22, 71)])

    def test_emptying_a_chat_needs_an_option(self) -> None:
        old = [said(n, text=str(n), reactions=[{"name": "eyes", "users": ["U2"]}]) for n in range(5)]
        self.new_node()
        self.slack(old)
        self.take(0)
        self.slack([])
        self.assertIn('chat "C1" "design" keeps 5 messages', self.rehearse_and_take(0))
        for messages, words, lost in (old[::4], (), 3), ([], ("--since", 0), 5):
            self.slack(messages, *words)
            self.assertRegex(self.rehearse_and_take(2), f'(?s)"design" loses {lost} of 5 messages.*give --allow-emptying')
        self.assertEqual((len(self.texts()), sum(r["t"] == "reaction" for r in self.stored())), (5, 5))
        self.take(64, "--merge", "--allow-emptying")
        self.assertIn("loses 5 of 5", self.take(0, "--continue", "--allow-emptying"))
        self.assertEqual(self.texts(), [])

    def test_only_a_list_removes_members(self) -> None:
        self.new_node()
        self.slack([said(1), said(2, "U2")])
        self.take(0)
        for is_old_bundle in False, True:
            self.slack([said(DAY, "U2"), said(DAY + 1, "U2")], members=[], is_archived=True)
            if is_old_bundle:
                self.as_of_0_8()
            self.assertIn("keeps 2 messages and 2 members", self.take(0, "--continue"))
        self.node.start()
        members = self.node.call("GET", "/channel/subscribers?channel_id=C1&channel_type=2&include_profiles=true")[1]["subscribers"]
        self.assertEqual({member["uid"]: member["role"] for member in members}, {"U1": "owner", "U2": "member", "U3": "member"})
        self.assertEqual([chat["unread"] for chat in self.ok("/conversation/sync", uid="U3", msg_count=1)], [0])
        self.assertEqual(self.node.stop(), 0)
        self.slack([said(DAY, "U2"), said(DAY + 1, "U2")], members=["U1", "U2"], is_archived=True)
        self.as_of_0_8()
        self.assertIn("loses 0 of 4 messages and 1 members", self.rehearse_and_take(0))

    def test_threads_outlive_the_export_of_their_root(self) -> None:
        def reply(n: int) -> dict[str, Any]:
            return said(DAY + n, text=f"reply {n}", thread_ts=said(0)["ts"])

        root, other = said(0, text="root", reply_count=2), said(2, text="other", reply_count=1)
        self.new_node()
        self.slack([root, said(1, text="between"), other, said(DAY), reply(1), reply(3)])
        self.take(0)
        self.slack([root, other, said(DAY), reply(1), reply(3)])
        self.assertIn("0 added, 0 edited, 0 deleted", self.take(0, "--continue"))
        self.slack([said(DAY), reply(2), reply(3), reply(4)], code=1)  # the first is missing, and the third moves
        self.assertIn("3 added, 0 edited, 1 deleted", self.take(0, "--continue"))
        self.node.start()
        self.assertEqual(self.history("U1", "C1", view="thread", root_seq=1), [f"reply {n}" for n in range(1, 5)])

    def test_a_reply_stays_if_its_root_was_never_imported(self) -> None:
        first, last, reply = said(DAY, text="first"), said(DAY + 3, text="last"), said(DAY + 1, text="reply", thread_ts=said(0)["ts"])
        for was_stored_by_0_8 in False, True:
            self.new_node()
            if was_stored_by_0_8:  # nothing told it from other messages
                self.slack([first, said(DAY + 1, text="reply"), said(DAY + 2, text="deleted"), last])
                self.take(0)
            self.slack([first, reply, said(DAY + 2, text="deleted"), last], code=1)
            self.take(0, *["--continue"] * was_stored_by_0_8)
            self.slack([first, last])
            self.assertIn("keeps 1 messages", self.rehearse_and_take(0))
            self.assertEqual(self.texts(), ["first", "reply", "last"])
        self.slack([first, last], "--since", 0)
        self.take(0, "--continue")
        self.assertEqual(self.texts(), ["first", "last"])

    def test_only_a_whole_list_of_users_removes_a_reaction(self) -> None:
        def liked(**lists: tuple[list[str], int]) -> dict[str, Any]:
            return said(5, reactions=[{"name": name, "users": users, "count": count} for name, (users, count) in lists.items()])

        def reactions() -> list[tuple[int, str, str]]:
            return sorted((r["seq"], r["emoji"], r["uid"]) for r in self.stored() if r["t"] == "reaction")

        self.new_node()
        self.slack([said(1), liked(aa=(["U1", "U2"], 2), bb=(["U1", "U2"], 2), cc=(["U3"], 1))])
        self.take(0)
        cut = liked(aa=(["U1", "U3"], 3), bb=(["U1"], 1), cc=([], 1))
        for earlier, seq in ([said(1)], 2), ([said(1), said(2)], 4):  # a late message moves it
            self.slack([*earlier, cut], code=1)
            self.rehearse_and_take(0)
            self.assertEqual(reactions(), [(seq, ":aa:", "U1"), (seq, ":aa:", "U2"), (seq, ":aa:", "U3"), (seq, ":bb:", "U1"), (seq, ":cc:", "U3")])
        self.node.start()
        self.assertEqual([r["count"] for r in self.page("U1", "C1", include=["reactions"])[-1]["reactions"] if r["emoji"] == ":aa:"], [3])
        self.assertEqual(self.node.stop(), 0)
        self.slack([said(1), said(2), liked(aa=(["U1"], 1))])
        self.take(0, "--continue")
        self.assertEqual(reactions(), [(4, ":aa:", "U1")])

    def test_a_kept_message_is_not_dropped_to_make_room(self) -> None:
        old = [said(day * DAY, text=str(day)) for day in range(0, 8, 2)]
        self.new_node()
        self.slack([old[0], *old[2:]])
        self.take(0)
        self.slack([*old[:2], old[3]])
        self.assertIn("take a complete export", self.rehearse_and_take(1))
        self.assertEqual(self.texts(), ["0", "4", "6"])

    def test_a_partial_export_does_not_claim_what_an_earlier_stage_refused(self) -> None:
        old = [said(day * DAY, text=str(day)) for day in range(0, 8, 2)]
        self.new_node()
        self.slack(old[:1])
        self.take(0)
        self.node.start()
        self.ok("/channel/subscriber_add", channel_id="C1", channel_type=2, subscribers=["late"])
        self.assertEqual(self.node.stop(), 0)
        self.slack(old[1:2], "--since", "2024-01-04")
        self.assertIn("chats: 1 refused", self.take(1, "--continue"))
        for words in ("--since", "2024-01-06"), ():
            self.slack(old[2:], *words, members=["U1", "U2", "U3", "late"])
            self.assertIn("earlier stage", output := self.take(0, "--continue"))
            self.assertNotIn("everything", output)
        self.assertEqual(self.texts(), ["0", "4", "6"])
        self.slack(old, members=["U1", "U2", "U3", "late"])
        self.assertIn("everything is stored", self.take(0, "--continue"))
        self.assertEqual(self.texts(), ["0", "2", "4", "6"])
        self.new_node()  # A chat that was refused in its first stage has no older message to keep.
        self.slack(old[2:], "--since", "2024-01-06")
        self.assertNotIn("everything", self.take(0, "--continue"))

    def test_an_unreadable_row_is_no_deletion(self) -> None:
        table = rows(*itertools.product(range(4), ["team"]))
        self.new_node()
        self.table(0, table, "--members", self.file("members.csv", "group,uid,role\nteam,anna,\nteam,ben,\n"))
        self.take(0)
        self.table(1, table.replace(str(NOON + 1), "noon"), "--lossy", "--members", self.file("members.csv", "group,uid,role\nteam,anna,\nteam,ben,chief\n"))
        self.assertIn("kept: 1 messages and 1 members", self.take(0, "--continue"))

    def test_messages_that_gain_an_id_keep_their_numbers(self) -> None:
        first, second = "65a1b2c3d4e5f60718293a01", "65a1b2c3d4e5f60718293a02"
        table = HEADER + f"ObjectId({first}),{NOON},ObjectId({first}),,team,root,\nObjectId({second}),{NOON},ben,,team,reply,ObjectId({first})\n"
        self.new_node()
        self.table(1, table.replace("id,", "ignored,", 1))  # as 0.7.0 read the column _id
        self.take(0)
        self.table(0, "_" + table)
        self.assertIn("0 added, 1 edited, 0 deleted", self.take(0, "--continue"))
        self.node.start()
        self.assertEqual([self.history(first, "team", view="main"), self.history(first, "team", view="thread", root_seq=1)], [["root"], ["reply"]])

    def test_a_download_that_is_not_the_file_is_not_attached(self) -> None:
        page = b"\n<!DOCTYPE html><title>Sign in</title>"
        for content, file, warning in ((page, {"name": "a.png", "size": 99}, "is a web page"), (page, {"mode": "hidden_by_limit"}, "is a web page"),
                                       (PNG, {"name": "a.png", "size": 99}, "does not have the size"), (page, {"name": "a.html", "size": len(page)}, "")):
            self.file("downloads/__uploads/F1/a.png", content)
            export = self.zipped({"channels.json": [{"id": "C1", "name": "c", "members": ["U1"]}], "c/2024-01-02.json": [said(1, files=[{"id": "F1", **file}])]})
            self.assertIn(warning, self.convert(int(bool(warning)), "slack", export, "--files", self.dir / "downloads"))
            self.assertEqual(len(self.records("file")), not warning)

    def test_malformed_days_are_refused(self) -> None:
        self.new_node()
        self.slack([said(1)])
        path = self.bundle / "manifest.json"
        path.write_text(json.dumps(json.loads(path.read_text()) | {"days": [[1, 5, 9], [2, 9, 12]]}))
        self.assertIn("is malformed", self.take(2, "--continue"))


if __name__ == "__main__":
    unittest.main()
