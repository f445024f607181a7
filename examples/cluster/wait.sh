#!/bin/sh
# Waits for the cluster. See docs/operations/compose.md#procedures.
# usage: wait.sh [--ok-to-stop | --for TEXT] [NODE...]      default: all nodes, and the proxy
#
# It asks with the newest image, which can judge the problems of every release. It gives up when a container has died,
# or after WAIT_SECONDS (600), and then prints the container's log and the last answer.
set -eu
cd -- "$(dirname -- "$0")"

question='' text='' answer=''
case ${1:-} in
    --ok-to-stop) question=$1 && shift ;;
    --for) text=${2:?needs a text} && shift 2 ;;
    -*) sed -n '2,3s/^# //p' wait.sh && exit 64 ;;
esac
services=${*:-node1 node2 node3 nginx}
deadline=$(($(date +%s) + ${WAIT_SECONDS:-600}))

give_up() {
    docker compose logs --tail 20 "$1" >&2 || true
    printf '%s\nwait.sh: %s %s\n' "$answer" "$1" "$2" >&2
    exit 1
}

require_running() {
    for each in $services; do
        docker compose exec -T "$each" true </dev/null || give_up "$each" "does not run"
    done
}

answers_yes() {
    answer=$(docker compose run --rm -T status status ${question:+"$question"} --set "httpAddr=$1:5001" </dev/null 2>&1) && code=0 || code=$?
    if [ -n "$text" ]; then printf '%s\n' "$answer" | grep -qF -- "$text"; else return "$code"; fi
}

for service in $services; do
    [ "$service" != nginx ] || continue
    until answers_yes "$service"; do
        require_running
        [ "$(date +%s)" -lt "$deadline" ] || give_up "$service" "has not got there in time"
        sleep 2
    done
done
[ $# != 0 ] || require_running
printf '%s\n' "$answer"
