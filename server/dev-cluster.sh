#!/bin/bash
# Runs several `wkim-server dev` as one cluster until Ctrl-C. Their ports differ from a single server's.
# usage: server/dev-cluster.sh WKIM_SERVER FOLDER NODES     (make dev NODES=3)
set -eu
server=$1 folder=$2 count=$3
pids=() members=''

fail() { echo "dev: $*" >&2; exit 1; }

stop_nodes() {
    trap '' INT TERM HUP
    for pid in $(jobs -pr); do kill "$pid" 2>/dev/null || true; done
    wait
}

# The nodes share their attachments. They also share jwt.secret, so that each gives a user the same token.
start_node() {
    local n=$1 setting arguments=()
    for setting in "rootDir=$folder/node$n" "files.dir=$folder/files" \
        "addr=tcp://127.0.0.1:$((5110 + n))" "wsAddr=ws://127.0.0.1:$((5210 + n))" \
        "httpAddr=127.0.0.1:$((5010 + n))" "clientApi.addr=127.0.0.1:$((5410 + n))" \
        "manager.addr=127.0.0.1:$((5310 + n))" "demo.addr=127.0.0.1:$((5180 + n))" \
        "cluster.addr=tcp://127.0.0.1:$((11110 + n))" "cluster.nodeId=$n" \
        "cluster.initNodes=${members# }" cluster.startTimeout=2m; do
        arguments+=(--set "$setting")
    done
    : >"$folder/node$n.out"
    # setsid keeps Ctrl-C away from the node: a second signal would cut its shutdown short.
    WK_JWT_SECRET_FILE=$folder/signing.secret WK_CLUSTER_JOINTOKEN_FILE=$folder/join.secret \
        setsid "$server" dev "${arguments[@]}" >>"$folder/node$n.out" 2>&1 9>&- &
    pids[n]=$!
}

# Succeeds when every node has greeted; exits if one of them has ended.
all_ready() {
    local n result=0
    for n in $(seq "$count"); do
        kill -0 "${pids[n]}" 2>/dev/null || fail "node $n did not start: $(cat "$folder/node$n.out")"
        grep -q '^Ctrl-C stops it' "$folder/node$n.out" || result=1
    done
    return $result
}

[[ $count =~ ^[2-9]$ ]] || fail "NODES must be from 1 to 9, not \"$count\""
[ -f "$folder/join.secret" ] || [ -z "$(ls -A "$folder" 2>/dev/null)" ] ||
    fail "$folder is not the folder of a development cluster: name a new one with DEV_DIR"
umask 077
mkdir -p "$folder/files"
folder=$(realpath "$folder")
for name in join signing; do
    [ -s "$folder/$name.secret" ] || od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >"$folder/$name.secret"
done
exec 9>"$folder/lock"
flock -n 9 || fail "a cluster is already running in $folder"
trap stop_nodes EXIT
trap 'exit 0' INT TERM HUP

for n in $(seq "$count"); do members+=" $n@127.0.0.1:$((11110 + n))"; done
for n in $(seq "$count"); do start_node "$n"; done
until all_ready; do sleep 0.2; done

grep -v '^Ctrl-C stops it' "$folder/node1.out"
echo
for n in $(seq "$count"); do
    echo "  Node $n      http://127.0.0.1:$((5180 + n))/chatdemo/  pid ${pids[n]}"
done
printf '\nThe cluster is ready. Ctrl-C stops it.\n'
wait
