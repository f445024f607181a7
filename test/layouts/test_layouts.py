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

    def test_only_a_tagged_field_that_old_bytes_cannot_look_like_may_be_added(self) -> None:
        self.assertIn("only a tagged", self.problem("flag:all_add", "flag:all_add flag:more"))
        self.assertIn("only a tagged", self.problem("bytes:invite", "bytes:invite opt_u64:more"))
        self.assertIn("could be read as more", self.problem("u32:", "tagged:more u32:"))
        self.assertIsNone(self.problem("flag:all_add", "tagged:more flag:all_add"))

    def test_a_field_may_gain_a_name(self) -> None:
        self.assertIsNone(self.problem("str:entries", "str:entries,other"))


class Commands(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.released, self.own = self.root / "1.0.0.txt", self.root / "1.1.0.txt"
        self.write_source("lib/store/row.c", "row->a", "row->b")
        self.set_version(0)
        self.assertEqual(self.run_tool("freeze")[0], 0)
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
        self.set_version(0)
        for command in ("record", "freeze"):
            with self.assertRaisesRegex(SystemExit, "1.0.0 is released"):
                self.run_tool(command)

    def test_a_tagged_field_that_its_neighbour_would_take_is_refused(self) -> None:
        records = layouts.read(self.released)
        build = layouts.Build(self.root, PROBE)

        def release_without(name: str, field: str) -> None:
            records.update(build.sample({name: records[name]["fields"].replace(f" tagged:{field}", "")}))
            layouts.write(self.released, layouts.FROZEN, records)

        release_without("im_profile_change", "by_room_admin")
        self.assert_fails("check", "im_profile_change", "make layouts-record")
        self.assertEqual(self.run_tool("record")[0], 0)
        release_without("im_group_rules", "applications")
        self.assert_fails("record", "applications is read as a part of another field")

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
