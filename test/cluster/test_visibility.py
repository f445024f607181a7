"""The table of what each reader gets through each outlet, with joins and removals in the middle of a stream."""
import tempfile
import unittest

import three

# isort: split
import told
import visibility
from file_store import in_folder


class Table(three.Running, unittest.TestCase):
    maxDiff = None

    def test_nothing_hidden_reaches_a_reader(self) -> None:
        visibility.check_table(self, in_folder(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-"))))

    def test_the_right_people_are_told_after_an_outage(self) -> None:
        run = told.Run(self)
        run.check(run.late())


if __name__ == "__main__":
    unittest.main()
