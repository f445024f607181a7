#!/bin/sh
# Makes the Debian packages in build/deb of what `make install` installs.  Needs no root.
# usage: pkgconfig/deb.sh VERSION [CROSS]      with CROSS, into build/CROSS/deb; STRIP and SYSROOT apply
set -eu
umask 022
cd "$(dirname "$0")/.."
version=$1 top=$PWD out=$PWD/build/${2:+$2/}deb
if [ -n "${2:-}" ]; then
    eval "$(dpkg-architecture --host-arch "$2" --print-set)"
fi
database=--admindir=${SYSROOT:-}/var/lib/dpkg
multiarch=$(dpkg-architecture -qDEB_HOST_MULTIARCH)
libdir=usr/lib/$multiarch
export SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}"

# The packages that hold what wkim.pc names for static linking.
static_depends() {
    for name in $(sed -n 's/^Libs.private://p' "$top/pkgconfig/wkim.pc.in" | sed 's/ -l/ lib/g'); do
        dpkg-query "$database" -S "*/$multiarch/$name.so" 2>/dev/null | cut -d: -f1
    done | LC_ALL=C sort -u | paste -sd,
}

# pack PACKAGE [BINARY...]: its dependencies are computed from the binaries.
pack() {
    package=$1 tree=debian/$1
    shift
    install -D -m 644 "$top/LICENSE" "$tree/usr/share/doc/$package/copyright"
    gzip -9n <"$top/CHANGELOG.md" >"$tree/usr/share/doc/$package/changelog.gz"
    if [ $# -gt 0 ]; then
        ${STRIP:-strip} --strip-unneeded "$@"
        # Debian's own libraries come first, because a newer compiler brings a libstdc++ of no package.
        dpkg-shlibdeps "$database" "-l${SYSROOT:-}/$libdir" "-l${SYSROOT:-}/lib/$multiarch" \
            --warnings=1 -T"$tree.substvars" "$@"
    fi
    chmod -R u=rwX,go=rX,g-s "$tree"
    (cd "$tree" && find usr -type f | LC_ALL=C sort | xargs md5sum >DEBIAN/md5sums)
    dpkg-gencontrol -p"$package" -P"$tree" -T"$tree.substvars"
    dpkg-deb --root-owner-group -Zxz --build "$tree" "$out" >/dev/null
}

rm -rf "$out"
lib=debian/libwkim0 dev=debian/libwkim-dev server=debian/wkim-server mirror=debian/wkim-mirror
make -s install-lib PREFIX=/usr DESTDIR="$out/$dev"
make -s install-server PREFIX=/usr DESTDIR="$out/$server"
make -s install-mirror PREFIX=/usr DESTDIR="$out/$mirror"
cd "$out"
mkdir -p $lib/DEBIAN $dev/DEBIAN $server/DEBIAN $mirror/DEBIAN "$lib/$libdir" "$dev/$libdir"
cp "$top/pkgconfig/debian/control" debian/
printf 'libwkim (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' "$version" \
    "$(sed -n 's/^Maintainer: //p' debian/control)" "$(date -uRd "@$SOURCE_DATE_EPOCH")" >debian/changelog

mv $dev/usr/lib/libwkim*.so.* "$lib/$libdir/"
chmod 644 "$lib/$libdir"/*.so."$version"
printf "%s 0 libwkim0 (>= $version)\n" libwkim libwkim-node libwkim-codec >$lib/DEBIAN/shlibs
for private in libevent libsqlite3; do
    install -D -m 644 "${SYSROOT:-}/usr/share/doc/$private-dev/copyright" $lib/usr/share/doc/libwkim0/copyright.$private
done
# A program that embeds a service needs the pages, and wkim-server need not be installed (lib/service/pages.c).
for page in chatdemo console; do
    [ -d $server/usr/share/wkim/$page ] || continue
    mkdir -p $lib/usr/share/libwkim0
    cp -R $server/usr/share/wkim/$page $lib/usr/share/libwkim0/
done
echo "activate-noawait ldconfig" >$lib/DEBIAN/triggers
pack libwkim0 "$lib/$libdir"/*.so."$version"

mv $dev/usr/lib/libwkim* $dev/usr/lib/pkgconfig $dev/usr/lib/cmake "$dev/$libdir/"
sed -i "s|^libdir=.*|&/$multiarch|" "$dev/$libdir/pkgconfig"/*.pc
sed -i 's|/\.\./include|/../../include|' "$dev/$libdir/cmake/wkim/wkim-config.cmake"
${STRIP:-strip} --strip-debug -D "$dev/$libdir"/*.a
echo "static:Depends=$(static_depends)" >$dev.substvars
pack libwkim-dev

for script in postinst prerm postrm; do
    install -m 755 "$top/pkgconfig/debian/$script" $server/DEBIAN/
done
echo /etc/wkim/wk.yaml >$server/DEBIAN/conffiles
pack wkim-server $server/usr/bin/wkim-server $server/usr/bin/wkload
pack wkim-mirror $mirror/usr/bin/*

rm -r debian
ls -l "$out"
