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
"$tools/bin/wheel" unpack --dest $work/first $work/plain/*.whl
make -s build/wheel-server
cp build/wheel-server "$(echo $work/first/*/wkim/lib)/wkim-server"
"$tools/bin/wheel" pack --dest-dir $work/plain $work/first/*
PATH="$PWD/$tools/bin:$PATH"
auditwheel repair --wheel-dir $work $work/plain/*.whl
"$tools/bin/wheel" unpack --dest $work/files $work/*.whl
ls $work/files/*/wkim/lib/web/console/index.html >/dev/null || { echo "wheel: no console; run make web" >&2; exit 1; }
libs=$(echo $work/files/*/wkim.libs) licences=$(echo $work/files/*/*.dist-info)/licenses
sh pkgconfig/licences.sh "$licences" "$libs"/* libevent_core.a libsqlite3.a libstdc++.so.6
# Our copy of libstdc++ has the licence of Debian's, but the version of the compiler.
sed -i -E "s/^libstdc\+\+\.so\.6 (\S+) .*/libwkim-cxx.so \1 libstdc++ of GCC $(${CXX:-g++} -dumpfullversion)/" "$licences/BUNDLED"
set -- $work/files/*/wkim/lib/libwkim.so.0 $work/files/*/wkim/lib/wkim-server
sh pkgconfig/static_libstdcxx.sh build/lib/loop/private.o "$libs/libwkim-cxx.so" "$@" "$libs"/*
chmod -R u=rwX,go=rX $work/files
"$tools/bin/wheel" pack --dest-dir build/wheels $work/files/*
# auditwheel's tag also counts the versions of libstdc++, which the system no longer has to provide.
glibc=$(readelf --version-info "$@" "$libs"/* | sed -n 's/.*Name: GLIBC_2\.\([0-9]*\).*/\1/p' | sort -n | tail -1)
"$tools/bin/wheel" tags --remove --platform-tag "manylinux_2_${glibc}_$(uname -m)" build/wheels/*.whl
rm -r $work
ls -l build/wheels
