#!/usr/bin/env python3
"""Runs the tests of this folder; ends with "N passed, N failed".

usage: python3 test/cluster/cluster.py [-v] [NAME...]      (test_start; test_lost.Lost)
"""
import os
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "runner"))
import results

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "api"))


def main():
    names = [a for a in sys.argv[1:] if not a.startswith("-")] or sorted(p.stem for p in HERE.glob("test_*.py"))
    suite = unittest.TestSuite()
    for name in names:
        sys.path.insert(0, str(HERE))   # an import may have put test/api, with modules of the same names, in front
        suite.addTest(unittest.defaultTestLoader.loadTestsFromName(name))
    done = unittest.TextTestRunner(stream=sys.stdout, verbosity=2 if "-v" in sys.argv else 1).run(suite)
    if rig := sys.modules.get("server"):                    # the notes must have the number that "fresh" has drawn
        os.environ["WKIM_TEST_SEED"] = str(rig.SEED)
    for test, report in done.failures + done.errors:
        name = getattr(test, "test_case", test).id()        # of a subtest: the whole test
        name = name.rpartition("(")[2].rstrip(")")          # of setUpClass: its class
        names_one = not name.startswith("unittest.")        # a module that cannot be imported does not
        again = "sh test/network.sh python3 test/cluster/cluster.py " + (name if names_one else " ".join(names))
        print(results.failure_note(name, report, again))
    return results.finish_unittest(done)


if __name__ == "__main__":
    sys.exit(main())
