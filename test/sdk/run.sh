#!/bin/sh
# Published client SDKs and our own codec against build/wkim-server; ends with "N passed, N failed".
# usage: test/sdk/run.sh [js|edit|rpc|easy|easyjs|group|go|versions|grpc|defaults|openapi]
set -eu
cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
SDK_BUILD="$root/build/test/sdk"
export SDK_BUILD
mkdir -p "$SDK_BUILD"
sh npm.sh
if [ ! -d "$SDK_BUILD/python/grpc" ] || [ requirements.txt -nt "$SDK_BUILD/python" ]; then
    rm -rf "$SDK_BUILD/python"
    python3 -m pip install --quiet --disable-pip-version-check --no-deps --target "$SDK_BUILD/python" \
        -r requirements.txt
    touch "$SDK_BUILD/python"
fi
if [ "${1:-group}" = group ]; then
    SDK_RUST=$(sh rust.sh)
    export SDK_RUST
fi
(cd go && go build -mod=readonly -o "$SDK_BUILD/gosdk" .)
${CC:-gcc} -std=gnu23 -O2 -g -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wvla -Werror \
    -I"$root/include" -o "$SDK_BUILD/versions" versions.c "$root/build/libwkim.a" -pthread \
    $(sed -n 's/^Libs.private: //p' "$root/pkgconfig/wkim.pc.in")
[ "${1:-}" != defaults ] || exec sh ../network.sh node run.mjs defaults
exec node run.mjs "$@"
