#!/bin/sh
# Everything that can run under a sanitizer: test programs, simulator, suites against the sanitized
# server, published SDKs.  Whatever process says something, it fails the run: reports go to a folder.
# usage: test/sanitized.sh [--programs-only] BUILD_DIR PROGRAM...      (JOBS=n)
#        test/sanitized.sh --short BUILD_DIR SUITE...      these, such as api/test_jwt, and some plugin and search tests
set -u
cd "$(dirname "$0")/.." || exit 1
form=
case $1 in --*) form=$1; shift ;; esac
build=$1
shift
reports=$(mktemp -d) || exit 1
trap 'rm -rf "$reports"' EXIT
common=log_path=$reports/report:handle_abort=1
# Fault injection preloads libraries, which then come before the ASan runtime.
ASAN_OPTIONS=$common:detect_leaks=1:detect_stack_use_after_return=1:verify_asan_link_order=0
LSAN_OPTIONS=suppressions=$PWD/test/support/lsan.supp:print_suppressions=0
UBSAN_OPTIONS=$common:print_stacktrace=1
TSAN_OPTIONS=$common:suppressions=$PWD/test/support/tsan.supp:second_deadlock_stack=1
WKIM_SERVER=$PWD/$build/wkim-server
export ASAN_OPTIONS LSAN_OPTIONS UBSAN_OPTIONS TSAN_OPTIONS WKIM_SERVER
export TEST_TIMEOUT=1800 WKIM_SANITIZED=1
if [ "$form" = --programs-only ]; then
    sh test/suites.sh "sh test/run.sh $*" "sh test/reports.sh $reports"
    exit
fi
unittest="PYTHONPATH=test/api:test/cluster:test/plugin:test/fulltext sh test/network.sh python3 -m unittest"
if [ "$form" = --short ]; then
    api=
    for suite; do
        shift
        case $suite in
        api/*) api="$api ${suite#api/}" ;;
        *) set -- "$@" "python3 test/cluster/cluster.py ${suite#cluster/}" ;;
        esac
    done
    sh test/suites.sh ${api:+"python3 test/api/run.py --slow --jobs 2$api"} "$@" \
        "$unittest test_features.OneNode test_replay" "$unittest test_search" "sh test/reports.sh $reports"
    exit
fi
sh test/suites.sh "sh test/run.sh $*" "sh test/sim/run.sh $build 1 100 100" \
    "python3 test/api/run.py --slow --jobs 2" "python3 test/cluster/cluster.py" "sh test/sdk/run.sh" \
    "$unittest discover -s test/plugin" "$unittest discover -s test/fulltext" "sh test/reports.sh $reports"
