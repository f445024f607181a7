"""A filter that cannot check a message refuses it, until the operator decides otherwise."""
from __future__ import annotations

import json
import os
import signal
from typing import Any

import fixture
import server as srv

SUCCESS, SYSTEM_ERROR, SPAM = 1, 15, 25


class Filters(fixture.Case):
    def reason(self, node: Any) -> int:
        """The answer to a message that the sample plugin refuses."""
        return int(self.client(node, "ann").say("bob", 1, b"spam")["reasonCode"])

    def reports(self, node: Any, text: str | None) -> None:
        def check() -> None:
            found = [p["text"] for p in self.ok(node.call("GET", "/cluster/health"))["reasons"] if p["key"] == "filter_unavailable"]
            self.assertEqual([bool(text and text in one) for one in found], [True] if text else [], found)

        srv.eventually(check)

    def installed(self, **options: object) -> Any:
        node = self.serve({"plugin": {"timeout": "60s", **options}}, start=False)
        fixture.install(node)
        self.state(node.start())
        self.assertEqual(self.reason(node), SPAM)
        return node

    def crash(self, node: Any) -> None:
        """The plugin exits at each further start."""
        (fixture.folder(node) / "kit.py").write_text("raise SystemExit(1)")
        os.kill(self.state(node)["pid"], signal.SIGKILL)
        self.logs(node, "plugin_disconnected")

    def test_a_crashed_filter_refuses_until_it_is_back_or_its_file_is_deleted(self) -> None:
        node = self.installed()
        self.crash(node)
        self.assertEqual(self.reason(node), SYSTEM_ERROR)
        self.reports(node, "sample: it is installed as a filter, but is not connected")
        node.kill()
        self.assertEqual(self.reason(node.start()), SYSTEM_ERROR)
        fixture.install(node)
        srv.eventually(lambda: self.assertEqual(self.reason(node), SPAM))
        self.reports(node, None)
        (fixture.folder(node) / "sample.wkp").unlink()
        srv.eventually(lambda: self.assertEqual(self.reason(node), SUCCESS))
        self.reports(node, None)
        node.kill()
        self.assertEqual(self.reason(node.start()), SUCCESS)

    def test_fail_open_lets_messages_pass_after_a_crash(self) -> None:
        node = self.installed(failOpen=["sample"])
        self.crash(node)
        self.assertEqual(self.reason(node), SUCCESS)
        self.reports(node, None)

    def test_a_file_that_holds_another_plugin_ends_the_former_one(self) -> None:
        node = self.installed()
        program = fixture.folder(node) / "sample.wkp"
        program.write_text(program.read_text().replace('start("sample", ["Send", ', 'start("bot", ['))
        srv.eventually(lambda: self.assertEqual(self.reason(node), SUCCESS))
        self.ok(fixture.manage(node, "/plugin/uninstall", {"plugin_no": "sample"}))
        self.assertTrue(program.exists())

    def test_records_of_filters_that_an_earlier_release_has_removed_refuse_nothing(self) -> None:
        node = self.installed()
        self.assertEqual(node.stop(), 0)
        path = fixture.folder(node) / ".state/plugins.json"
        record = json.loads(path.read_text())["sample"]
        del record["external"]
        path.write_text(json.dumps({"sample": record, "replaced": record, "deleted": {**record, "name": "deleted.wkp"}}))
        self.state(node.start())
        self.assertEqual(self.reason(node), SPAM)

    def test_a_filter_that_was_started_by_hand_is_expected_until_it_is_uninstalled(self) -> None:
        node = self.host(timeout="200ms")
        self.plugin(node, "bot", "Receive").close()
        self.assertEqual(self.reason(node), SUCCESS)
        self.plugin(node, "hanging", "Send")
        self.assertEqual(self.reason(node), SYSTEM_ERROR)
        self.reports(node, "hanging: its Send hook fails")
        node.kill()
        self.assertEqual(self.reason(node.start()), SYSTEM_ERROR)
        self.ok(fixture.manage(node, "/plugin/uninstall", {"plugin_no": "hanging"}))
        self.assertEqual(self.reason(node), SUCCESS)
        self.reports(node, None)

    def test_unreadable_records_refuse_messages(self) -> None:
        node = self.installed()
        self.assertEqual(node.stop(), 0)
        (fixture.folder(node) / ".state/plugins.json").write_text("{")
        self.assertEqual(self.reason(node.start()), SYSTEM_ERROR)
        self.reports(node, "unreadable")
