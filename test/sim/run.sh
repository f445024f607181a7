#!/bin/sh
# Named scenarios, seeds that once failed, then a range of seeds of the Raft core with its log, and one
# of whole nodes, also while their replica count changes.
# usage: test/sim/run.sh BUILD FIRST_SEED|fresh CORE_SEEDS NODE_SEEDS   (fresh: drawn and printed)
set -u
sim=$1/test/sim/sim nodes=$1/test/sim/nodes/nodes first=$2 passed=0 failed=0
[ "$first" != fresh ] || first=$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')
here=$(dirname "$0")
run() {
    rc=0
    if out=$("$@" 2>&1); then :; else rc=1; echo "$out" | grep -v '^seed .* ok' | tail -20; fi
    seed=$(echo "$out" | sed -n 's/^FAILED seed \([0-9]*\).*/\1/p' | head -1)
    [ -z "$seed" ] || printf 'failed: %s\n  seed: %s\n again: %s\n' "$1" "$seed" \
        "$(echo "$*" | sed "s/--seed [0-9]*/--seed $seed/; s/ --seeds [0-9]*//")"
    line=$(echo "$out" | grep -E '^[0-9]+ passed, [0-9]+ failed' | tail -1)
    p=${line%% passed*} f=${line#*passed, }
    f=${f%% failed*}
    if [ -z "$line" ]; then # named scenarios: one line each
        p=$(echo "$out" | grep -c '^ok ')
        f=$(echo "$out" | grep -c '^FAILED')
        [ "$p" -gt 0 ] || f=1
    fi
    [ "$f" -gt 0 ] || f=$rc
    passed=$((passed + p)) failed=$((failed + f))
}
run "$sim" --scenario all
for seed in $(sed -e 's/#.*//' -e 's/ .*//' "$here/regressions.txt"); do run "$sim" --seed "$seed"; done
for seed in $(sed -e 's/#.*//' -e 's/ .*//' "$here/nodes/regressions.txt"); do run "$nodes" --seed "$seed"; done
echo "seeds from $first on: $3, of whole nodes $4"
run "$sim" --seed "$first" --seeds "$3"
run "$nodes" --seed "$first" --seeds "$4"
run "$nodes" --seed "$first" --seeds $(($4 / 20 + 4)) --nodes 5 --moves 3 --length 15000
run "$nodes" --seed "$first" --seeds $(($4 / 10 + 4)) --nodes 3 --gray 2
run "$nodes" --seed "$first" --seeds $(($4 / 20 + 4)) --nodes 5 --moves 2 --gray 2
run "$nodes" --seed "$first" --seeds $(($4 / 20 + 4)) --viewers 12 --clients 1 --length 25000
run "$nodes" --seed "$first" --seeds $(($4 / 10 + 4)) --merge 2
run "$nodes" --seed "$first" --seeds $(($4 / 5 + 4)) --recover 2
run "$nodes" --seed 12 --seeds 1 --recover 2 # a lossy survivor whose log still has its first entry
run "$nodes" --seed 47 --seeds 1 --recover 2 # a repeated recovery, and then one without a replica
run "$nodes" --seed 1158 --seeds 1 --recover 2 # a lossy voter beside a whole learner that was to go
run "$nodes" --seed 1384 --seeds 1 --recover 2 # the second voter of a pair dies as it is promoted
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
