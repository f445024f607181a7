#!/bin/sh
# Builds the web pages.  usage: server/web/build.sh OUTPUT_FOLDER (replaces its chatdemo/ and console/)
set -eu
case ${1:?usage: build.sh OUTPUT_FOLDER} in
    /*) out=$1 ;;
    *) out=$PWD/$1 ;;
esac
cd "$(dirname "$0")"
# Unchanged pages stay in place: a running server may be serving them.
sources=$(find . ../../bindings/typescript/src -name node_modules -prune -o -type f ! -name '.*' -exec cksum {} + | sort | cksum)
if [ -f "$out/chatdemo/index.html" ] && [ -f "$out/console/index.html" ] && [ "$(cat "$out/.sources" 2>/dev/null)" = "$sources" ]; then
    exit 0
fi
rm -f "$out/.sources"
for package in . console; do (
    cd $package
    # The packages are as the lock file says, by their checksums. npm writes its own lock file last.
    if ! [ node_modules/.package-lock.json -nt package-lock.json ]; then
        npm ci --include=dev --loglevel=error
    fi
    WEB_OUT=$out npm run --silent build
) done
echo "$sources" >"$out/.sources"
