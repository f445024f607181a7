# Runs Traefik in place of nginx. The service keeps its name, so that the other files and the manual's
# commands still apply. Needs Compose 2.24.4 or later:
#   docker compose -f compose.yaml -f compose.traefik.yaml up -d
services:
  nginx:
    image: traefik:v3.7
    command:
      - --providers.file.filename=/etc/traefik/routes.yaml
      - --entrypoints.api.address=:15001
      - --entrypoints.tcp.address=:15100
      - --entrypoints.demo.address=:15172
      - --entrypoints.websocket.address=:15200
      - --entrypoints.console.address=:15300
      - --entrypoints.client.address=:15400
      - --entrypoints.client.transport.respondingtimeouts.readtimeout=1h  # an upload may take longer than a minute
      - --entrypoints.client.forwardedheaders.trustedips=${SUBNET:-172.29.51}.1  # a proxy on the host may have ended TLS
      - --log.level=WARN  # shows failed health checks
      - --global.checknewversion=false
    volumes: !override
      - ./traefik.yaml:/etc/traefik/routes.yaml:ro
