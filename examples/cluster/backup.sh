#!/bin/sh
# The daily job. It backs up into ./backups, or into restic. See docs/operations/compose.md#back-up.
# usage: backup.sh [--restic] [KEEP]      keeps the newest 7 by default
#
# The job runs in a new container, which mounts the folder anew. The cluster's verdict shows every failure.
set -eu
cd -- "$(dirname -- "$0")"
exec </dev/null

restic=''
[ "${1:-}" != --restic ] || { restic=1 && shift; }
keep=${1:-7}
case $#:$keep in
    [2-9]:* | *:0* | *:*[!0-9]*) sed -n '2,3s/^# //p' backup.sh && exit 64 ;;
esac

fail() {
    echo "backup.sh: $1" >&2
    for node in node1 node2 node3; do
        if docker compose exec -T $node wkim-backup --failed "$1"; then break; fi
    done
    exit 1
}

# Any node can back up the whole cluster. The exit status 3 says that the job has run, and has told the nodes why it failed.
# A node that rejects the job's token has been told nothing.
# shellcheck disable=SC2016
job='for node in node1 node2 node3; do
    wkim-backup --set "httpAddr=$node:5001" "$@" && exit
    code=$?
    wkim-server status --set "httpAddr=$node:5001" >/dev/null 2>&1
    [ $? = 2 ] || [ $code != 1 ] || told=3
done
exit "${told:-$code}"'
if [ -n "$restic" ]; then set -- --restic; else set -- /backups "$keep"; fi

[ -d backups ] || fail "the folder $PWD/backups is missing"
docker compose run --rm -T --entrypoint sh backup -c "$job" sh "$@" && code=0 || code=$?
[ "$code" != 3 ] || exit 1
[ "$code" = 0 ] || fail "the container of the backup job has failed with status $code"

# shellcheck disable=SC2016
forget='wkim-server restic forget --host "${RESTIC_HOST:-wkim}" --keep-last "$1" --keep-tag wkim-last-copy --prune'
[ -z "$restic" ] || docker compose run --rm -T --entrypoint sh backup -c "$forget" sh "$keep" || fail "restic has not removed the old snapshots"
