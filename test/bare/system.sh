# A fresh Debian $release in $root, and steps in it.  Sourced by run.sh and packages.sh.
unset MAKEFLAGS MFLAGS MAKELEVEL CI WERROR # what make was told here means nothing in there
place=$PWD/build/bare
root=$place/$release log=$place/$release.log
passed=0 failed=0

fail() {
    echo "bare: $*" >&2
    echo "0 passed, 1 failed"
    exit 1
}

# inside COMMAND [WRAPPER]: becomes a command in the root; what that started and mounted ends with it.
inside() {
    exec ${2:-} unshare --mount --pid --fork --kill-child sh -c '
        mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" || exit 1
        HOME=/srv DEBIAN_FRONTEND=noninteractive exec chroot "$0" sh -ec "$1"' "$root" "$1"
}

# A fresh system; the first one of a release is kept for the next time.
make_root() {
    mirror=${MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -1)}
    if [ ! -d "$root.base" ]; then
        rm -rf "$root.new"
        debootstrap --variant=minbase "$release" "$root.new" "$mirror" >"$log" 2>&1 || fail "debootstrap: see $log"
        mv "$root.new" "$root.base"
    fi
    rm -rf "$root"
    cp -a "$root.base" "$root"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io" # nobody needs it after a crash
    # How this machine reaches the network.
    apt-config dump | grep '^Acquire::' >"$root/etc/apt/apt.conf.d/99machine"
    cp -L /etc/resolv.conf "$root/etc/resolv.conf"
    mkdir -p "$root/usr/local/share/ca-certificates"
    cp -r /usr/local/share/ca-certificates/. "$root/usr/local/share/ca-certificates/" 2>/dev/null
}

# Waits until a command succeeds, as long as process $run runs.
until_true() {
    while ! sh -c "$1" >/dev/null 2>&1; do
        kill -0 "$run" 2>/dev/null || return 1
        sleep 0.2
    done
}

step() {
    name=$1
    shift
    if "$@"; then
        passed=$((passed + 1))
        echo "ok      $name"
    else
        failed=$((failed + 1))
        echo "FAILED  $name: see $log"
        tail -30 "$log"
    fi
}

finish() {
    rm -rf "$root"
    echo "$passed passed, $failed failed"
    [ "$failed" = 0 ]
}

[ "$(id -u)" = 0 ] || fail "needs root"
command -v debootstrap >/dev/null || fail "needs debootstrap"
mkdir -p "$place"
