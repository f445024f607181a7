#!/bin/sh
# Collects our licence, that of each bundled library, and a list of the source packages they were
# built from.  Fails when one cannot be found.
# usage: pkgconfig/licences.sh FOLDER LIBRARY...      CC and SYSROOT apply
set -eu
to=$1 multiarch=$(${CC:-cc} -print-multiarch)
shift
export DPKG_ADMINDIR="${SYSROOT:-}/var/lib/dpkg"
mkdir -p "$to/common-licenses"
cp "$(dirname "$0")/../LICENSE" "$to/"
. /etc/os-release
echo "Bundled from $PRETTY_NAME; their sources: apt-get source PACKAGE=VERSION" >"$to/BUNDLED"
for file; do
    name=$(basename "$file" | sed -E 's/-[0-9a-f]{8}\././') # auditwheel adds a hash
    package=$(dpkg-query -S "*/$multiarch/$name" | sed -n '/^diversion/d; s/: .*//p' | head -1)
    if ! cp "${SYSROOT:-}/usr/share/doc/${package%:*}/copyright" "$to/${package%:*}.copyright"; then
        echo "found no licence of $name; it must come from a Debian package" >&2
        exit 1
    fi
    dpkg-query -W -f "$name"' ${Package}.copyright ${source:Package}=${source:Version}\n' "$package" >>"$to/BUNDLED"
done
# Copyright files only refer to the well-known texts.
for text in /usr/share/common-licenses/*; do
    if grep -qF "$text" "$to"/*.copyright; then
        cp -L "$text" "$to/common-licenses/"
    fi
done
