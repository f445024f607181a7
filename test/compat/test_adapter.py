"""The adapter against older servers, and the previous release's adapter against this build."""
import os
import sys
import unittest
from pathlib import Path

from releases import ADAPTER, NEW, PREVIOUS, ROOT, V0_8, Case, run, start

# isort: split
import client_api


class App(Case):
    """adapter_app.mjs has one set of expected results.  The first test shows that they are those of the previous release."""

    def check(self, adapter: Path, program: Path, **options: str) -> None:
        node = self.serve({"managerToken": "manager", "disableEncryption": False, "cluster": {"slotCount": 4},
                           "clientApi": {"selfService": True}, "files": {"dir": str(self.folder)}, **options},
                          start=False, token="manager", preset={})
        client_api.open_port(node)
        start(program, node)
        said = run("node", ROOT / "test/compat/adapter_app.mjs", adapter, node.base, f"http://127.0.0.1:{node.ports['client']}",
                   f"ws://127.0.0.1:{node.ports['ws']}", cwd=ROOT / "examples/app")
        self.assertIn("the app has ended", said)

    def test_the_previous_adapter_with_its_own_server(self) -> None:
        self.check(PREVIOUS.tree / ADAPTER, PREVIOUS.server, defaults="0.7")

    def test_the_previous_adapter_with_this_server(self) -> None:
        self.check(PREVIOUS.tree / ADAPTER, NEW)

    def test_this_adapter_with_the_previous_server(self) -> None:
        self.check(ROOT / ADAPTER, PREVIOUS.server, defaults="0.7")


class OlderServer(unittest.TestCase):
    """A server of 0.8.0 knows neither include_state nor the positions in hints."""

    def test_a_session_of_the_adapter_and_of_the_simulated_user(self) -> None:
        run(sys.executable, ROOT / "test/perf/test_app_user.py", env={**os.environ, "OLDER_SERVER": str(V0_8.server)})
