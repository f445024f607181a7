"""Plants incompatible changes in a copy of the tree and expects the compatibility tests to fail.

The frame and the row change in both their writer and their reader, so the build still agrees with itself.
"""
import pathlib
import shutil
import sys
import tempfile
import unittest

from releases import BUILD, ROOT, run


class Planted(unittest.TestCase):
    def setUp(self):
        """The copy keeps objects and timestamps, so that make compiles only what is planted."""
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=BUILD)))
        shutil.copytree(ROOT, self.tree, symlinks=True, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("build", ".git", "node_modules"))
        for name in ("lib", "server", "gen"):
            shutil.copytree(BUILD / name, self.tree / "build" / name)
        (self.tree / "build/compat").symlink_to(ROOT / "build/compat")

    def plant(self, name, old, new):
        text = (self.tree / name).read_text()
        self.assertEqual(text.count(old), 1, f"{name} has changed: plant the fault elsewhere")
        (self.tree / name).write_text(text.replace(old, new))

    def build(self):
        run("make", "-C", self.tree, "build/wkim-server")

    def compat(self, test, code):
        return run(sys.executable, self.tree / "test/compat/compat.py", test, code=code)

    def test_a_changed_peer_frame_is_found(self):
        self.plant("lib/cluster/remote.c", "wk_buf_u16(b, c->op);", "wk_buf_u32(b, c->op);")
        self.plant("lib/cluster/serve.c", "op = wk_cursor_u16(&cur);", "op = (uint16_t)wk_cursor_u32(&cur);")
        self.build()
        self.compat("test_rolling.Mixed.test_a_new_cluster_is_at_the_new_level_and_refuses_an_old_node", 0)
        self.assertRegex(self.compat("test_rolling.UnderLoad.test_upgrade_and_rollback_under_load_lose_nothing", 1),
                         "Error: (writes have stalled|the server is not ready)")

    def test_a_changed_stored_row_is_found(self):
        self.plant("lib/store/device.c", "wk_buf_varint(b, row->created_ms);", "wk_buf_u64(b, row->created_ms);")
        self.plant("lib/store/device.c", "created_ms = wk_cursor_varint(&c);", "created_ms = wk_cursor_u64(&c);")
        self.build()
        self.compat("test_data.Copies.test_a_backup_of_the_new_level_needs_the_new_release", 0)
        self.assertRegex(self.compat("test_data.Folders.test_after_sigterm", 1),
                         "the releases read the rows differently")

    def test_a_renamed_python_field_is_found(self):
        self.plant("bindings/python/wkim/_results.py", "    stream_status: str\n", "    planted: str\n")
        self.assertIn("EventState.stream_status", self.compat("test_bindings.Python", 1))

    def test_a_renamed_go_field_is_found(self):
        (self.tree / "build/libwkim.so").symlink_to(BUILD / "libwkim.so")
        self.plant("bindings/go/people.go", "\tReporter ", "\tPlanted ")
        self.assertIn("Report.Reporter: removed", self.compat("test_bindings.Go", 1))

    def test_a_renamed_cpp_field_is_found(self):
        self.plant("bindings/cpp/people.hpp", "std::string id, reporter,", "std::string id, planted,")
        self.assertIn("wkim::MessageReport::reporter", self.compat("test_bindings.Cpp", 1))

    def test_a_changed_public_signature_is_found(self):
        test = "test_programs.Programs.test_public_signatures"
        self.compat(test, 0)
        self.plant("include/wkim/queue.h", "uint64_t wkim_reply_tag(", "uint32_t wkim_reply_tag(")
        self.assertIn("wkim_reply_tag", self.compat(test, 1))
