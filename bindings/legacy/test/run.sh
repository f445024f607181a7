#!/bin/sh
# usage: bindings/legacy/test/run.sh DESTDIR      (of an installation with PREFIX=/usr; make legacy)
set -u
export PKG_CONFIG_PATH="$1/usr/lib/pkgconfig" PKG_CONFIG_SYSROOT_DIR="$1" LD_LIBRARY_PATH="$1/usr/lib"
build="$CC -std=gnu11 -D_GNU_SOURCE -g -Wall -Wextra -Werror -Itest/support -o '$1/test_meanings' \
    bindings/legacy/test/test_meanings.c test/support/tmpdir.c $(pkg-config --cflags --libs wkim-legacy) -lcmocka"
sh -c "$build" || exit 1
exec sh test/suites.sh "python3 bindings/legacy/test/test_release.py" "sh test/run.sh '$1/test_meanings'"
