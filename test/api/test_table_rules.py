#!/usr/bin/env python3
"""Plants incomplete tables in a copy of lib/im/tables.def. The compiler must refuse each, without -Werror."""
import os
import pathlib
import shlex
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
RULE = 'NONE("planted")'


def compile_with(file, before, planted, source="im/tables.c"):
    """Returns the compiler's errors, or None if it accepts the source."""
    text = (ROOT / "lib" / file).read_text()
    assert before in text
    with tempfile.TemporaryDirectory() as folder:
        copy = pathlib.Path(folder, file)
        copy.parent.mkdir()
        copy.write_text(text.replace(before, planted + "\n" + before, 1))
        command = [*shlex.split(os.environ.get("CC", "cc")), "-fsyntax-only", "-D_GNU_SOURCE", "-I" + folder]
        done = subprocess.run([*command, "-Ilib", "-Iinclude", "lib/" + source], cwd=ROOT, capture_output=True,
                              text=True, timeout=300, check=False)
    return done.stderr if done.returncode else None


def compile_row(rules, number=199, **options):
    row = f"IM_TABLE(PLANTED, {number}, {', '.join(rules)})"
    return compile_with("im/tables.def", "#undef IM_TABLE", row, **options)


class TableRules(unittest.TestCase):
    def test_a_complete_row_compiles(self):
        self.assertIsNone(compile_row([RULE] * 6))

    def test_each_column_is_required(self):
        self.assertIn("IM_TABLE", compile_row([RULE] * 5))
        for empty in range(6):
            self.assertIn("PLANTED lacks a rule", compile_row(["" if i == empty else RULE for i in range(6)]))

    def test_a_rule_needs_its_function(self):
        self.assertIn("absent", compile_row(["ROWS(absent)"] + [RULE] * 5, source="node/api/export.c"))
        self.assertIn("absent", compile_row([RULE, RULE, "ONCE(absent)"] + [RULE] * 3, source="im/erasure/find.c"))
        self.assertIn("absent", compile_row([RULE] * 5 + ["SWEEP(ROW, absent, remove_row)"],
                                            source="im/history/sweep_rules.c"))

    def test_a_number_is_used_once(self):
        self.assertIn("TABLE_NUMBER_70", compile_row([RULE] * 6, number=70))

    def test_a_store_table_needs_a_row(self):
        self.assertIn("WK_TABLE_PLANTED", compile_with("store/key.h", "WK_TABLE_ROW_FIRST =", "WK_TABLE_PLANTED = 63,"))


if __name__ == "__main__":
    unittest.main()
