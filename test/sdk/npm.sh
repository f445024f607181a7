#!/bin/sh
# Installs the npm packages of this folder unless they are there.
cd "$(dirname "$0")" || exit 1
if [ ! -d node_modules/easyjssdk ] || [ package-lock.json -nt node_modules/.package-lock.json ]; then
    npm ci --loglevel=error
fi
