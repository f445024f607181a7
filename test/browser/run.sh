#!/bin/sh
# Browser tests of the web pages; ends with "N passed, N failed".  usage: run.sh [SCRIPT ARGUMENT...]
set -eu
cd "$(dirname "$0")"
if ! [ node_modules/.package-lock.json -nt package-lock.json ]; then
    npm ci --loglevel=error
fi
[ $# -gt 0 ] || set -- run.mjs
exec node "$@"
