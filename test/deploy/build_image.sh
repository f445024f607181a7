#!/bin/bash
# Builds pkgconfig/Dockerfile as localhost/wkim in build/image, without a container engine or an image
# registry. The base is the cached Debian of test/bare. Needs root.
# usage: build_image.sh [option of buildah build]...
set -eu
cd "$(dirname "$0")/../.."
# shellcheck disable=SC2034 # read by system.sh
release=trixie root=
# shellcheck source=/dev/null
. test/bare/system.sh
buildah=(buildah --storage-driver vfs --root "$PWD/build/image/storage" --runroot "$PWD/build/image/run")
mkdir -p build/bare build/image

if ! "${buildah[@]}" inspect --type image "localhost/wkim-base:$release" >/dev/null 2>&1; then
    make_root
    container=$("${buildah[@]}" from scratch)
    "${buildah[@]}" add --quiet "$container" "$root" /
    "${buildah[@]}" config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        --env NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt "$container"
    "${buildah[@]}" commit --quiet --rm "$container" "localhost/wkim-base:$release"
    rm -rf "$root"
fi

# The context has the line ends of a checkout on Windows, which is the harder case.
context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$context"
grep -rIlZ '' "$context" | xargs -0 sed -i 's/$/\r/'

# The docker format keeps HEALTHCHECK. buildah's default limits can exceed the host's hard limits.
"${buildah[@]}" build --isolation chroot --format docker --pull-never \
    --ulimit nofile=4096:4096 --ulimit nproc=4096:4096 \
    --build-arg "BASE=localhost/wkim-base:$release" --build-arg "NPM_REGISTRY=$(npm config get registry)" \
    --build-arg "GOPROXY=$(go env GOPROXY 2>/dev/null)" "$@" -f "$context/pkgconfig/Dockerfile" -t localhost/wkim "$context"
"${buildah[@]}" rmi --prune
