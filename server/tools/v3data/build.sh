#!/bin/sh
# Builds the program as OUT/from-v3-data, and collects the licences of what it contains beside it.
# usage: build.sh OUT [GOARCH]
set -eu
mkdir -p "$1"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
# Any Go from 1.21 on fetches the release that go.mod names.
export CGO_ENABLED=0 GOTOOLCHAIN=auto GOARCH="${2:-}"
go build -buildvcs=false -trimpath -ldflags=-s -o "$out/from-v3-data" .
{
    echo "Go $(go env GOROOT)"
    go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' . | LC_ALL=C sort -u
} | while read -r name folder; do
    echo "==== $name"
    find "$folder/" -maxdepth 1 -type f \( -iname 'licen[cs]e*' -o -name 'NOTICE*' \) | LC_ALL=C sort | xargs -rd '\n' cat
done >"$out/from-v3-data.licenses"
