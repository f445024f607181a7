#!/bin/sh
# Installs the wheel, the sdist and the git URL of HEAD outside the checkout, and chats through each.
# usage: make python-install
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
sh "$root/test/sdk/npm.sh"
cd "$work"
unset PYTHONPATH WKIM_LIBRARY LD_LIBRARY_PATH MAKEFLAGS
# The two source installs share one unoptimised compilation.
export PATH="/usr/lib/ccache:$PATH" OPT="${OPT:--O0 -w}"
python3 -m venv venv
passed=0 failed=0
for source in "$root"/build/wheels/*.whl "$root"/build/sdist/*.tar.gz "git+file://$root#subdirectory=bindings/python"; do
    if venv/bin/pip install --quiet --disable-pip-version-check --no-cache-dir "$source" &&
        sh "$root/test/network.sh" venv/bin/python -I "$root/bindings/python/test/installed.py" | grep -x chatted; then
        passed=$((passed + 1))
        echo "ok     $source"
    else
        failed=$((failed + 1))
        echo "FAILED $source"
    fi
    venv/bin/pip uninstall --quiet --yes wkim
done
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
