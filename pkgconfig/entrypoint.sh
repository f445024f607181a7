#!/bin/bash
# Entry point of the image, installed under the name of each of its programs. Containers mount their
# data and configuration in several places, and start as root. This script finds those mounts, gives the
# data to the server's user, and runs the real program as that user. A command that is run beside the
# server gets the server's configuration and user. The script warns if a result is not in a volume,
# and refuses such a backup job.
set -eu

server=/usr/bin/wkim-server
own=/var/lib/wkim/wukongim
compatible=/root/wukongim

warn() { echo "$program: $*" >&2; }
fail() { warn "$*"; exit 78; }
in_volume() { [ "$(findmnt --first-only --noheadings --output TARGET --target "$1")" != / ]; }
setting() { sed -n "s/  # default\$//; s/^$1: //p" <<<"$settings"; }
keeps_files() { [ "$command" = server ] && [ -n "$files" ] && [ -z "$(setting files.s3.publicUrl)" ]; }

# Finds the command, and the arguments that say which directories it uses.
read_arguments() {
    local flag value
    config='' overrides=() words=() out='' data_option='' online='' dry_run='' listen='' newest='' uses_restic=''
    while [ $# -gt 0 ]; do
        flag=${1%%=*} value=${1#*=}
        case ${1,,} in
            --) break ;;
            -c | --config | --set | --join | --listen | --mode | --out | --data | --from-v2 | --since | --skip-seq | --timeout | --failed)
                value=${2:-}
                [ $# = 1 ] || shift ;;
            -?*) ;;
            *) flag='' && words+=("$1") ;;
        esac
        case ${flag,,} in
            -c | --config) config=$value ;;
            --set | --join | --mode) overrides+=("$flag" "$value") ;;
            --listen) listen=$value ;;
            --out) out=$value ;;
            --data) data_option=$value ;;
            --online) online=1 ;;
            --dry-run) dry_run=1 ;;
            --newest) newest=1 ;;
            --restic) uses_restic=1 ;;
        esac
        shift
    done
}

# Under `docker exec`, reads the arguments and the user of the server that the container was started for.
read_running_server() {
    local arguments i
    server_command='' server_config='' server_overrides=() user=wkim group=wkim
    [ $$ != 1 ] && [ $PPID != 1 ] && [ -r /proc/1/cmdline ] || return 0
    mapfile -d '' arguments </proc/1/cmdline
    for i in "${!arguments[@]}"; do # with `docker run --init`, the server's name is not the first
        [ "${arguments[i]##*/}" = wkim-server ] || continue
        read_arguments "${arguments[@]:i+1}"
        server_command=${words[0]:-} server_config=$config server_overrides=("${overrides[@]}")
        [ "$(stat -c %u /proc/1)" = 0 ] || user=$(stat -c %u /proc/1) group=$(stat -c %g /proc/1)
        break
    done
}

find_config() {
    local given=$config file
    for file in {"$compatible","$own",/var/lib/wkim,/etc/wkim,/home}/wk.yaml; do
        if [ -d "$file" ]; then
            fail "$file is a directory: check that the mounted file exists on the host"
        elif [ -d "${file%/*}" ] && [ ! -x "${file%/*}" ] && in_volume "${file%/*}"; then
            fail "user $(id -u) cannot read ${file%/*}: change its owner, or start the container with its --user"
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

# Sets the options that select the server's configuration, and the directories that it names.
read_settings() {
    if [ "$command" != init ] && { [ -z "$config" ] || [ "$config" -ef "$server_config" ]; }; then
        config=$server_config options=("${server_overrides[@]}")
    fi
    # A development server may still be in this script, and then its arguments do not name its folder yet.
    [ "$server_command" != dev ] || options=(--set "rootDir=${WK_ROOTDIR:-$volume/dev}" "${options[@]}")
    find_config
    [ -z "$config" ] || options+=(--config "$config")

    # The default rootDir is $HOME/wukongim, so a configured rootDir still wins.
    if [ -d $compatible/data ] || { [ -d $compatible ] && in_volume $compatible; }; then
        export HOME=${compatible%/*}
    fi

    # The server itself reports an invalid configuration. But its user may be unable to see WuKongIM's data.
    if ! settings=$($server check-config -v -i "${options[@]}" "${overrides[@]}" 2>&1); then
        if [ "$command" = server ] && grep '^config: .* holds the data of .*WuKongIM' <<<"$settings" >&2; then
            exit 78
        fi
        settings=''
    fi
    root=$(setting rootDir) data=$(setting dataDir) logs=$(setting logger.dir)
    [[ $logs = /* ]] || logs=$root/$logs
    files=$(setting files.dir)
    [[ -z $files || $files = /* ]] || files=$root/$files

    if grep -qx "rootDir: $compatible  # default" <<<"$settings" && [ -d $own/data ] && [ ! $own/data -ef "$data" ]; then
        fail "$compatible is mounted, but $own has data: choose one with WK_ROOTDIR"
    fi
}

# A development server writes its own configuration, in a folder apart from the data of a real one.
read_dev_settings() {
    find_config
    [ -z "$config" ] || warn "dev does not read $config: use --set"
    options=(--set "rootDir=${WK_ROOTDIR:-$volume/dev}")
    settings=$($server check-config -v "${options[@]}" "${overrides[@]}" 2>&1) || settings=''
    root=$(setting rootDir)
    [ "$(id -u)" != 0 ] || [ -z "$root" ] || own_directory "$root" || warn "cannot give $root to user $user"
}

# Where `init` cannot write into the working directory, it writes where the server will look.
place_new_config() {
    [ -z "$config$out" ] && ! "${as_user[@]}" test -w . || return 0
    out=$volume options+=(--out "$volume")
}

# Only volumes and empty directories change their owner, never the files of the image.
# There may be millions of attachments, so their folder and its copies in backups are left out.
own_directory() {
    local skipped=(-path '*/auto-*Z/files' -o -path '*/.unfinished/files')
    [ ! -d "$files" ] || [ "$files" -ef "$1" ] || skipped+=(-o -samefile "$files")
    mkdir -p -- "$1" || return
    if in_volume "$1" || [ -z "$(ls -A -- "$1")" ]; then
        # A configuration file that the server can read stays editable by its owner on the host.
        find "$(realpath -- "$1")" -xdev -type d \( "${skipped[@]}" \) -prune -o \
            ! -user "$user" -writable ! \( -name wk.yaml -perm -o=r \) \
            -execdir chown --no-dereference "$user:$group" {} +
    fi
}

can_write_files() { "${as_user[@]}" sh -c '[ -w "$1" ] && { [ ! -e "$1/meta" ] || [ -w "$1/meta" ]; }' sh "$files"; }

# A share may refuse chown and still be writable. The folder is walked only when it is new to the server's user.
own_files() {
    mkdir -p -- "$files" || return
    can_write_files || { own_directory "$files" && can_write_files; }
}

own_directories() {
    local directory
    for directory in /var/lib/wkim $compatible; do
        if [ -w "$directory" ]; then
            chown "$user:$group" "$directory" || warn "cannot give $directory to user $user"
        fi
    done
    # Root may have brought the configuration back into the volume.
    if [ -n "$config" ] && [ "${config%/*}" = /var/lib/wkim ]; then
        find "$config" ! -user "$user" ! -perm -o=r -writable -exec chown --no-dereference "$user:$group" {} +
    fi
    if [ -n "$root" ]; then
        for directory in "$root" "$data" "$logs" "$(setting backup.dir)"; do
            own_directory "$directory" || warn "cannot give $directory to user $user"
        done
    fi
    if keeps_files; then
        own_files || warn "user $user cannot write attachments to $files"
    fi
}

choose_user() {
    local keep_access=(--securebits +no_setuid_fixup --inh-caps +dac_override --ambient-caps +dac_override)
    as_user=(setpriv --reuid "$user" --regid "$group" --clear-groups --no-new-privs)
    "${as_user[@]}" true 2>/dev/null ||
        fail "cannot switch to the user $user, as under --cap-drop ALL: start the container with --user 10001:10001"
    # These commands use old data, backups and bundles in mounts that belong to root or to a user of the
    # host. They keep root's access to files, so that those mounts need not change their owner.
    case $command in
        import | export | restore | check-backup | wkim-backup | wkim-restore | wkim-from-v3 | wkim-convert | restic)
            if "${as_user[@]}" "${keep_access[@]}" true 2>/dev/null; then
                as_user+=("${keep_access[@]}")
            fi ;;
    esac
}

# Prints restic's repository if it is a folder. Its options win over its variables.
restic_folder() {
    local repository=${RESTIC_REPOSITORY:-} file=${RESTIC_REPOSITORY_FILE:-}
    while [ $# -gt 0 ]; do
        case $1 in
            -r | --repo) repository=${2:-} ;;
            --repo=* | -r=*) repository=${1#*=} ;;
            -r?*) repository=${1#-r} ;;
            --repository-file) file=${2:-} ;;
            --repository-file=*) file=${1#*=} ;;
        esac
        shift
    done
    [ -n "$repository" ] || [ ! -r "$file" ] || repository=$(<"$file")
    if [[ $repository = local:* || ! $repository =~ ^[a-z0-9]+: ]]; then echo "${repository#local:}"; fi
}

# Prints where the command leaves its result, if it has one.
result_path() {
    [ -z "$dry_run$newest" ] || return 0
    case $command in
        server | import | wkim-restore) echo "$data" ;;
        restore) [ -n "$online" ] || echo "${data_option:-$data}" ;;
        dev) echo "$root" ;;
        init | export | wkim-from-v3 | wkim-convert) echo "$out" ;;
        backup) [ "${words[1]:-}" = - ] || setting backup.dir ;;
        wkim-backup) if [ -n "$uses_restic" ]; then restic_folder "$@"; else echo "${words[0]:-}"; fi ;;
        restic) restic_folder "$@" ;;
    esac
}

warn_if_not_kept() {
    local path existing place
    path=$(realpath -m -- "$1") existing=$path
    while [ ! -e "$existing" ]; do existing=$(dirname -- "$existing"); done
    case $(findmnt --first-only --noheadings --raw --output TARGET,FSTYPE,FSROOT --target "$existing") in
        '/ '* | *' tmpfs /' | *kubernetes.io~empty-dir*) place='not in a volume' ;;
        */volumes/$(printf '[0-9a-f]%.0s' {1..64})/_data) place='in an anonymous volume' ;;
        *) return 0 ;;
    esac
    warn "$path is $place: its data is lost when the container is removed"
    export WKIM_NOT_KEPT=$path
}

# A job that succeeded into the container would silence the alerts, and its backups would go with the next upgrade.
refuse_job() {
    local reason="$WKIM_NOT_KEPT lies inside the container, so no backup was made. Mount a folder of the host, as at /backups, and use a path in it"
    warn "$reason"
    [ "$command" = restic ] || "${as_user[@]}" /usr/bin/wkim-backup "${options[@]}" "${overrides[@]}" --failed "$reason" || true
    exit 1
}

# wkim-restore has moved the data aside, and has not yet replaced it. Only its own commands may reach the server.
keep_closed() {
    local key address reason="a restore has not finished: repeat it (docs/operations/docker.md#if-a-restore-fails)"
    case $command in
        status | backup | wkim-backup) [ -n "$newest" ] || { warn "$reason" && exit 1; } ;;
        server)
            warn "the server listens only inside its container, because $reason"
            closed+=(--set storage.requireDataDir=false)
            for key in addr tlsAddr wsAddr wssAddr httpAddr manager.addr demo.addr clientApi.addr; do
                address=$(setting $key)
                [[ ! $address =~ ^([a-z]+://)?.*(:[0-9]+.*)$ ]] || closed+=(--set "$key=${BASH_REMATCH[1]}127.0.0.1${BASH_REMATCH[2]}")
            done ;;
    esac
}

program=${0##*/}
case ${1:-} in
    wkim-server | wkim-backup | wkim-restore | wkim-from-v3 | wkim-convert | wkim-compare | wkim-capacity | wkload | restic) program=$1 && shift ;;
esac
read_running_server
read_arguments "$@"
command=$program
[ "$program" != wkim-server ] || command=${words[0]:-server}

as_user=() options=() closed=() settings='' root='' data='' files=''
[ "$(id -u)" != 0 ] || choose_user
volume=${own%/*}
if [ -d $compatible ] && in_volume $compatible; then volume=$compatible; fi
if [ "$command" = dev ]; then
    [ "$(id -u)" != 0 ] || own_directories
    read_dev_settings
else
    [[ ! $program =~ ^wkim-(server|backup|restore)$ ]] || read_settings
    # A development server would refuse a folder in which a command beside it has made anything first.
    [ "$(id -u)" != 0 ] || [ "$server_command" = dev ] || own_directories
fi
[ "$command" != init ] || place_new_config
[ -z "$root" ] || [ ! -e "$root/RESTORE_PENDING" ] || keep_closed
if [[ $command =~ ^(dev|init)$ && -z $listen ]]; then
    warn "ports on the container's loopback cannot be published: to publish them, add --listen 0.0.0.0"
fi
if keeps_files; then (warn_if_not_kept "$files"); fi
result=$(result_path "$@")
[ -z "$result" ] || warn_if_not_kept "$result"
[[ -z ${WKIM_NOT_KEPT:-} || ! $command =~ ^(wkim-backup|restic)$ ]] || refuse_job

# Our options come before the caller's, which therefore win, except over those that keep the server closed.
exec "${as_user[@]}" "/usr/bin/$program" "${options[@]}" "$@" "${closed[@]}"
