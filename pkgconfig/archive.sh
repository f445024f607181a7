#!/bin/sh
# Makes BUILD/archive/wkim-server-VERSION-linux-CPU.tar.gz, which needs nothing but a kernel.
# usage: pkgconfig/archive.sh BUILD VERSION      CC, STRIP and SYSROOT apply
#
#   bin/wkim-server       launcher.c
#   libexec/wkim-server   glibc's loader, under the name that ps and `wkim-server stop` expect
#   lib/                  the program and all its libraries, glibc included
set -eu
umask 022
cd "$(dirname "$0")/.."
build=$1 multiarch=$($CC -print-multiarch)
name=wkim-server-$2-linux-${multiarch%%-*}
tree=$build/archive/$name

# Copies what a file needs, and what that needs.
bundle() {
    for library in $(readelf -d "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do
        [ ! -e "$tree/lib/$library" ] || continue
        file=${SYSROOT:-}/usr/lib/$multiarch/$library
        [ -e "$file" ] || file=${SYSROOT:-}/lib/$multiarch/$library
        cp -L "$file" "$tree/lib/"
        bundle "$file"
    done
}

rm -rf "$build/archive"
mkdir -p "$tree/bin" "$tree/lib" "$tree/libexec" "$tree/share/wkim"
bundle "$build/wkim-server"
# A preloaded library or a name service module may need any part of glibc, and the host's would not fit.
export DPKG_ADMINDIR="${SYSROOT:-}/var/lib/dpkg"
glibc=$(dpkg-query -S "*/$multiarch/libc.so.6" | sed -n '/^diversion/d; s/: .*//p' | head -1)
parts=$(dpkg-query -L "$glibc" | grep "/$multiarch/lib[^/]*\.so[.0-9]*$")
for part in $parts; do
    cp -L "$part" "$tree/lib/" # the lists of a sysroot include its path
done
sh pkgconfig/licences.sh "$tree/licenses" "$tree"/lib/*
mv "$tree"/lib/ld-linux* "$tree/libexec/wkim-server"
$STRIP -o "$tree/lib/wkim-server" "$build/wkim-server"
$STRIP -o "$tree/bin/wkim-server" "$build/launcher"
cp server/tools/wkim-backup "$tree/bin/"
cp server/tools/from_v3.py "$tree/bin/wkim-from-v3"
cp server/tools/compare.py "$tree/bin/wkim-compare"
install -m 755 server/tools/convert.py "$tree/bin/wkim-convert"
install -m 755 server/tools/setup_server.py "$tree/bin/wkim-setup"
install -D -m 644 -t "$tree/share/wkim/wkim_setup" server/tools/wkim_setup/*.py
install -m 644 examples/caddy/Caddyfile examples/monitoring/alerts.yml "$tree/share/wkim/"
for unit in pkgconfig/systemd/*; do
    install -D -m 644 "$unit" "$tree/share/wkim/systemd/$(basename "$unit" .in)" # wkim-setup fills them in
done
install -D -m 644 -t "$tree/share/wkim/wkim_convert" server/tools/wkim_convert/*.py
install -D -m 644 -t "$tree/share/wkim/wkim_from_v3" server/tools/wkim_from_v3/*.py server/tools/wkim_from_v3/v3_keys.def
if [ -f "$build/from-v3-data" ]; then
    install -D -m 755 -t "$tree/libexec/wkim" "$build/from-v3-data"
    cp "$build/from-v3-data.licenses" "$tree/licenses/"
fi
cp -R build/web/console build/web/chatdemo server/wk.yaml "$tree/share/wkim/"
cp CHANGELOG.md "$tree/"
tar -C "$build/archive" --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX,g-s \
    --mtime="@${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}" -czf "$tree.tar.gz" "$name"
rm -r "$tree"
ls -l "$tree.tar.gz"
