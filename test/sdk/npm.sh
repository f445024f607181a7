#!/bin/sh
# Installs the npm packages of this folder unless they are there.
cd "$(dirname "$0")" || exit 1
if ! [ node_modules/.package-lock.json -nt package-lock.json ]; then
    npm ci --loglevel=error
fi
