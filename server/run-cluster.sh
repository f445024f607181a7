#!/bin/bash
# Runs the nodes of examples/three-nodes until Ctrl-C.
# usage: server/run-cluster.sh WKIM_SERVER DATA_DIR     (make run-cluster)
set -eu
server=$1 data=$2
configs=$(realpath --relative-base=. "$(dirname "$0")/../examples/three-nodes")
pids=()

stop_nodes() {
    trap '' INT TERM HUP
    for pid in $(jobs -pr); do kill "$pid" 2>/dev/null || true; done
    wait
    echo "cluster stopped; its data is in $data"
}

# Succeeds when all nodes accept clients; exits if one of them has died.
all_ready() {
    local n result=0
    for n in 1 2 3; do
        if ! kill -0 "${pids[n]}" 2>/dev/null; then
            echo "node $n did not start:" >&2
            tail -n 5 "$data/node$n.log" >&2
            exit 1
        fi
        grep -q ' ready version=' "$data/node$n.log" || result=1
    done
    return $result
}

mkdir -p "$data"
exec 9>"$data/lock"
flock -n 9 || { echo "a cluster is already running in $data" >&2; exit 1; }
trap stop_nodes EXIT
trap 'exit 0' INT TERM HUP

echo "starting three nodes; their output goes to $data/node*.log"
for n in 1 2 3; do
    : >"$data/node$n.log"
    # setsid keeps Ctrl-C away from the node: a second signal would cut its shutdown short.
    setsid "$server" --config "$configs/node$n.yaml" --set "rootDir=$data/node$n" \
        --set log.format=console --set logger.level=info --set cluster.startTimeout=2m \
        >>"$data/node$n.log" 2>&1 &
    pids[n]=$!
done
until all_ready; do sleep 0.2; done
# The controller learns of the new slot leaders a moment after the nodes are ready.
for _ in {1..50}; do
    report=$("$server" status --config "$configs/node1.yaml") && break
    sleep 0.2
done
echo "$report"

for n in 1 2 3; do
    printf '\nnode %s (pid %s)\n' "$n" "${pids[n]}"
    sed -nE -e 's/.* open page=(demo|console|api) url=/  \1: /p' \
        -e 's/.* console_account name=(\S+) password_file=/  console account: \1, password in /p' \
        "$data/node$n.log"
done
printf '\nstatus: %s status --config %s/node1.yaml\n' "$server" "$configs"
echo "cluster ready; Ctrl-C stops it"
wait
