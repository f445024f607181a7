#!/bin/sh
# Unpacks Debian packages of another architecture, and what they depend on, into a folder.
# It uses this machine's apt sources and leaves its packages alone.
# usage: pkgconfig/sysroot.sh ARCHITECTURE FOLDER PACKAGE...
set -eu
arch=$1 root=$(realpath -m "$2")
shift 2
[ "$(cat "$root/packages" 2>/dev/null)" != "$*" ] || exit 0
state=$root/var/lib/apt database=$root/var/lib/dpkg
mkdir -p "$state/lists/partial" "$state/archives/partial" "$database/info" "$database/updates"

apt() {
    apt-get -qq -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o Dir::State="$state" \
        -o Dir::State::status=/dev/null -o Dir::Cache="$state" -o Debug::NoLocking=1 "$@"
}
apt update
rm -f "$state"/archives/*.deb
apt install --download-only --no-install-recommends "$@"

# dpkg-shlibdeps and the list of licences look files up in this database.
for deb in "$state"/archives/*.deb; do
    info=$database/info/$(dpkg-deb --field "$deb" Package)
    dpkg-deb --vextract "$deb" "$root" | sed "s|^\.|$root|; s|/\$||" >"$info.list"
    for file in shlibs symbols; do
        dpkg-deb --info "$deb" $file >"$info.$file" 2>/dev/null || rm "$info.$file"
    done
    dpkg-deb --field "$deb" Package Version Architecture Source Maintainer Description
    printf 'Status: install ok installed\n\n'
done >"$database/status"
rm -r "$state"
[ -e "$root/lib" ] || ln -s usr/lib "$root/lib"
find "$root" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
done
echo "$*" >"$root/packages"
