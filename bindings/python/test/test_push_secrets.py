"""wkim-push warns of the secrets that a node would warn of."""
import unittest

from wkim.push import _secrets


class Secrets(unittest.TestCase):
    def test_unfilled_ones_are_named_by_their_own_keys(self):
        for value, cause in ("${SECRET}", "placeholder"), ("change-me-too", "sample"), (None, "empty"), ('"9f3c"', "quotes"):
            found = _secrets.warnings({"secret": value, "managerToken": value})
            self.assertEqual([warning.partition(":")[0] for warning in found if cause in warning], ["secret", "managerToken"], found)

    def test_real_and_absent_ones_pass(self):
        self.assertEqual(_secrets.warnings({"secret": "9f3c${"}), [])
        self.assertEqual(_secrets.warnings({}), [])


if __name__ == "__main__":
    unittest.main()
