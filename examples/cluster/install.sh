#!/bin/sh
# Gives a public cluster a folder of its own, outside the checkout. It starts and stops nothing. See docs/operations/compose.md.
# usage: install.sh FOLDER HOST      makes a new cluster, which clients reach at HOST
#        install.sh FOLDER           brings its files up to date, and keeps your edits. If FOLDER does not exist, the cluster that runs in this checkout moves there
#
# FOLDER/.shipped has the files as they came, so that an update can tell your edits from ours.
# All files are prepared in a draft, so a refusal changes nothing.
set -eu
here=$(realpath -- "$(dirname -- "$0")")
shipped='compose.yaml compose.haproxy.yaml compose.join.yaml compose.traefik.yaml nginx.conf haproxy.cfg traefik.yaml
prometheus.yml alerts.yml backup.sh restore.sh roll.sh wait.sh'

fail() { echo "install.sh: $*" >&2; exit 1; }

source_of() { if [ "$1" = alerts.yml ]; then echo ../monitoring/alerts.yml; else echo "./$1"; fi; }

# The copy has its own alert rules, and only its .env names the project.
adapt() { sed -e 's/\r$//' -e 's|\.\./monitoring/alerts\.yml|./alerts.yml|' -e '/^name: wkim /d'; }

# The proxy and Prometheus read their files as other users.
copy_files() {
    mkdir -p "$draft/.shipped"
    for file in $shipped; do
        adapt <"$here/$(source_of "$file")" >"$draft/$file"
        cp "$draft/$file" "$draft/.shipped/$file"
        case $file in *.sh) chmod 755 "$draft/$file" ;; *) chmod 644 "$draft/$file" ;; esac
    done
}

create() {
    case $1 in '' | *[!A-Za-z0-9.:[\]_-]*) fail "$1 is no host name" ;; esac
    [ ! -e "$folder" ] || fail "$folder exists. To update it, leave out the host"
    name=$(openssl rand -hex 4)
    manager=$(openssl rand -hex 32)
    join=$(openssl rand -hex 32)
    copy_files
    mkdir "$draft/backups"
    (umask 077 && printf '%s\n' "COMPOSE_PROJECT_NAME=wkim-$name" "PUBLIC_HOST=$1" "MANAGER_TOKEN=$manager" "JOIN_TOKEN=$join" >"$draft/.env")
    mv -T "$draft" "$folder"
}

update() {
    [ -d "$folder/.shipped" ] || fail "$folder is not a folder that this script has made"
    [ ! -e "$folder/compose.public.yaml" ] || shipped="$shipped compose.public.yaml"
    copy_files
    for file in $shipped; do
        if [ ! -e "$folder/$file" ] || [ ! -e "$folder/.shipped/$file" ]; then continue; fi
        diff3 -mE "$folder/$file" "$folder/.shipped/$file" "$draft/.shipped/$file" >"$draft/$file" && continue
        diff -u "$folder/.shipped/$file" "$folder/$file" >&2 || true
        fail "the new $file has changed where you have edited it, as shown above. Take that edit out, repeat this command, and make it again. Nothing was changed"
    done
    for file in $shipped; do
        cmp -s "$draft/$file" "$folder/$file" || { mv "$draft/$file" "$folder/$file" && echo "install.sh: updated $file"; }
        mv "$draft/.shipped/$file" "$folder/.shipped/$file"
    done
}

settings_in() (
    cd "$1"
    settings=$(docker compose --profile tools config)
    printf '%s\n' "$settings" | sed -E "s|(source: ).*/alerts\.yml\$|\1|; s|$1/||"
)

# The backups stay where they are, because they may be large, or on a disk that is mounted there. Links lead back from the
# checkout, so that the daily job keeps working until it is replaced.
move() {
    if [ ! -f "$here/.env" ] || [ -L "$here/.env" ]; then fail "$folder does not exist, and this checkout has no cluster. For a new one, add the host"; fi
    before=$(settings_in "$here")
    find "$here" -mindepth 1 -maxdepth 1 ! -name backups ! -name old ! -name install.sh ! -name .gitignore -exec cp -a -t "$draft" {} +
    shipped="$shipped compose.public.yaml"
    copy_files
    for file in $shipped; do # What differs from the commit is the operator's edit.
        if committed=$(git -C "$here" show "HEAD:$(source_of "$file")" 2>/dev/null); then
            printf '%s\n' "$committed" | adapt >"$draft/.shipped/$file"
        fi
    done
    ln -s "$here/backups" "$draft/backups"
    grep -q '^COMPOSE_PROJECT_NAME=' "$draft/.env" || sed -i "1i COMPOSE_PROJECT_NAME=$(printf '%s\n' "$before" | sed -n 's/^name: //p')" "$draft/.env"
    printf '%s\n' "$before" >"$draft/.before"
    settings_in "$draft" | diff "$draft/.before" - >&2 || fail "the cluster would get other settings in $folder, as shown above. Make those paths absolute. Nothing was changed"
    rm "$draft/.before"
    mv -T "$draft" "$folder"
    for file in .env restic.env; do
        [ ! -f "$here/$file" ] || [ -L "$here/$file" ] || ln -sf "$folder/$file" "$here/$file"
    done
    echo "install.sh: the cluster's folder is now $folder. Its backups are still in $here/backups"
}

case $#:${1:-} in
    [12]:[!-]*) ;;
    *) sed -n '2,4s/^# //p' "$0" && exit 64 ;;
esac
folder=$(realpath -m -- "$1")
case $folder/ in "$(realpath -- "$here/../..")"/*) fail "choose a folder outside the checkout" ;; esac
draft=$(mktemp -d "$folder.draft-XXXXXX")
trap 'rm -rf -- "$draft"' EXIT
if [ $# = 2 ]; then create "$2"; elif [ -e "$folder" ]; then update; else move; fi
