#!/bin/sh
# Replaces one node at a time, so that each gets the present image and settings while the cluster keeps serving.
# See docs/operations/compose.md#upgrade. After a failure, correct its cause, and repeat the command.
set -eu
cd -- "$(dirname -- "$0")"
exec </dev/null
docker compose config --quiet

# No node may be stopped while another is down, as after a failed attempt. So those come first.
running=''
for node in node1 node2 node3; do
    container=$(docker compose ps -q --status running $node)
    if [ -n "$container" ]; then
        running="$running $node"
    else
        docker compose up -d --no-deps --force-recreate $node
    fi
done
[ "$running" = " node1 node2 node3" ] || ./wait.sh node1 node2 node3

for node in $running; do
    ./wait.sh --ok-to-stop "$node" >/dev/null
    docker compose up -d --no-deps --force-recreate "$node"
    ./wait.sh "$node"
    sleep "${PAUSE_SECONDS:-0}"
done
