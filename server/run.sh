#!/bin/sh
# Starts the server that was built and, when the pages are missing or stale, builds them beside it: the server
# finds them without a restart.  usage: server/run.sh BUILD_DIR RUN_DIR [wk.yaml]     (make run)
set -u
build=$1 run=$2
mkdir -p "$run"

web() {
    echo "building the demo page beside the server (log: $build/web.log)"
    # Nobody can answer a question for a password behind the server's lines.
    if make --no-print-directory web SUDO="sudo -n" >"$build/web.log" 2>&1 </dev/null &&
        [ -f build/web/chatdemo/index.html ]; then
        echo "the demo page is built"
    else
        tail -3 "$build/web.log"
        echo "there is no demo page or no console, the server does without it; make web tries again"
    fi
}

sh server/web/build.sh --check build/web || web &
[ -n "${3:-}" ] && [ "$3" != server/wk.yaml ] || export WK_SEARCH_ON="${WK_SEARCH_ON:-true}"
WK_ROOTDIR=$run exec "$build/wkim-server" --config "${3:-server/wk.yaml}"
