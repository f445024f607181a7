#!/bin/sh
# Builds all packages from a fresh clone of HEAD, so that nothing uncommitted or stale gets in.
# usage: pkgconfig/release.sh sign KEY     build/release, with checksums signed by that GnuPG key
#        pkgconfig/release.sh compare      two builds must be equal; they stay in build/reproducible
set -eu
cd "$(dirname "$0")/.."
commit=$(git rev-parse HEAD)

# build FOLDER
build() {
    source=$PWD/$1.source
    rm -rf "$1" "$source"
    git clone -q --no-checkout . "$source"
    git -C "$source" checkout -q --detach "$commit"
    CFLAGS="${CFLAGS:-} -ffile-prefix-map=$source=." CXXFLAGS="${CXXFLAGS:-} -ffile-prefix-map=$source=." \
        make -s -C "$source" deb archive wheel dist
    [ -f "$source/build/from-v3-data" ] || { echo "release: the packages need Go" >&2 && exit 1; }
    mkdir "$1"
    mv "$source"/build/deb/*.deb "$source"/build/wheels/*.whl "$source"/build/archive/* "$source"/build/*.tar.gz "$1"
    rm -rf "$source"
    (cd "$1" && sha256sum -- *.deb *.whl *.tar.gz >SHA256SUMS)
}

git diff --quiet HEAD || echo "release: changes that are not committed are left out"
case ${1:-} in
sign)
    if [ -z "${2:-}" ] || ! gpg --list-secret-keys "$2" >/dev/null 2>&1; then
        echo "release: KEY='${2:-}' is no secret key; gpg --list-secret-keys shows yours" >&2
        exit 1
    fi
    build build/release
    gpg --local-user "$2" --armor --detach-sign build/release/SHA256SUMS
    gpg --verify build/release/SHA256SUMS.asc build/release/SHA256SUMS
    ls -l build/release
    ;;
compare)
    build build/reproducible/first
    umask 077
    export TZ=CST-8 CCACHE_DISABLE=1
    build build/reproducible/second
    if ! diff -r build/reproducible/first build/reproducible/second; then
        echo "0 passed, 1 failed"
        exit 1
    fi
    echo "$(wc -l <build/reproducible/first/SHA256SUMS) passed, 0 failed"
    ;;
*)
    echo "usage: release.sh sign KEY | compare" >&2
    exit 2
    ;;
esac
