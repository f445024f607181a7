#!/bin/sh
# Makes a wheel that needs nothing but Python 3.15 and glibc, 2.34 when built on Debian 12: build/wheels.
# usage: bindings/python/wheel.sh
set -eu
cd "$(dirname "$0")/../.."
umask 022
export WKIM_NATIVE=1 LC_ALL=C.UTF-8 SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}"
tools=build/python-tools work=build/wheels/work
if ! cmp -s bindings/python/wheel.sh "$tools/wheel.sh"; then
    python3 -m venv --clear "$tools"
    "$tools/bin/pip" install --quiet --disable-pip-version-check auditwheel==6.8.2 patchelf==0.19.3.0 wheel==0.48.0
    cp bindings/python/wheel.sh "$tools/"
fi
rm -rf build/wheels build/python-wheel
"$tools/bin/pip" wheel --quiet --disable-pip-version-check --no-deps --wheel-dir $work/plain ./bindings/python
"$tools/bin/wheel" unpack --dest $work/older $work/plain/*.whl
make -s build/wheel-server
native=$(echo $work/older/*/wkim/lib)
cp build/wheel-server "$native/wkim-server"
rocksdb=$(ldd build/wheel-server | awk '/librocksdb/ { print $3 }')
mkdir $work/libs
cp -P "$rocksdb"* $work/libs/
python3 pkgconfig/older_libstdcxx.py "$native/libwkim.so.0" "$native/wkim-server" "$work/libs/$(basename "$(realpath "$rocksdb")")"
"$tools/bin/wheel" pack --dest-dir $work/plain $work/older/*
LD_LIBRARY_PATH=$PWD/$work/libs PATH="$PWD/$tools/bin:$PATH" auditwheel repair --wheel-dir $work $work/plain/*.whl
"$tools/bin/wheel" unpack --dest $work/files $work/*.whl
ls $work/files/*/wkim/lib/web/console/index.html >/dev/null || { echo "wheel: no console; run make web" >&2; exit 1; }
sh pkgconfig/licences.sh "$(echo $work/files/*/*.dist-info)/licenses" $work/files/*/wkim.libs/* libevent_core.a libsqlite3.a
chmod -R u=rwX,go=rX $work/files
"$tools/bin/wheel" pack --dest-dir build/wheels $work/files/*
rm -r $work
ls -l build/wheels
