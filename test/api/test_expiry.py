"""Expiry and a channel's limits apply by default, and an upgrade deletes nothing at once."""
import gzip
import re
import subprocess
import time
import unittest
from typing import Any

import server as srv
from test_late_sends import Scene, texts
from updates import User, b64

QUICK = {"cluster": {"slotCount": 1}, "api": {"metrics": True}, "retention": {"scanInterval": "1s"}}
WEEK_MS = 7 * 86400 * 1000


class Defaults(srv.Running, unittest.TestCase):
    def room(self, name: str, *said: str, **more: Any) -> User:
        user = User(self.server, "ann", channel_id=name, channel_type=2)
        user.ok("/channel", subscribers=["ann"])
        for text in said:
            user.send(text, **more)
        return user

    def limit(self, name: str) -> None:
        self.assertEqual(self.server.post("/channel/retention", {"channel_id": name, "channel_type": 2, "max_messages": 1})[0], 200)

    def applies(self, name: str) -> int:
        return int(self.server.call("GET", f"/channel/retention?channel_id={name}&channel_type=2")[1]["retention_on"])

    def restart(self, first_start_ms: float = 0, **retention: Any) -> None:
        self.server.stop()
        (self.server.root / "data/data/FIRST_START").write_text(f"{int(first_start_ms)}\n")
        self.server.options["retention"] = {"scanInterval": "1s", **retention}
        self.server.write_config()
        self.server.start()

    def expired(self) -> int:
        found = re.search(r'wkim_retention_removed_total\S*"expired"\S* (\d+)', self.server.call("GET", "/metrics")[1])
        assert found
        return int(found[1])

    def asleep(self) -> list[int]:
        return [r["n"] for r in self.server.call("GET", "/cluster/health")[1]["reasons"] if r["key"] == "limits_asleep"]

    def command(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([srv.PROGRAM, *map(str, words), "--config", self.server.config], capture_output=True, text=True, check=False)

    def test_a_limit_that_was_set_while_retention_was_off_sleeps_until_it_is_set_again(self) -> None:
        self.server = self.serve(srv.merged(QUICK, {"retention": {"on": False}}))
        rooms = {name: self.room(name, "one", "two") for name in ("again", "forgotten", "fresh")}
        self.limit("again")
        self.limit("forgotten")
        self.restart()
        srv.eventually(lambda: self.assertEqual(self.asleep(), [2]), 60)
        self.limit("fresh")
        srv.eventually(lambda: self.assertEqual(texts(rooms["fresh"].history()), ["two"]))
        self.assertEqual([self.applies(name) for name in rooms], [0, 0, 1])
        self.limit("again")
        srv.eventually(lambda: self.assertEqual((texts(rooms["again"].history()), self.asleep()), (["two"], [1])), 60)
        self.restart()
        rooms["fresh"].send("three")
        srv.eventually(lambda: self.assertEqual(texts(rooms["fresh"].history()), ["three"]))
        self.assertEqual(texts(rooms["forgotten"].history()), ["one", "two"])
        self.restart(on=True)
        srv.eventually(lambda: self.assertEqual((texts(rooms["forgotten"].history()), self.asleep()), (["two"], [])))

    def test_what_had_expired_before_an_upgrade_stays_for_a_week(self) -> None:
        self.server = self.serve(srv.merged(QUICK, {"retention": {"on": False}}))
        room = self.room("room", "before", "also before", expire=1)
        srv.eventually(lambda: self.assertEqual(room.history(), []))
        self.restart(time.time() * 1000)
        room.send("after", expire=1)
        self.assertEqual(srv.wait_for(self.expired), 1)
        self.restart(time.time() * 1000 - WEEK_MS)
        self.assertEqual(srv.wait_for(self.expired), 2)

    def test_an_export_lacks_text_that_expired_after_the_last_pass(self) -> None:
        self.server = self.serve(srv.merged(QUICK, {"retention": {"scanInterval": "1000h"}}))
        room = self.room("room", "stays")
        room.send("the door code", expire=4, client_msg_no="code", is_stream=1)
        room.ok("/message/event", from_uid="ann", client_msg_no="code", event_id="e", event_type="stream.delta",
                payload={"kind": "text", "delta": "4711"})
        srv.eventually(lambda: self.assertEqual(texts(room.history()), ["stays"]))
        self.server.stop()
        for name, flags, has_it in ("default", [], False), ("off", ["--set", "retention.on=false"], True):
            out = self.server.root / name
            self.assertEqual(self.command("export", "--out", out, *flags).returncode, 0)
            lines = b"".join(gzip.decompress(path.read_bytes()) for path in out.rglob("*.gz")).decode()
            self.assertEqual([b64("stays") in lines, b64("the door code") in lines, '"t":"event_' in lines], [True, has_it, has_it])
        self.assertEqual(self.command("import", self.server.root / "default", "--merge").returncode, 0)
        self.server = self.serve(QUICK, start=False)
        self.assertEqual(self.command("import", out.with_name("default")).returncode, 0)
        self.server.start()
        self.assertEqual(texts(self.room("room").history()), ["stays"])

    def test_a_limit_needs_retention_on_and_a_clear_unit(self) -> None:
        self.server = self.serve(start=False)
        for settings, refusal in (("maxAge=90d", "retention.maxAge: needs retention.on"), ("maxMessages=5", "needs retention.on"),
                                  ("maxBytes=1GB", "needs retention.on"), ("on=true maxAge=1m", "or 0h1m if you mean minutes"),
                                  ("on=true maxAge=+1.5m", "or 0h1.5m"), ("on=true maxAge=0h1m", ""), ("on=true maxAge=1m30s", ""),
                                  ("on=false maxAge=90d", ""), ("maxAge=0", "")):
            done = self.command("check-config", *(f"--set=retention.{one}" for one in settings.split()))
            self.assertEqual(bool(done.returncode), bool(refusal), (settings, done.stderr))
            self.assertIn(refusal, done.stdout + done.stderr)


class LateWebhooks(Scene):
    def check(self, retention: dict[str, Any], taken: list[str]) -> None:
        for dead in True, False:
            with self.subTest(dead=dead):
                options = self.options(msgNotifyEventRetryMaxCount=1) if dead else self.options()
                self.start({**options, "retention": {"scanInterval": "1000h", **retention}})
                self.ann.send("brief", expire=2)
                self.ann.send("kept")
                srv.eventually(lambda: self.assertEqual(texts(self.ann.history()), ["kept"]))
                if dead:
                    srv.eventually(lambda: self.assertEqual(self.shown(), sorted(taken * 2)))
                self.replay()
                self.await_queues()
                self.assert_taken(taken, taken)

    def test_they_lack_an_expired_message(self) -> None:
        self.check({}, ["kept"])

    def test_they_carry_it_while_retention_is_off(self) -> None:
        self.check({"on": False}, ["brief", "kept"])


if __name__ == "__main__":
    unittest.main()
