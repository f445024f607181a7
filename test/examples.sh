#!/bin/sh
# Runs the examples that were built against the installed tree (make examples), and one that is linked
# statically by what wkim.pc says.
# usage: test/examples.sh BUILD_DIR
set -u
build=$1
passed=0 failed=0
static=$(PKG_CONFIG_PATH=$build/stage/usr/lib/pkgconfig PKG_CONFIG_SYSROOT_DIR=$build/stage \
    pkg-config --static --cflags --libs wkim)
rm -f "$build/examples/static"
${CC:-cc} -static -s examples/embed_node.c $static -o "$build/examples/static" 2>&1 | grep -v 'warning\|in function'
for e in codec embed_node static feed_session simulate moderate as_user store; do
    dir=$(mktemp -d)
    if LD_LIBRARY_PATH="$build/stage/usr/lib" timeout 60 "$build/examples/$e" "$dir/data"; then
        echo "ok     examples/$e"
        passed=$((passed + 1))
    else
        echo "FAILED examples/$e"
        failed=$((failed + 1))
    fi
    rm -rf "$dir"
done
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
