#!/bin/sh
# usage: test/push/run.sh [TEST]...
set -eu
cd "$(dirname "$0")/../.."
tools=$PWD/build/push
mkdir -p "$tools/java"
if ! cmp -s test/push/requirements.txt "$tools/requirements.txt"; then
    python3 -m venv --clear "$tools/venv"
    "$tools/venv/bin/pip" install --quiet --disable-pip-version-check --no-compile -r test/push/requirements.txt
    cp test/push/requirements.txt "$tools/"
fi
[ -d "$tools/node_modules/web-push-testing" ] ||
    npm install --loglevel=error --no-audit --ignore-scripts --prefix "$tools" web-push-testing@1.2.2
if ! cmp -s test/push/pom.xml "$tools/pom.xml"; then
    rm -f "$tools"/java/*.jar "$tools/Apns.java" # Maven leaves the jars of other versions in place.
    mvn --quiet --batch-mode -f test/push/pom.xml -DoutputDirectory="$tools/java" \
        enforcer:enforce org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
    cp test/push/pom.xml "$tools/"
fi
if ! cmp -s test/push/Apns.java "$tools/Apns.java"; then
    javac --release 25 -Xlint -Werror -cp "$tools/java/*" -d "$tools/java" test/push/Apns.java
    cp test/push/Apns.java "$tools/"
fi
sh bindings/python/stage.sh build "$tools/package/wkim"
export PYTHONPATH="$tools/package"
exec sh test/network.sh "$tools/venv/bin/python" test/push/test_providers.py "$@"
