#!/bin/sh
# What `make run` starts with the two variables for WuKongIM's demo, and first.mjs on the link it prints.
# The default ports must be free: test/network.sh sh test/browser/first.sh.  Ends with "N passed, N failed".
set -u
cd "$(dirname "$0")/../.." || exit 1
run=$(mktemp -d) || exit 1
WK_COMPAT=wukongim2 WK_HTTPOPEN=true sh server/run.sh build "$run" >"$run/out" 2>&1 &
server=$!
trap 'kill $server; wait $server; rm -rf "$run"' EXIT
for _ in $(seq 600); do
    link=$(sed -n 's/.* open page=demo url=//p' "$run/out")
    [ -z "$link" ] && kill -0 $server 2>/dev/null || break
    sleep 0.1
done
sh test/browser/run.sh first.mjs "$link" || { cat "$run/out"; exit 1; }
