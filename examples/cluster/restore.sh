#!/bin/sh
# Replaces the cluster's data with a backup. See docs/operations/deployment.md#restore.
# usage: restore.sh [BACKUP | - | --restic [SNAPSHOT]] [OPTION...]      default: the newest one in ./backups
#
# Nothing changes before the backup is verified. From the step "clear" to the step "open", a node takes no
# connections from outside its container, whoever starts it. So this can end anywhere, and begin again.
set -eu

# The function is read whole before it runs, so Docker cannot take the rest of this file for its input.
restore() {
    cd -- "$(dirname -- "$0")"
    case " $* " in
        *' -h '* | *' --help '*) exec sed -n '2,3s/^# //p' restore.sh ;;
        *' - '*) ;;
        *) exec </dev/null ;;
    esac
    trap 'echo "restore.sh: nothing was changed" >&2' EXIT
    backup=$(NODE1_OCTET=99 docker compose run --rm -T node1 wkim-restore --step check "$@")
    exec </dev/null

    trap 'echo "restore.sh: the restore has not finished. Repeat the command" >&2' EXIT
    docker compose stop nginx node1 node2 node3
    for node in node1 node2 node3; do docker compose run --rm -T $node wkim-restore --step clear; done
    docker compose up -d --wait node1 node2 node3
    docker compose exec -T node1 wkim-restore --step fill --checked "$backup" "$@"
    for node in node1 node2 node3; do docker compose exec -T $node wkim-restore --step open; done
    docker compose restart node1 node2 node3
    docker compose up -d --wait
    trap - EXIT
    echo "restore.sh: the cluster serves clients again"
    exit 0
}
restore "$@"
