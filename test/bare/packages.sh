#!/bin/sh
# The packages, each kind alone in a fresh copy of this machine's Debian: the published JavaScript SDK
# chats through them.  Ends with "N passed, N failed".
# usage: test/bare/packages.sh FOLDER...      with *.deb and *.whl; needs root, debootstrap, Node.js, and
# build/plain-python, which make bare-packages installs
set -u
cd "$(dirname "$0")/../.." || exit 1
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
. test/bare/system.sh
debs=$(find "$@" -maxdepth 1 -name '*.deb') wheel=$(find "$@" -maxdepth 1 -name '*.whl')
install="apt-get install -y -q --no-install-recommends"

succeeds() {
    (inside "$1") >>"$log" 2>&1
}

# That of the server which has started last.
generated_token() {
    cat "$(find "$root/var/lib" "$root/root" "$root/srv" "$root/home" "$root/tmp" -name manager.token -exec ls -t {} + | head -1)"
}

gets_token() {
    $beside curl -fsS --noproxy '*' 127.0.0.1:5001/user/token -H "token: $(generated_token)" -d "{\"uid\":\"$1\",\"token\":\"any\",\"device_flag\":1}" >>"$log" 2>&1
}

# serves COMMAND [CHECK]: while COMMAND runs, in a network of its own, people chat and CHECK succeeds.
serves() {
    rm -f "$root/srv/started"
    inside "touch /srv/started; $1" "sh test/network.sh" >>"$log" 2>&1 &
    run=$!
    beside="nsenter -t $run -n"
    until_true "[ -f '$root/srv/started' ]" &&
        $beside timeout 120 sh -c 'until ss -ltn | grep -q ":5200 "; do sleep 0.2; done' &&
        gets_token anna && gets_token ben &&
        $beside node test/bare/chat.mjs ws://127.0.0.1:5200 >>"$log" 2>&1 &&
        (inside "${2:-true}" "$beside") >>"$log" 2>&1
    rc=$?
    kill -KILL "$run" 2>/dev/null
    wait "$run" 2>/dev/null
    return $rc
}

unit() {
    sed -n "s/^$1=//p" "$root/usr/lib/systemd/system/wkim.service"
}

# The compiler is this machine's; headers, flags and libraries are the packages'.
embeds() {
    libdir=$(dirname "$root"/usr/lib/*/libwkim.so)
    flags=$(PKG_CONFIG_LIBDIR=$libdir/pkgconfig PKG_CONFIG_SYSROOT_DIR=$root pkg-config --cflags --libs wkim) &&
        cc --sysroot="$root" examples/embed_node.c $flags -o "$root/srv/embed" >>"$log" 2>&1 &&
        succeeds "/srv/embed /srv/data"
}

[ -n "$debs" ] && [ -n "$wheel" ] || fail "no *.deb or no *.whl in $*: make deb wheel"
[ -d test/sdk/node_modules/ws ] || npm ci --prefix test/sdk --loglevel=error || fail "no SDK"
healthy=$(sed -n 's/^ \+CMD //p' pkgconfig/Dockerfile)
: >"$log"

make_root
cp $debs "$root/srv/"
step "wkim-server installs alone" succeeds "apt-get update -q; $install /srv/wkim-server_*.deb"
step "the unit's command, as its user: people chat, the image's health check passes" serves \
    "setpriv --reuid $(unit User) --regid $(unit User) --init-groups env -i $(unit Environment) $(unit ExecStart)" "$healthy"
printf 'time,from,to,text\n2024-01-02 11:00:00,anna,ben,Hello\n' >"$root/srv/chats.csv"
recommended=$(dpkg-deb --field "$root"/srv/wkim-server_*.deb Recommends | tr -d ,)
step "with the recommended packages, wkim-convert makes a bundle that the server imports" succeeds \
    "$install $recommended && wkim-convert table /srv/chats.csv --zone Europe/Berlin --out /srv/bundle &&
     zcat /srv/bundle/*.gz | grep 1704189600000 && wkim-server import /srv/bundle --set rootDir=/srv/imported"
step "purging keeps the data" succeeds "dpkg --purge wkim-server; [ ! -e /etc/wkim ] && ls /var/lib/wkim/*/data"
step "the library installs" succeeds "$install /srv/libwkim*.deb"
step "a program builds and runs with it" embeds

make_root
cp $wheel "$root/srv/"
cp -a build/plain-python "$root/srv/python" # Debian's Python is too old for the wheel
step "the wheel installs with nothing but Python" succeeds \
    "/srv/python/bin/python -m venv /srv/env; /srv/env/bin/pip install --no-index /srv/wkim-*.whl"
step "python -m wkim: people chat" serves "cd /srv; env/bin/python -m wkim"
finish
