#!/bin/sh
# The Python package against build/libwkim.so: types, tests, README and examples.
# usage: bindings/python/test/run.sh [TEST]...      PYTHON names another interpreter
set -eu
cd "$(dirname "$0")/../../.."
build=$PWD/build/python
PYTHON=${PYTHON:-python3}
sh bindings/python/stage.sh build
if ! cmp -s test/lint/requirements.txt "$build/tools/requirements.txt"; then
    rm -rf "$build/tools"
    python3 -m pip install --quiet --disable-pip-version-check --target "$build/tools" -c test/lint/requirements.txt mypy
    cp test/lint/requirements.txt "$build/tools/"
fi
if ! cmp -s bindings/python/test/requirements.txt "$build/packages/requirements.txt"; then
    rm -rf "$build/packages"
    python3 -m pip install --quiet --disable-pip-version-check --target "$build/packages" \
        -r bindings/python/test/requirements.txt
    cp bindings/python/test/requirements.txt "$build/packages/"
fi
# As on a machine without a compiler.
rm -rf "$build/pure"
env PATH=/nonexistent CC= "$(python3 -c 'import sys; print(sys.executable)')" -m pip install --quiet \
    --disable-pip-version-check --no-compile --target "$build/pure" ./bindings/python
(cd test/sdk/go && go build -mod=readonly -o "$build/say" ./say)
(cd "$build" && PYTHONPATH=$build/tools:$build/packages python3 -m mypy --strict --cache-dir "$build/.mypy" wkim \
    ../../bindings/python/examples/*.py)
sh test/sdk/npm.sh
export SAY="$build/say" PYTHONPATH="$build:$build/packages"
exec sh test/network.sh "$PYTHON" bindings/python/test/test_wkim.py "$@"
