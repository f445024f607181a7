#!/bin/bash
# Entry point of the image. Finds the mounted data and configuration, gives the data to the user wkim,
# and runs the server as that user. Takes the arguments of wkim-server.
set -eu

server=/usr/bin/wkim-server
own=/var/lib/wkim/wukongim
compatible=/root/wukongim

warn() { echo "wkim-server: $*" >&2; }
fail() { warn "$*"; exit 78; }
in_volume() { [ "$(findmnt --first-only --noheadings --output TARGET --target "$1")" != / ]; }
setting() { sed -n "s/  # default\$//; s/^$1: //p" <<<"$settings"; }

# Collects the arguments that can change the server's directories.
read_arguments() {
    config='' overrides=()
    while [ $# -gt 0 ]; do
        case ${1,,} in
            -c | --config) config=${2:-} ;;
            --config=*) config=${1#*=} ;;
            --set | --join) overrides+=("$1" "${2:-}") ;;
            --set=* | --join=*) overrides+=("$1") ;;
        esac
        shift
    done
}

find_config() {
    local given=$config file
    for file in {"$compatible","$own",/var/lib/wkim,/etc/wkim,/home}/wk.yaml; do
        if [ -d "$file" ]; then
            fail "$file is a directory: check that the mounted file exists on the host"
        elif [ -d "${file%/*}" ] && [ ! -x "${file%/*}" ] && in_volume "${file%/*}"; then
            fail "user $(id -u) cannot read ${file%/*}: change its owner"
        elif [ ! -s "$file" ] || [ "$file" -ef "$config" ]; then
            continue
        elif [ -z "$config" ]; then
            config=$file
        elif [ -s "$given" ]; then
            warn "using $given from --config instead of $file"
        else
            fail "$config would hide $file: remove one, or choose with --config"
        fi
    done
}

# Only volumes and empty directories change their owner, never the files of the image.
own_directory() {
    mkdir -p -- "$1" || return
    if in_volume "$1" || [ -z "$(ls -A -- "$1")" ]; then
        # A configuration file that the server can read stays editable by its owner on the host.
        find "$(realpath -- "$1")" -xdev ! -user wkim -writable ! \( -name wk.yaml -perm -o=r \) \
            -execdir chown --no-dereference wkim:wkim {} +
    fi
}

read_arguments "$@"
find_config
options=()
[ -z "$config" ] || options=(--config "$config")

# The default rootDir is $HOME/wukongim, so a configured rootDir still wins.
if [ -d $compatible/data ] || { [ -d $compatible ] && in_volume $compatible; }; then
    export HOME=${compatible%/*}
fi

# The server itself reports an invalid configuration.
settings=$($server check-config -v -i "${options[@]}" "${overrides[@]}" 2>/dev/null) || true
root=$(setting rootDir) data=$(setting dataDir) logs=$(setting logger.dir)
[[ $logs = /* ]] || logs=$root/$logs

if grep -qx "rootDir: $compatible  # default" <<<"$settings" && [ -d $own/data ] && [ ! $own/data -ef "$data" ]; then
    fail "$compatible is mounted, but $own has data: choose one with WK_ROOTDIR"
fi

as_wkim=()
if [ "$(id -u)" = 0 ]; then
    as_wkim=(setpriv --reuid wkim --regid wkim --init-groups --no-new-privs)
    "${as_wkim[@]}" true || fail "cannot switch to the user wkim: start the container with --user 10001:10001"
    for directory in /var/lib/wkim $compatible; do
        if [ -w "$directory" ]; then
            chown wkim:wkim "$directory" || warn "cannot give $directory to user 10001"
        fi
    done
    if [ -n "$root" ]; then
        for directory in "$root" "$data" "$logs" "$(setting backup.dir)"; do
            own_directory "$directory" || warn "cannot give $directory to user 10001"
        done
    fi
fi
if [ -d "$data" ] && ! in_volume "$data"; then
    warn "$(realpath -- "$data") is not in a volume: its data is lost when the container is removed"
fi

exec "${as_wkim[@]}" $server "${options[@]}" "$@"
