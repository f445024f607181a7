"""Runs the compatibility tests; `make compat` builds what they need.

usage: sh test/network.sh python3 test/compat/compat.py [NAME...]      (test_data; test_data.Copies)
"""
import pathlib
import sys
import unittest

if __name__ == "__main__":
    modules = sorted(path.stem for path in pathlib.Path(__file__).parent.glob("test_*.py"))
    result = unittest.main(module=None, argv=[sys.argv[0], *(sys.argv[1:] or modules)],
                           exit=False, verbosity=2).result
    failed = len(result.failures) + len(result.errors)
    print(f"{max(0, result.testsRun - failed)} passed, {failed} failed")
    sys.exit(failed > 0)
