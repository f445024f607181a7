#!/bin/sh
# Builds the web pages.  usage: server/web/build.sh OUTPUT_FOLDER (replaces its chatdemo/ and console/)
# With --check before the folder, it builds nothing, and fails unless the pages there are those of these sources.
set -eu
check=false
[ "${1:-}" != --check ] || { check=true; shift; }
case ${1:?usage: build.sh [--check] OUTPUT_FOLDER} in
    /*) out=$1 ;;
    *) out=$PWD/$1 ;;
esac
cd "$(dirname "$0")"
# Unchanged pages stay in place: a running server may be serving them.
sources=$(find . ../../bindings/typescript/src -name node_modules -prune -o -type f ! -name '.*' -exec cksum {} + | LC_ALL=C sort | cksum)
if [ -f "$out/chatdemo/index.html" ] && [ -f "$out/console/index.html" ] && [ "$(cat "$out/.sources" 2>/dev/null)" = "$sources" ]; then
    exit 0
fi
if $check; then exit 1; fi
# A build that fails must not leave the pages of other sources to be served or packed.
rm -rf "$out/.sources" "$out/chatdemo" "$out/console"
for package in . console; do (
    cd $package
    # The packages are as the lock file says, by their checksums. npm writes its own lock file last.
    if ! [ node_modules/.package-lock.json -nt package-lock.json ]; then
        npm ci --include=dev --loglevel=error
    fi
    WEB_OUT=$out npm run --silent build
) done
echo "$sources" >"$out/.sources"
