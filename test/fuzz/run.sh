#!/bin/sh
# Runs fuzzers, SECONDS each, and ends with the counts. Findings stay in build/fuzz/findings.
# usage: test/fuzz/run.sh SECONDS PROGRAM...      (make fuzz builds them; FUZZ_SEED=0 draws a seed)
set -u
cd "$(dirname "$0")/../.." || exit 1
seconds=${1:-10}
[ $# -gt 0 ] && shift
out=build/fuzz
mkdir -p "$out/findings" "$out/corpus"

passed=0 failed=0
for program in "$@"; do
    name=$(basename "$program")
    mkdir -p "$out/corpus/$name"
    mkdir -p "$out/seeds/$name"
    python3 test/fuzz/seeds.py "$name" "$out/seeds/$name" || exit 1
    words=
    [ ! -s "$out/seeds/$name.dict" ] || words=-dict=$out/seeds/$name.dict
    # The limit of one input is time of the wall: a busy machine must not look like a hang.
    # shellcheck disable=SC2086
    if "$program" -max_total_time="$seconds" -seed="${FUZZ_SEED:-0}" -timeout=90 -rss_limit_mb=2048 -max_len=8192 \
        -artifact_prefix="$out/findings/$name-" -print_final_stats=1 $words \
        "$out/corpus/$name" "$out/seeds/$name" \
        >"$out/$name.log" 2>&1; then
        echo "ok     $name ($(sed -n 's/^stat::number_of_executed_units: *//p' "$out/$name.log") inputs)"
        passed=$((passed + 1))
    else
        echo "FAILED $name"
        grep -v '^#\|^INFO' "$out/$name.log" | head -60
        failed=$((failed + 1))
    fi
done
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
