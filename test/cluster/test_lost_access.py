"""Whoever has lost their access gets nothing through any outlet, on any node."""
import tempfile
import unittest

import three

# isort: split
import lost_access
from file_store import in_folder


class LostAccess(three.Running, unittest.TestCase):
    maxDiff = None

    def test_nothing_reaches_the_user(self) -> None:
        lost_access.check_visibility(self, in_folder(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-"))))


if __name__ == "__main__":
    unittest.main()
