#!/bin/sh
# Runs guides.py on pages in a copy of this machine that starts for it: real services, free default
# ports, and nothing stays.  usage: test/guides/run.sh [PAGE...]           (default: all pages)
set -u
cd "$(dirname "$0")/../.." || exit 1
if [ $# = 0 ]; then
    for page in README.md README.zh-CN.md examples/*/README.md; do
        case $page in
        examples/chat-*) ;; # they download packages: make embedded runs them
        examples/flask/*) ;; # likewise: make bindings runs its two layouts
        examples/ai-bot/*) ;; # likewise: make bindings runs it against a mock
        examples/react/*) ;; # likewise: make app runs its page in Chromium
        examples/app/*) ;; # likewise: make guides
        examples/spring/*) ;; # likewise: make generated-clients
        *) set -- "$@" "$page" ;;
        esac
    done
fi
if [ "$(id -u)" != 0 ] || ! command -v systemd-nspawn >/dev/null; then
    exec python3 test/runner/results.py skip "root and systemd-nspawn are needed for the commands of $*"
fi
place=$PWD/build/guides
home=/srv/libwkim
mkdir -p "$place/root"
rm -f "$place/log"

# The copy has no network: what the pages install waits in the caches of apt and npm.
fetch() {
    apt-get update -q || return 1
    sed -n 's/^apt-get install -y \([^#]*\).*/\1/p' "$@" | sort -u | while read -r packages; do
        # shellcheck disable=SC2086
        apt-get install -y -q --download-only $packages || return 1
    done || return 1
    rm -rf "$place/npm"
    mkdir "$place/npm" && cp examples/javascript/package*.json "$place/npm/" &&
        npm install --prefix "$place/npm" --loglevel=error
}
fetch "$@" >"$place/fetch.log" 2>&1 || { tail -20 "$place/fetch.log"; echo "0 passed, 1 failed"; exit 1; }

# The variables of this shell go along, those of a server do not.
{
    export -p | grep -v '^export WK_'
    echo "export npm_config_offline=true DEBIAN_FRONTEND=noninteractive"
    echo "cd $home && rm -rf build/run build/dev build/dev-3-nodes"
    echo "exec python3 test/guides/guides.py $* >/srv/guides/log 2>&1"
} >"$place/inside.sh"
# Tools may lie in /tmp: it is neither hidden nor emptied at the start.
export SYSTEMD_NSPAWN_TMPFS_TMP=0
flags=
[ -d /run/systemd/system ] || flags="--register=no --keep-unit"
unshare -m sh -c 'mount --make-rprivate / && mount --bind / "$1/root" && shift && exec "$@"' sh "$place" \
    timeout -k 10 1800 systemd-nspawn -q -D "$place/root" -M "wkim-$$" --volatile=overlay --private-network \
    --link-journal=no $flags --overlay="$PWD::$home" --bind="$place:/srv/guides" \
    --console=pipe -b systemd.mask=systemd-tmpfiles-setup.service \
    "systemd.run=\"/bin/sh /srv/guides/inside.sh\"" </dev/null >"$place/console.log" 2>&1
rc=$?
if [ -s "$place/log" ]; then cat "$place/log"; else tail -30 "$place/console.log"; fi
exit $rc
