# docker build -f pkgconfig/Dockerfile -t wkim .
# docs/operations/docker.md describes the build arguments, mounts and settings.
# This file must also work with Docker's classic builder, so it uses no syntax that needs BuildKit.
ARG BASE=debian:13-slim

FROM $BASE AS base
# Replaces http://deb.debian.org. The address may end in /debian, as mirrors usually publish it.
ARG APT_MIRROR=
RUN mirror=${APT_MIRROR%/} && if [ -n "$mirror" ]; then \
        find /etc/apt/sources.list* -type f \
            -exec sed -i -E "s|https?://deb.debian.org|${mirror%/debian}|" {} +; \
    fi

FROM base AS build
RUN apt-get update --error-on=any && apt-get install -y --no-install-recommends make ca-certificates golang-go
COPY . /src
# A checkout that is older than its .gitattributes can still have CRLF.
RUN grep -rIlZ "$(printf '\r')$" /src | xargs -0r sed -i 's/\r$//'
ARG NPM_REGISTRY=
ARG GOPROXY=
RUN env ${NPM_REGISTRY:+npm_config_registry=$NPM_REGISTRY} make -C /src deb

FROM base
# The ids are fixed, so that a volume fits every version of the image.
# The server must be able to pass through root's home, where WuKongIM deployments mount their volume.
# wkim-restore, wkim-from-v3 and wkim-convert need Python,
# wkim-convert --zone needs tzdata, and wkim-backup --restic needs restic.
# Debian 13 keeps zones such as US/Eastern in tzdata-legacy, which a BASE of Debian 12 does not have.
RUN groupadd --gid 10001 wkim && \
    useradd --uid 10001 --gid wkim --home-dir /var/lib/wkim --shell /usr/sbin/nologin wkim && \
    apt-get update --error-on=any && \
    apt-get install -y --no-install-recommends ca-certificates wget libzookeeper-mt2 python3 restic \
        '^tzdata(-legacy)?$' && \
    rm -rf /var/lib/apt/lists/* && \
    chmod 711 /root
COPY --from=build /src/build/deb/wkim-server_*.deb /tmp/
COPY --from=build /src/pkgconfig/entrypoint.sh /usr/local/bin/wkim-server
COPY --from=build /src/pkgconfig/restore.py /usr/bin/wkim-restore
# wkim-setup is removed, because it sets up a machine with systemd.
# The packaged wk.yaml is emptied, so that any file with content is the operator's.
# Every --user may pass through the volume's folder, so that the entry point can see that it holds nothing.
# The entry point precedes each program in PATH, so that `docker exec NAME wkim-backup` uses it too.
RUN apt-get update --error-on=any && \
    apt-get install -y --no-install-recommends /tmp/wkim-server_*.deb && \
    rm -rf /var/lib/apt/lists/* /tmp/*.deb /usr/bin/wkim-setup && \
    truncate -s 0 /etc/wkim/wk.yaml && \
    chmod 751 /var/lib/wkim && \
    chmod 755 /usr/local/bin/wkim-server /usr/bin/wkim-restore && \
    ln -s wkim-server /usr/local/bin/wkim-backup && \
    ln -s wkim-server /usr/local/bin/wkim-compare && \
    ln -s wkim-server /usr/local/bin/wkim-convert && \
    ln -s wkim-server /usr/local/bin/wkim-restore && \
    ln -s wkim-server /usr/local/bin/wkim-from-v3
ENV HOME=/var/lib/wkim
WORKDIR /home
VOLUME /var/lib/wkim
EXPOSE 5001 5100 5172 5200 5300 5400 11110
# Asks the default port of the HTTP API; with another httpAddr, use --health-cmd.
# The check is a single process, because the children of one that has timed out would stay as zombies.
HEALTHCHECK --interval=10s --timeout=5s --start-period=2m \
    CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/5001 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3 && read -r _ code _ <&3 && [ $code = 200 ]"]
ENTRYPOINT ["wkim-server"]
