"""The adapter against a server of 0.8.0, which knows neither include_state nor the positions in hints."""
import os
import sys
import unittest

from releases import ROOT, V0_8, run


class OlderServer(unittest.TestCase):
    def test_a_session_of_the_adapter_and_of_the_simulated_user(self) -> None:
        run(sys.executable, ROOT / "test/perf/test_app_user.py", env={**os.environ, "OLDER_SERVER": str(V0_8.server)})
