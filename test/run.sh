#!/bin/sh
# Runs cmocka programs, JOBS at a time and each for at most TEST_TIMEOUT seconds; ends with the counts.
# usage: JOBS=n test/run.sh PROGRAM...
exec python3 "$(dirname "$0")/runner/suites.py" --programs "$@"
