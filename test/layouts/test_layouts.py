#!/usr/bin/env python3
"""layouts.py refuses what would change released bytes, and records only what is new.

The probe stays as it was built. Each test changes a copy of the records instead, as if a release had had another
layout. usage: test_layouts.py PROBE
"""
from __future__ import annotations

import argparse
import contextlib
import io
import sys
import tempfile
import unittest
from pathlib import Path

import layouts

PROBE = sys.argv.pop(1)
WRITER = "lib/store/row.c:put"
ROLES = "flag:owned flag:all_add u32:max_members str:entries tagged:part bytes:invite"


class Fields(unittest.TestCase):
    def problem(self, old: str, new: str) -> str | None:
        self.assertIn(old, ROLES)
        return layouts.field_problem(layouts.fields_of(ROLES), layouts.fields_of(ROLES.replace(old, new)))

    def test_a_field_cannot_go_move_or_change_its_kind(self) -> None:
        self.assertIn("all_add is gone", self.problem("flag:all_add ", ""))
        self.assertIn("all_add has taken the place", self.problem("flag:owned flag:all_add", "flag:all_add flag:owned"))
        self.assertIn("another kind", self.problem("flag:all_add", "u8:all_add"))

    def test_only_a_numbered_tag_may_be_added(self) -> None:
        self.assertIn("only a numbered tag", self.problem("flag:all_add", "flag:all_add flag:more"))
        self.assertIn("only a numbered tag", self.problem("bytes:invite", "bytes:invite opt_u64:more"))
        self.assertIn("only a numbered tag", self.problem("flag:all_add", "tagged:more flag:all_add"))
        self.assertIsNone(self.problem("flag:all_add", "tag1:more tag2_str:text flag:all_add"))

    def test_no_field_may_come_before_a_number_that_can_begin_like_it(self) -> None:
        """A permanent mute is -1, so it begins with the byte of a `tagged` field."""
        line = layouts.read(layouts.HERE / "0.8.0.txt")["im_group_change"]["fields"]
        for kind in ("tagged", "tag1", "tag1_str"):
            for number in ("u64:mute_until", "u64:content", "u32:max_members", "u8:who_adds"):
                grown = line.replace(number, f"{kind}:more {number}")
                self.assertIsNotNone(layouts.field_problem(layouts.fields_of(line), layouts.fields_of(grown)), grown)

    def test_a_tag_stands_where_no_other_bytes_can_look_like_it(self) -> None:
        self.assertIsNone(self.problem("str:entries", "tag1:more str:entries"))
        self.assertIn("u32 max_members could be read as more", self.problem("u32:", "tag1:more tag2:next u32:"))
        self.assertIn("bytes invite could be read as more", self.problem("bytes:", "tag1:more bytes:"))
        self.assertIn("tagged part could be read as more", self.problem("tagged:", "tag1:more tagged:"))
        self.assertIn("more is the first field", self.problem("flag:owned", "tag1:more flag:owned"))
        self.assertIn("whatever follows the layout", layouts.tag_problem(layouts.fields_of("uid:uid tag1:more")))
        self.assertIn("a part of viewer", layouts.tag_problem(layouts.fields_of("key:key viewer:viewer tag1:more opt_flag:on")))

    def test_each_tag_has_its_own_number(self) -> None:
        self.assertIn("text has the number of more", self.problem("flag:all_add", "tag1:more tag1_str:text flag:all_add"))

    def test_a_field_may_gain_a_name(self) -> None:
        self.assertIsNone(self.problem("str:entries", "str:entries,other"))


class Commands(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.released, self.own = self.root / "1.0.0.txt", self.root / "1.1.0.txt"
        self.write_source("lib/store/row.c", "row->a", "row->b")
        build = layouts.Build(self.root, PROBE)
        writers = {place: {"writes": writes} for place, writes in build.writers.items()}
        layouts.write(self.released, layouts.FROZEN, {**build.sample(build.layouts), **writers})
        self.set_version(1)

    def write_source(self, name: str, *values: str) -> None:
        calls = "".join(f"    wk_buf_u8(out, {value});\n" for value in values)
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(f"void put(struct wk_buf *out)\n{{\n{calls}}}\n")

    def set_version(self, minor: int) -> None:
        header = self.root / "include/wkim/version.h"
        header.parent.mkdir(parents=True, exist_ok=True)
        header.write_text(f"V_MAJOR 1\nV_MINOR {minor}\nV_PATCH 0\n")

    def run_tool(self, command: str, *reviewed: str) -> tuple[int, str]:
        options = argparse.Namespace(command=command, probe=PROBE, reviewed=reviewed, root=self.root, records=self.root)
        with contextlib.redirect_stdout(io.StringIO()) as output:
            status = layouts.run(options)
        return status, output.getvalue()

    def assert_fails(self, command: str, *texts: str) -> None:
        status, output = self.run_tool(command)
        self.assertEqual(status, 1, output)
        for text in texts:
            self.assertIn(text, output)

    def test_a_new_layout_fails_until_it_is_recorded(self) -> None:
        records = layouts.read(self.released)
        del records["im_invite"]
        layouts.write(self.released, layouts.FROZEN, records)
        before = self.released.read_text()
        self.assert_fails("check", "im_invite", "make layouts-record")
        self.assertEqual(self.run_tool("record")[0], 0)
        self.assertEqual(self.run_tool("check")[0], 0)
        self.assertEqual(list(layouts.read(self.own)), ["im_invite"])
        self.assertEqual(self.released.read_text(), before)

    def test_other_bytes_than_a_release_wrote_cannot_be_recorded(self) -> None:
        records = layouts.read(self.released)
        records["channel_row"]["only:ban"] = records["channel_row"]["only:large"]
        layouts.write(self.released, layouts.FROZEN, records)
        for command in ("check", "record", "freeze"):
            self.assert_fails(command, "channel_row: the sample 'only:ban' differs", "Undo the change")
        self.assertFalse(self.own.exists())

    def test_a_frozen_version_is_not_written_again(self) -> None:
        self.assertEqual(self.run_tool("freeze")[0], 0)
        for command in ("record", "freeze"):
            with self.assertRaisesRegex(SystemExit, "1.1.0 is released"):
                self.run_tool(command)

    def test_a_tag_without_a_number_cannot_be_recorded(self) -> None:
        records = layouts.read(self.released)
        without = records["im_profile_change"]["fields"].replace(" tagged:by_room_admin", "")
        records.update(layouts.Build(self.root, PROBE).sample({"im_profile_change": without}))
        del records["im_group_rules"]
        layouts.write(self.released, layouts.FROZEN, records)
        for command in ("check", "record", "freeze"):
            self.assert_fails(command, "im_profile_change: since release 1.0.0, tagged by_room_admin was added",
                              "im_group_rules: buckets is a tag without a number")
        self.assertFalse(self.own.exists())

    def test_a_changed_encoder_is_recorded_only_by_name(self) -> None:
        self.write_source("lib/store/row.c", "row->b", "row->a")
        for command in ("check", "record", "freeze", "check"):
            self.assert_fails(command, WRITER, "before: u8(a) u8(b)", "REVIEWED=")
        self.assertEqual(self.run_tool("record", "put")[0], 0)
        self.assertEqual(self.run_tool("check")[0], 0)

    def test_an_encoder_may_move(self) -> None:
        self.write_source("lib/store/row.c")
        self.assert_fails("check", WRITER)
        self.write_source("lib/store/other.c", "r->a", "r->b")
        self.assertEqual(self.run_tool("check")[0], 0)


if __name__ == "__main__":
    unittest.main()
