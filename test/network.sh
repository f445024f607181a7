#!/bin/sh
# Runs a command in a network of its own, where the default ports are free.  Where none can be made the
# command is skipped.  With --if-root, which is for suites that take free ports anyway, it runs in the
# machine's network instead, and the user is never mapped to root.
# usage: test/network.sh [--if-root] COMMAND...
if [ "${1:-}" = --if-root ]; then
    shift
    unshare -n true 2>/dev/null || exec "$@"
fi
for how in -n -rn; do
    if unshare $how true 2>/dev/null; then
        exec unshare $how sh -c 'ip link set lo up && exec "$@"' sh "$@"
    fi
done
exec python3 "$(dirname "$0")/runner/results.py" skip "cannot create a network namespace for: $*"
