#!/bin/sh
# Runs suites and ends with their durations and the sum of their results; see runner/README.
# usage: test/suites.sh COMMAND... [--parallel COMMAND...]      (each COMMAND in quotes)
exec python3 "$(dirname "$0")/runner/suites.py" "$@"
