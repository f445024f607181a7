#!/bin/sh
# `make dev` with a new folder, and dev.mjs on the link that it prints.  The default ports must be
# free: test/network.sh sh test/browser/dev.sh [FILE].  FILE gets the README's picture.
set -u
cd "$(dirname "$0")/../.." || exit 1
run=$(mktemp -d) || exit 1
make --no-print-directory dev DEV_DIR="$run/data" >"$run/out" 2>&1 &
server=$!
trap 'kill $server; wait $server 2>/dev/null; rm -rf "$run"' EXIT
for _ in $(seq 3000); do
    grep -q 'Ctrl-C stops it' "$run/out" || ! kill -0 $server 2>/dev/null && break
    sleep 0.2
done
sh test/browser/run.sh dev.mjs "$(awk '$1 == "Chat" { print $2 }' "$run/out")" "$@" || { cat "$run/out"; exit 1; }
