"""What test_calls.py asks of three nodes, while one of them is killed.  For `make nodes`."""
import unittest

import test_calls
import test_scenarios as played
import three

KILLED_AT = 300         # calls of a transcript


class Transcript(test_calls.Transcript):
    calls = 0

    def ask(self, request):
        self.calls += 1
        if self.calls == KILLED_AT:
            self.server.lose(self.server.nodes[-1])
        return super().ask(request)


class Recorded(test_calls.Recorded):
    """A node goes between two calls: none after that fails."""
    transcript = Transcript


class Scenarios(three.Running, played.Scenarios):
    """They begin while the slots of a killed node have no leader."""
    player = test_calls.Play

    def serve(self, options=None, **more):
        cluster = super().serve(options, **more)
        cluster.lose(cluster.nodes[-1])
        return cluster


if __name__ == "__main__":
    unittest.main()
