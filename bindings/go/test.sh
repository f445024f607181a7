#!/bin/sh
# The Go module against build/libwkim.so: go vet, its tests with the race detector, and its README.
# usage: bindings/go/test.sh [ARGUMENT OF go test]...      ends with "N passed, N failed"
set -eu
cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
build=$root/build/go
. ./env.sh
export SAY="$build/say"
(cd "$root/test/sdk/go" && go build -mod=readonly -o "$SAY" ./say)
go vet .
rc=0
sh "$root/test/network.sh" go test -race -count=1 -timeout 120s -v "$@" . >"$build/log" 2>&1 || rc=$?
grep -v '^=== RUN' "$build/log"
if grep -q '^0 passed, 0 failed' "$build/log"; then exit 0; fi
failed=$(grep -c '^--- FAIL' "$build/log" || true)
if [ "$rc" -ne 0 ] && [ "$failed" = 0 ]; then failed=1; fi
echo "$(grep -c '^--- PASS' "$build/log" || true) passed, $failed failed"
exit "$rc"
