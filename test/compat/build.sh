#!/bin/sh
# Builds a released commit from git history into build/compat/COMMIT, once for each list of targets.
# usage: test/compat/build.sh COMMIT MAKE_TARGET...
set -eu
cd "$(dirname "$0")/../.."
commit=$1
shift
tree=build/compat/$commit
mark=$tree/built-$(echo "$*" | tr ' ' -)
[ ! -f "$mark" ] || exit 0
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "compat: commit $commit is not in this checkout; get the history with git fetch --unshallow" >&2
    exit 1
fi
echo "building release $commit"
mkdir -p "$tree"
git archive "$commit" | tar -x -C "$tree" # The files get the time of the commit, so objects stay valid.
PATH=/usr/lib/ccache:$PATH
# -O0 builds fastest.  Warnings are off because a release cannot be fixed for newer compilers.
MAKEFLAGS='' make -s -C "$tree" -j"${JOBS:-2}" SAN= OPT='-O0 -w' COMMIT="$commit" "$@"
touch "$mark"
