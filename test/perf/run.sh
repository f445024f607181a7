#!/bin/sh
# Measures build/wkim-server against a release and a Redis stream; see perf.py for the options.
# usage: test/perf/run.sh [OPTION...] [ROW...]      (from any folder; `make perf` builds what it needs)
# The report goes to standard output and to build/perf.json.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
for program in python3 redis-server redis-benchmark wrk openssl; do
    command -v "$program" >/dev/null || { echo "perf: $program is missing" >&2; exit 1; }
done
exec python3 "$here/perf.py" "$@"
