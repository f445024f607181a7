"""What `compat: [wukongim2]` selects, how it meets wukongim3, and the values that `compat` refuses."""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import server as srv
import wkproto
from test_version3 import ROOM, Node

# For each key of wukongim2: the built-in value, the dialect's, and one that an operator sets.
VALUES = {
    "demo.on": ("false", "true", "false"),
    "proxyProtocol.trusted": ("127.0.0.1", "", "10.0.0.1"),
    "limits.maxConnectionsPerUser": ("10", "0", "3"),
    "limits.maxConnectionsPerIp": ("200", "0", "3"),
    "limits.sendPerSecond": ("50", "0", "3"),
    "limits.sendPerSecondPerUser": ("100", "0", "3"),
    "clients.channelTypes": ("1 2 9", "", "3"),
    "clients.systemContent": ("false", "true", "false"),
    "clients.newChatsPerHour": ("30", "0", "3"),
    "clients.groupAddsPerHour": ("400", "0", "3"),
    "clients.emptyChatsPerHour": ("100", "0", "3"),
    "conversation.countQuiet": ("false", "true", "false"),
    "streamCache.chunkInactivityTimeout": ("45s", "0", "3s"),
    "files.bytesPerDay": ("1GiB", "0", "3MiB"),
}
BUILT_IN, DIALECT, CHOSEN = ({key: row[column] for key, row in VALUES.items()} for column in range(3))
CLOSED = {"tokenAuthOn": "true", "httpOpen": "false", "customerService.visitorsOn": "false", "event.pushPrivate": "false",
          "demo.openSignIn": "false", "stress": "false"}
DIALECTS = ["wukongim2", "wukongim3", "easySdk"]
REMOVED = """0.3 0.4 0.5 0.6 plainSync noSdkCommands keepPushDevices exactLinkExpiry prependBucket strictStatus
    uncheckedOwnCalls nullLoginUid noVisitors managerNeedsToken refuseWhileImpaired streamLife uniformRules shortRoomMessages
    visitorsReadRooms roomUpdates uncheckedSend503 finalOverBudget keepFlags checkedProfiles checkedEventUser checkedFields
    checkedOwnCalls"""
SENT, NOT_ALLOWED, TOO_MANY, BAD_TYPE = 1, 11, 22, 23


class Settings(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def command(self, text: str, *words: str) -> subprocess.CompletedProcess[str]:
        clean = {name: value for name, value in os.environ.items() if not name.startswith("WK_")}
        (self.home / "wk.yaml").write_text(text + "\n")
        return subprocess.run([srv.PROGRAM, *words, "-c", "wk.yaml"], cwd=self.home, env={**clean, "HOME": str(self.home)},
                              capture_output=True, text=True, timeout=60, check=False)

    def shown(self, text: str = "") -> dict[str, str]:
        """The value of each key, as check-config prints it."""
        done = self.command(text, "check-config", "-v")
        self.assertEqual(done.returncode, 0, done.stderr)
        rows = re.findall(r"^([\w.]+): (.*?)(?:  # .*)?$", done.stdout, re.MULTILINE)
        return {key: value for key, value in rows if key not in ("config", "note")}

    def assert_has(self, text: str, expected: dict[str, str]) -> None:
        shown = self.shown(text)
        self.assertEqual({key: shown[key] for key in expected}, expected, text)

    def test_wukongim2_changes_its_values_and_no_others(self) -> None:
        self.assert_has("", BUILT_IN)
        self.assertEqual(self.shown("compat: [wukongim2]"), {**self.shown(), **DIALECT, "compat": "wukongim2"})

    def test_a_key_that_is_set_wins(self) -> None:
        for values in CHOSEN, BUILT_IN:
            keys = "\n".join(f"{key}: {value}" for key, value in values.items())
            self.assert_has("compat: [wukongim2]\n" + keys, values)
            self.assert_has(keys + "\ncompat: [wukongim2]", values)
        self.assert_has("compat: [wukongim2]\nlimits.sendPerSecond: 3", {**DIALECT, "limits.sendPerSecond": "3"})

    def test_wukongim3_lifts_the_limits_of_all_that_version_3_can_do(self) -> None:
        ours = "demo.on", "proxyProtocol.trusted", "clients.groupAddsPerHour", "clients.emptyChatsPerHour", "files.bytesPerDay"
        self.assert_has("compat: [wukongim3]", {**DIALECT, **{key: BUILT_IN[key] for key in ours}, "channel.history": "joined"})
        for both in "wukongim2, wukongim3", "wukongim3, wukongim2":
            self.assert_has(f"compat: [{both}]", {**DIALECT, "channel.history": "joined"})

    def test_check_config_names_the_switches_that_change_a_server_of_the_last_release(self) -> None:
        def named(compat: str) -> list[str]:
            done = self.command(f"compat: [{compat}]\nwebhook.secret: 0123456789abcdef", "check-config")
            return re.findall(r"upgrade: compat has the switch (\w+)", done.stdout + done.stderr)

        self.assertEqual(named("wukongim3"), ["timedSignature", "mutingDenyList", "uncheckedEdits", "streamEventsOnly", "boundCommands"])
        self.assertEqual([named("wukongim2"), named("wukongim2, -mutingDenyList"), named("")], [["mutingDenyList"], [], []])

    def test_no_dialect_opens_a_door(self) -> None:
        for names in "", *DIALECTS, ", ".join(DIALECTS):
            self.assert_has(f"compat: [{names}]", CLOSED)

    def test_a_removed_preset_or_switch_stops_the_start_like_any_unknown_value(self) -> None:
        def refusal(name: str) -> tuple[int, list[str]]:
            done = self.command(f'compat: ["{name}"]')
            errors = re.findall(r"^config: compat\[0\]: (.*) \[", done.stderr, re.MULTILINE)
            return done.returncode, [error.replace(f'"{name}"', "NAME") for error in errors]

        code, errors = refusal("nonsense")
        self.assertEqual((code, len(errors)), (78, 1))
        self.assertRegex(errors[0], "NAME must be .*wukongim2")
        for name in REMOVED.split():
            self.assertEqual([refusal(name), refusal("-" + name)], [(code, errors)] * 2, name)

    def test_the_key_defaults_has_no_effect(self) -> None:
        for dialect in "", "compat: [wukongim2]":
            plain = self.shown(dialect)
            for release in "0.5", "0.6", "0.7":
                self.assertEqual(self.shown(f"{dialect}\ndefaults: {release}"), {**plain, "defaults": release})


class Behaviour(Node):
    def start(self, *compat: str, **options: Any) -> None:
        """Starts a node that has the product's own limits and sign-in."""
        self.node = self.serve({"compat": compat, "cluster": {"slotCount": 1}, "storage": {"sync": False}, **options}, preset={})
        self.ok("/channel", **ROOM, subscribers=["ann", "bob"])
        self.ok("/user/token", uid="ann", token="secret", device_flag=1, device_level=0)

    def flags(self) -> set[str]:
        info = self.ok("/channel/info?channel_id=room&channel_type=2")
        return {flag for flag in ("ban", "large", "allow_stranger") if info[flag]}

    def test_only_a_dialect_overwrites_omitted_flags(self) -> None:
        every = {"ban", "large", "allow_stranger"}
        for compat, kept in (([], every), (["wukongim2"], {"large"}), (["wukongim3"], {"large"})):
            self.start(*compat)
            update = {**ROOM, "large": 1}
            for path, body in ("/channel", update), ("/channel/info", update), ("/channel/batch", {"channels": [update]}):
                self.ok("/channel/info", **ROOM, **dict.fromkeys(every, 1))
                self.ok(path, **body)
                self.assertEqual(self.flags(), kept, (compat, path))
            self.node.stop()

    def test_only_a_dialect_lifts_the_rules_and_limits_of_clients(self) -> None:
        limited = [BAD_TYPE, NOT_ALLOWED, NOT_ALLOWED, TOO_MANY]
        for compat, expected in ([], limited), (["wukongim3"], [SENT] * 4), (["wukongim2"], [SENT] * 4):
            self.start(*compat)
            ann = self.login("ann", token="secret")
            reasons = [ann.say("ann|shop", 3, b"{}")["reasonCode"], ann.say("room", 2, b'{"type":1000}')["reasonCode"],
                       max(ann.say(f"stranger{number}", 1, b"{}")["reasonCode"] for number in range(40))]
            for number in range(9):
                self.login("ann", token="secret", device=f"other{number}")
            eleventh = wkproto.Client(self.node.tcp, "ann", flag=1, token="secret", device="eleventh")
            self.addCleanup(eleventh.close)
            self.assertEqual([*reasons, eleventh.wait("CONNACK")["reasonCode"]], expected, compat)
            self.node.stop()


if __name__ == "__main__":
    unittest.main()
