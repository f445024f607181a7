"""The adapter against the previous server, and the previous adapter against this build."""
from pathlib import Path

from releases import ADAPTER, NEW, PREVIOUS, ROOT, Case, run, start

# isort: split
import client_api


class App(Case):
    """adapter_app.mjs has one set of expected results.  The first test shows that they are those of the previous release."""

    def check(self, adapter: Path, program: Path) -> None:
        node = self.serve({"managerToken": "manager", "disableEncryption": False, "cluster": {"slotCount": 4},
                           "clientApi": {"selfService": True}, "files": {"dir": str(self.folder)}},
                          start=False, token="manager", preset={})
        client_api.open_port(node)
        start(program, node)
        said = run("node", ROOT / "test/compat/adapter_app.mjs", adapter, node.base, f"http://127.0.0.1:{node.ports['client']}",
                   f"ws://127.0.0.1:{node.ports['ws']}", cwd=ROOT / "examples/app")
        self.assertIn("the app has ended", said)

    def test_the_previous_adapter_with_its_own_server(self) -> None:
        self.check(PREVIOUS.tree / ADAPTER, PREVIOUS.server)

    def test_the_previous_adapter_with_this_server(self) -> None:
        self.check(PREVIOUS.tree / ADAPTER, NEW)

    def test_this_adapter_with_the_previous_server(self) -> None:
        self.check(ROOT / ADAPTER, PREVIOUS.server)
