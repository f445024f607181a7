"""Repeats the suites for each release between the oldest and the previous one: make compat LONG=1."""
import unittest

import test_consumers
import test_data
import test_names
import test_programs
import test_rolling
from releases import NUMBERED

CASES = (test_data.Folders, test_data.Copies, test_rolling.Rolling, test_rolling.Mixed, test_programs.Programs,
         test_consumers.Consumers, test_names.Names)


def load_tests(loader, _tests, _pattern):
    return unittest.TestSuite(
        loader.loadTestsFromTestCase(type(f"{case.__name__}Of{release.version.replace('.', '_')}", (case,), {"old": release}))
        for release in NUMBERED[1:-1] for case in CASES)
