#!/bin/sh
# Links the compiler's libstdc++.a into LIBRARY, and makes the FILEs use that in place of the system's libstdc++.
#
# -static-libstdc++ would not do.  The bundled librocksdb.so needs a newer libstdc++ than RHEL 9 has, and it cannot
# be linked again, because Debian's librocksdb.a is not position-independent.
# LIBRARY exports only what the FILEs use, and binds its own calls to itself.  So a process can have both copies.
# usage: pkgconfig/static_libstdcxx.sh OBJECT LIBRARY FILE...      OBJECT is that of loop/private.c.  CXX applies
set -eu
object=$1 library=$2
shift 2
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT

# Each line has a version and a symbol.
nm -D "$@" | sed -nE 's/.* (\w+)@((GLIBCXX|CXXABI)_[0-9.]+)$/\2 \1/p' | sort -u >"$scratch/used"
awk '{ print "--require-defined=" $2 }' "$scratch/used" >"$scratch/options"
awk '$1 != version { print (version ? "};" : ""), $1, "{ global:"; version = $1 }
     { print $2 ";" }
     END { print "local: *; };" }' "$scratch/used" >"$scratch/versions"

# arc4random would need glibc 2.36.
${CXX:-g++} -shared -s -static-libstdc++ -o "$library" "$object" "-Wl,@$scratch/options,--version-script=$scratch/versions" \
    -Wl,-soname,"${library##*/}",-Bsymbolic,-z,defs,--gc-sections,--defsym=arc4random=wk_private_random
for file; do
    patchelf --replace-needed libstdc++.so.6 "${library##*/}" "$file"
done
