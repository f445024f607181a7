#!/bin/sh
# The binary interface of libwkim.so: exported names, padding, headers that stand alone.
# usage: test/abi/run.sh [BUILD_DIR]            compare with lib/libwkim.map
#        test/abi/run.sh --update [BUILD_DIR]   put new calls into it
set -u
cd "$(dirname "$0")/../.." || exit 1
exec python3 test/abi/abi.py "$@"
