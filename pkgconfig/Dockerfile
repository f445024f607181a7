# docker build -f pkgconfig/Dockerfile -t wkim .
# docker run -v wkim:/var/lib/wkim -p 5100:5100 -p 5200:5200 -p 127.0.0.1:5001:5001 -e WK_MANAGERTOKEN=... wkim
FROM debian:12-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends make
COPY . /src
RUN make -C /src deb

FROM debian:12-slim
# Fixed ids, so that a volume fits every version of the image.
RUN --mount=from=build,source=/src/build/deb,target=/packages \
    groupadd --gid 10001 wkim && \
    useradd --uid 10001 --gid wkim --home-dir /var/lib/wkim --shell /usr/sbin/nologin wkim && \
    apt-get update && \
    apt-get install -y --no-install-recommends ca-certificates /packages/wkim-server_*.deb && \
    rm -rf /var/lib/apt/lists/*
USER 10001:10001
ENV HOME=/var/lib/wkim
VOLUME /var/lib/wkim
EXPOSE 5001 5100 5172 5200 5300 11110
# Asks the default port of the HTTP API; with another httpAddr, use --health-cmd.
HEALTHCHECK --interval=10s --timeout=5s --start-period=2m \
    CMD bash -c 'exec 3<>/dev/tcp/127.0.0.1/5001 && printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && head -1 <&3 | grep -q " 200 "'
ENTRYPOINT ["wkim-server"]
CMD ["--config", "/etc/wkim/wk.yaml"]
