#!/bin/sh
# Copies the system's static libraries NAME... into FOLDER, where the linker finds them before the shared ones.
# Leaves none of them there unless all can be part of a shared library.
# usage: lib/private.sh OBJECT FOLDER NAME...      OBJECT is that of loop/private.c
set -u
object=$1 folder=$2 names=
shift 2
mkdir -p "$folder"
log=$folder/$1.log
: >"$log"
for name; do
    copy=$folder/lib$name.a names="$names $name"
    rm -f "$copy"
    $OBJCOPY --redefine-sym stderr=wk_private_stderr --redefine-sym arc4random=wk_private_random \
        --redefine-sym arc4random_buf=wk_private_random_bytes "$($CC -print-file-name="lib$name.a")" "$copy" 2>>"$log"
    shift
    set -- "$@" "$copy"
done
if ! $CC -shared -o "$folder/probe" "$object" -Wl,-z,text,--exclude-libs,ALL,--whole-archive "$@" \
    -Wl,--no-whole-archive 2>>"$log"; then
    echo "warning: no private copy of$names ($log says why); see docs/features/linking.md" >&2
    rm -f "$@"
fi
rm -f "$folder/probe"
