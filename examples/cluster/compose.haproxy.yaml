# Runs HAProxy in place of nginx. The service keeps its name, so that the other files and the manual's
# commands still apply. Needs Compose 2.24.4 or later:
#   docker compose -f compose.yaml -f compose.haproxy.yaml up -d
services:
  nginx:
    image: haproxy:3.5
    volumes: !override
      - ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
