# The .env of a cluster from 0.10.0 or earlier names this file. It opens and closes nothing, and only keeps what cannot
# change while that cluster runs. The upgrade steps of 0.11.0 in CHANGELOG.md say how to do without it.
name: wkim  # COMPOSE_PROJECT_NAME in .env wins

services:
  node1:
    volumes: ["./backups:/backups"]  # for a daily job with `docker compose exec`

# Compose would stop all containers to give the network an ip_range.
networks:
  default:
    ipam:
      config: !override
        - subnet: ${SUBNET:-172.29.51}.0/24
