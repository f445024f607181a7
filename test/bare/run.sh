#!/bin/sh
# The README on a bare machine: a fresh Debian, its commands word by word, then make check.
# The demo is opened from outside by a browser.  Ends with "N passed, N failed".
# usage: test/bare/run.sh [bookworm|trixie]                  needs root, debootstrap, Node.js, Chromium
set -u
cd "$(dirname "$0")/../.." || exit 1
release=${1:-trixie}
. test/bare/system.sh

# The commands of a chapter of the README.
lines_of() {
    awk -v chapter="## $1" '/^## / { on = $0 == chapter } /^```/ { sh = on && $0 == "```sh"; next } sh' README.md
}

# make dev with nothing configured; the seconds of a newcomer are told, nothing depends on them.
first_minutes() {
    lines=$(lines_of Run | sed '/make dev/d')
    (inside "apt-get update -q; $lines") >"$log" 2>&1 || return 1
    inside "cd /srv/libwkim; make dev" >>"$log" 2>&1 &
    run=$!
    until_true "grep -q '^building wkim-server' '$log'" && from=$(date +%s) &&
        until_true "grep -q '^Ctrl-C stops it' '$log'" || return 1
    link=$(awk '$1 == "Chat" { print $2 }' "$log")
    echo "        $(($(date +%s) - from)) s after the packages: the server runs and names $link"
    sh test/browser/run.sh dev.mjs "$link" >>"$log" 2>&1
    rc=$?
    kill -KILL "$run" # unshare blocks the other signals; all it started ends with it
    wait "$run" 2>/dev/null
    return $rc
}

whole_page() {
    (inside "apt-get install -y -q python3 && cd /srv/libwkim && python3 test/guides/guides.py README.md") >>"$log" 2>&1 &&
        (inside "cd /; wkim-server check-config --config /usr/local/etc/wkim/wk.yaml") >>"$log" 2>&1
}

check() {
    (inside "cd /srv/libwkim; make check") >>"$log" 2>&1
    rc=$?
    echo "        $(grep -E '^[0-9]+ passed, [0-9]+ failed' "$log" | tail -1)"
    return $rc
}

for port in 5001 5100 5172 5200 5300 5400; do
    ! curl -s "telnet://127.0.0.1:$port" -m 1 </dev/null >/dev/null 2>&1 || fail "port $port is in use"
done
make_root
git clone -q --no-hardlinks . "$root/srv/libwkim" || fail "no clone"
echo "$release"
step "make dev: the link that it prints leads to the pictured page" first_minutes
step "every command of README.md" whole_page
[ "${CHECK:-1}" = 0 ] || step "make check" check
finish
