#!/bin/sh
# Replaces the cluster's data with a backup. See docs/operations/compose.md#restore.
# usage: restore.sh [BACKUP | - | --restic [SNAPSHOT]] [OPTION...]      default: the newest one in ./backups
#
# Nothing changes before the backup is verified. From the step "clear" to the step "open", a node takes no
# connections from outside its container, whoever starts it. So this can end anywhere, and begin again.
set -eu

# Prints an argument, with a path in the host's folder of backups as the container sees it.
in_container() {
    path=${1#--files-from=}
    case $(realpath -m -- "$path")/ in
        "$backups"/*) printf '%s/backups/%s\n' "${1%"$path"}" "$(realpath -m --relative-to="$backups" -- "$path")" ;;
        *) printf '%s\n' "$1" ;;
    esac
}

# Runs wkim-restore on a node's volume, also while that node runs.
beside() {
    node=$1 && shift
    NODE1_OCTET=99 NODE2_OCTET=99 NODE3_OCTET=99 docker compose run --rm -T "$node" wkim-restore "$@"
}

# After a rollback, the nodes' image has an older wkim-restore, which would allow more.
with_newest_image() (
    export NODE_IMAGE=''
    "$@"
)

start() {
    docker compose up -d --wait --wait-timeout 600 "$@" || { docker compose logs --tail 20 "$@" >&2; exit 1; }
}

# The function is read whole before it runs, so Docker cannot take the rest of this file for its input.
restore() {
    folder=$(dirname -- "$0")
    case " $* " in
        *' -h '* | *' --help '*) exec sed -n '2,3s/^# //p' "$folder/restore.sh" ;;
        *' - '*) ;;
        *) exec </dev/null ;;
    esac
    trap 'echo "restore.sh: nothing was changed" >&2' EXIT
    backups=$(realpath -e -- "$folder/backups")
    for word; do
        shift
        case $word in */*) word=$(in_container "$word") ;; esac
        set -- "$@" "$word"
    done
    cd -- "$folder"
    export RESTORE_FROM=./backups

    second=$(with_newest_image beside node2 --step inspect "$@" </dev/null)
    third=$(with_newest_image beside node3 --step inspect "$@" </dev/null)
    backup=$(with_newest_image beside node1 --step check --last-backup "$second" --last-backup "$third" "$@")
    exec </dev/null
    present=$(docker compose config)
    newest=$(with_newest_image docker compose config)
    if [ "$present" != "$newest" ]; then
        beside node1 --step check "$backup" >/dev/null # The nodes' own release must be able to read it too.
    fi

    trap 'echo "restore.sh: the restore has not finished. Repeat the command" >&2' EXIT
    docker compose stop nginx node1 node2 node3
    for node in node1 node2 node3; do with_newest_image beside $node --step clear "$@"; done
    start node1 node2 node3
    docker compose exec -T node1 wkim-restore --step fill --checked "$backup" "$@"
    for node in node1 node2 node3; do docker compose exec -T $node wkim-restore --step open; done
    docker compose stop node1 node2 node3
    unset RESTORE_FROM
    start
    trap - EXIT
    echo "restore.sh: the cluster serves clients again"
    exit 0
}
restore "$@"
