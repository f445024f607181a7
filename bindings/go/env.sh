# Lets Go find the library of this clone without installing it.  Read with `.`; $root is the clone.
# The library gets a folder of its own, because Go inspects every file below a -L folder and refuses linker scripts.
mkdir -p "$root/build/go/lib"
[ -L "$root/build/go/lib/libwkim.so" ] || ln -sf ../../libwkim.so "$root/build/go/lib/"
sed "s|@PREFIX@|$root|; s|@VERSION@|0|; s|^libdir=.*|libdir=$root/build/go/lib|" "$root/pkgconfig/wkim.pc.in" >"$root/build/go/wkim.$$"
mv "$root/build/go/wkim.$$" "$root/build/go/wkim.pc" # another suite may be reading it
export PKG_CONFIG_PATH="$root/build/go" LD_LIBRARY_PATH="$root/build" CGO_ENABLED=1
