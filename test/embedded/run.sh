#!/bin/sh
# Builds one example application and tests it.  usage: test/embedded/run.sh python|go
set -eu
cd "$(dirname "$0")/../.."
root=$PWD
build=$root/build/embedded
example=$root/examples/chat-$1
mkdir -p "$build"
sh test/sdk/npm.sh
if [ "$1" = python ]; then
    if ! cmp -s "$example/requirements.txt" "$build/packages/requirements.txt"; then
        rm -rf "$build/packages"
        python3 -m pip install --quiet --disable-pip-version-check --target "$build/packages" -r "$example/requirements.txt"
        cp "$example/requirements.txt" "$build/packages/"
    fi
    sh bindings/python/stage.sh build "$build/wkim"
    export PYTHONPATH="$build:$build/packages"
    set -- python3 "$example/app.py"
else
    # shellcheck source=/dev/null
    . bindings/go/env.sh
    (cd "$example" && go build -o "$build/chat-go" .)
    set -- "$build/chat-go"
fi
exec sh test/network.sh node test/embedded/chat.mjs "$example" "$@"
