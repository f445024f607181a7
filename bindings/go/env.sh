# Lets Go find the library of this clone without installing it.  Read with `.`; $root is the clone.
mkdir -p "$root/build/go"
sed "s|@PREFIX@|$root|; s|@VERSION@|0|; s|^libdir=.*|libdir=$root/build|" "$root/pkgconfig/wkim.pc.in" >"$root/build/go/wkim.$$"
mv "$root/build/go/wkim.$$" "$root/build/go/wkim.pc" # another suite may be reading it
export PKG_CONFIG_PATH="$root/build/go" LD_LIBRARY_PATH="$root/build" CGO_ENABLED=1
