#!/bin/sh
# Makes a package that can be imported: sources, what generate.py writes, library, server and its pages.
# usage: bindings/python/stage.sh BUILD [PACKAGE]      PACKAGE is BUILD/python/wkim unless given
set -eu
build=$(cd "$1" && pwd)
package=${2:-$build/python/wkim}
cd "$(dirname "$0")"
mkdir -p "$package/lib" "$package/push"
cp wkim/*.py wkim/py.typed "$package/"
cp wkim/push/*.py "$package/push/"
root=../..
[ ! -d native ] || root=native # in the sdist
python3 generate.py "$root/include/wkim" "$package"
for program in libwkim.so.0 wkim-server; do
    strip -o "$package/lib/$program" "$build/$program"
done
# The library and the server look for their pages beside themselves.
for page in console chatdemo; do
    [ -d "$build/web/$page" ] || continue
    mkdir -p "$package/lib/web"
    cp -R "$build/web/$page" "$package/lib/web/"
done
