#!/bin/sh
# The Python package against build/libwkim.so: types, tests, README and examples.
# usage: bindings/python/test/run.sh [TEST]...      PYTHON names another interpreter
set -eu
cd "$(dirname "$0")/../../.."
build=$PWD/build/python
PYTHON=${PYTHON:-python3}
sh bindings/python/stage.sh build
if [ ! -d "$build/tools/mypy" ]; then
    python3 -m pip install --quiet --disable-pip-version-check --target "$build/tools" mypy==1.15.0
fi
(cd test/sdk/go && go build -mod=readonly -o "$build/say" ./say)
(cd "$build" && PYTHONPATH=$build/tools python3 -m mypy --strict --cache-dir "$build/.mypy" wkim \
    ../../bindings/python/examples/*.py)
sh test/sdk/npm.sh
export SAY="$build/say" PYTHONPATH="$build"
exec sh test/network.sh "$PYTHON" bindings/python/test/test_wkim.py "$@"
