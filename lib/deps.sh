#!/bin/sh
# Finds out which of these Debian packages are missing, also on a system without dpkg.
# usage: lib/deps.sh check PACKAGE...      fails if one is missing, and names make deps
#        lib/deps.sh install PACKAGE...    installs the missing ones with apt-get
# CC, CXX, CFLAGS and LDFLAGS apply.  The packages in OPTIONAL are installed only together with missing ones.
set -u
CC=${CC:-cc} CXX=${CXX:-c++}

# "HEADER LIBRARY" of a development package.
library() {
    case $1 in
    libc6-dev) echo stdio.h m ;;
    libcjose-dev) echo cjose/cjose.h cjose ;;
    libcmocka-dev) echo cmocka.h cmocka ;;
    libcurl4-openssl-dev) echo curl/curl.h curl ;;
    libevent-dev) echo event2/bufferevent_ssl.h event_openssl ;;
    libjansson-dev) echo jansson.h jansson ;;
    libjemalloc-dev) echo jemalloc/jemalloc.h jemalloc ;;
    libnghttp2-dev) echo nghttp2/nghttp2.h nghttp2 ;;
    libpq-dev) echo libpq-fe.h pq ;;
    libprotobuf-c-dev) echo protobuf-c/protobuf-c.h protobuf-c ;;
    librocksdb-dev) echo rocksdb/c.h rocksdb ;;
    libsnappy-dev) echo snappy-c.h snappy ;;
    libsqlite3-dev) echo sqlite3.h sqlite3 ;;
    libssl-dev) echo openssl/ssl.h ssl ;;
    libutf8proc-dev) echo utf8proc.h utf8proc ;;
    libwebsockets-dev) echo libwebsockets.h websockets ;;
    libxxhash-dev) echo xxhash.h xxhash ;;
    libyaml-dev) echo yaml.h yaml ;;
    zlib1g-dev) echo zlib.h z ;;
    esac
}

# The program that stands for a package.
program() {
    case $1 in
    gcc) echo "${CC%% *}" ;;
    g++) echo "${CXX%% *}" ;;
    abigail-tools) echo abidiff ;;
    iproute2) echo ip ;;
    nftables) echo nft ;;
    protobuf-c-compiler) echo protoc-c ;;
    make | npm | openssl | pkg-config | python3) echo "$1" ;;
    esac
}

# Whether one program with the headers of these packages links with their libraries.
links() {
    source='#include <stdarg.h>\n#include <stddef.h>\n#include <stdint.h>\n#include <setjmp.h>\n' flags=
    for each; do
        pair=$(library "$each")
        [ -n "$pair" ] || continue
        source="$source#include <${pair% *}>\n" flags="$flags -l${pair#* }"
        [ "$each" != libpq-dev ] || flags="$flags $(pkg-config --cflags libpq 2>/dev/null)"
    done
    # shellcheck disable=SC2086 # lists of words
    [ -z "$flags" ] || printf '%bint main(void) { return 0; }\n' "$source" |
        $CC ${CFLAGS:-} -w -x c - -o "$scratch/probe" ${LDFLAGS:-} $flags 2>/dev/null
}

has() {
    if [ -n "$(library "$1")" ]; then
        $all_link || links "$1"
    elif [ -n "$(program "$1")" ]; then
        PATH=$PATH:/usr/sbin:/sbin command -v "$(program "$1")" >/dev/null
    elif [ "$1" = python3-jwt ] || [ "$1" = python3-cryptography ]; then
        /usr/bin/python3 -c "import ${1#python3-}" 2>/dev/null
    elif command -v "$1" >/dev/null; then
        true
    elif command -v dpkg-query >/dev/null; then
        # shellcheck disable=SC2016 # a field of dpkg
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
    else
        echo "cannot tell whether $1 is installed; going on" >&2
    fi
}

fail() {
    echo "$*" >&2
    exit 1
}

mode=$1 missing='' all_link=false
shift
scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
if links "$@"; then all_link=true; fi
for package; do
    has "$package" || missing="$missing $package"
done
[ -n "$missing" ] || exit 0

[ "$mode" = install ] || fail "missing packages (by their names in Debian):$missing
Run make deps to install them."
command -v apt-get >/dev/null || fail "there is no apt-get: install what Debian calls$missing"
as=
[ "$(id -u)" = 0 ] || as=${SUDO-sudo}
[ -z "$as" ] || command -v "${as%% *}" >/dev/null ||
    fail "there is no ${as%% *}, so do this as root first: apt-get install -y$missing"
echo "installing:$missing"
export DEBIAN_FRONTEND=noninteractive
# Steps of CI run side by side, so apt runs under a lock.
# shellcheck disable=SC2086 # lists of words
flock -o Makefile $as apt-get update -q &&
    flock -o Makefile $as apt-get install -y -q --no-install-recommends $missing ${OPTIONAL:-} || exit
# Only tests need Caddy, and they start their own.  Debian's package also starts one on port 80.
case "$missing " in
*" caddy "*) [ ! -d /run/systemd/system ] || $as systemctl disable --now caddy ;;
esac
