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
sh "$root/test/sdk/npm.sh"
go vet ./... && (cd "$root/test/perf/overhead" && go vet sends.go) || exit 1
# The full check of pointers that cross to C.
pointers=GOEXPERIMENT=cgocheck2
rc=0
sh "$root/test/network.sh" env "$pointers" go test -race -count=1 -timeout 900s -v "$@" . >"$build/log" 2>&1 || rc=$?
(cd client && go mod download && sh "$root/test/network.sh" env "$pointers" go test -race -count=1 -timeout 900s -v "$@" .) \
    >>"$build/log" 2>&1 || rc=$?
grep -v '^=== RUN' "$build/log"
exec python3 "$root/test/runner/results.py" count "$rc" <"$build/log"
