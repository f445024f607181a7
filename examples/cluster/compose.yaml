# A public cluster: three nodes behind nginx, with Prometheus. install.sh copies it into a folder of its own, and
# writes the file .env there. See docs/operations/compose.md. The demo is in examples/cluster-demo.
name: ${COMPOSE_PROJECT_NAME:?this cluster needs its file .env. The demo is in examples/cluster-demo}

x-tokens: &tokens
  WK_MANAGERTOKEN: ${MANAGER_TOKEN:?this cluster needs its file .env}
  WK_PREVIOUSMANAGERTOKEN: ${PREVIOUS_MANAGER_TOKEN:-}  # the old value, while you change the tokens

# The settings of all nodes. Add your own here.
x-environment: &environment
  <<: *tokens
  WK_MODE: release
  WK_COMPAT: ${COMPAT:-}
  WK_CLUSTER_INITNODES: 1@node1 2@node2 3@node3
  WK_CLUSTER_JOINTOKEN: ${JOIN_TOKEN:?this cluster needs its file .env}
  WK_CLUSTER_PREVIOUSJOINTOKEN: ${PREVIOUS_JOIN_TOKEN:-}
  WK_EXTERNAL_TCPADDR: ${PUBLIC_HOST:?set it in .env to the name that clients connect to}:15100
  WK_EXTERNAL_WSADDR: ws://${PUBLIC_HOST}:15200
  WK_CLIENTAPI_ADDR: 0.0.0.0:5400
  WK_CLIENTAPI_ONSOCKETS: "true"
  WK_CLIENTAPI_ORIGINS: ${APP_ORIGINS:-}
  WK_CLIENTAPI_SELFSERVICE: "true"
  WK_CLIENTAPI_STREAMS: "true"
  WK_CLIENTAPI_PAGE: "true"
  WK_FILES_DIR: /var/lib/wkim-files
  WK_FILES_DELETEAFTER: 7d  # how long a file stays after its last message has gone
  WK_FILES_MINCHARGE: 8KiB  # a smaller upload counts as this much of its user's budget
  WK_FILES_PUBLICURL: ${CLIENT_API_URL:-}
  # The example's proxy, and the network's gateway, from which a TLS proxy on the host reaches it.
  WK_PROXYPROTOCOL_TRUSTED: ${SUBNET:-172.29.51}.2 ${SUBNET:-172.29.51}.1
  WK_TRACE_PROMETHEUSAPIURL: http://prometheus:9090

# Docker keeps a container's output without limit by default.
x-logging: &logging
  driver: json-file
  options: {max-size: 20m, max-file: "5"}

x-node: &node
  image: ${NODE_IMAGE:-${WKIM_IMAGE:-localhost/wkim}}  # NODE_IMAGE is for a rollback
  restart: unless-stopped
  logging: *logging
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://localhost:5001/health"]
    interval: 10s
    timeout: 5s
    start_period: 2m

# The scripts start these containers for one command each. They keep the newer image during a rollback.
x-tool: &tool
  image: ${WKIM_IMAGE:-localhost/wkim}
  profiles: [tools]
  logging: *logging

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      WK_CLUSTER_NODEID: 1
      WK_CLUSTER_SERVERADDR: node1:11110
      WK_CLUSTER_APIURL: http://node1:5001
      WK_INTRANET_TCPADDR: node1:5100
    # restore.sh reads the backup on this node. It has the folder only for that time.
    env_file: [{path: restic.env, required: false}]
    volumes: ["node1:/var/lib/wkim", "files:/var/lib/wkim-files", "${RESTORE_FROM:-/dev/null}:/backups"]
    # While the node runs, `docker compose run` needs another address: NODE1_OCTET=99.
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.${NODE1_OCTET:-11}"}}

  node2:
    <<: *node
    environment:
      <<: *environment
      WK_CLUSTER_NODEID: 2
      WK_CLUSTER_SERVERADDR: node2:11110
      WK_CLUSTER_APIURL: http://node2:5001
      WK_INTRANET_TCPADDR: node2:5100
    volumes: ["node2:/var/lib/wkim", "files:/var/lib/wkim-files"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.${NODE2_OCTET:-12}"}}

  node3:
    <<: *node
    environment:
      <<: *environment
      WK_CLUSTER_NODEID: 3
      WK_CLUSTER_SERVERADDR: node3:11110
      WK_CLUSTER_APIURL: http://node3:5001
      WK_INTRANET_TCPADDR: node3:5100
    volumes: ["node3:/var/lib/wkim", "files:/var/lib/wkim-files"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.${NODE3_OCTET:-13}"}}

  nginx:
    image: nginx:1.30
    restart: unless-stopped
    logging: *logging
    depends_on: [node1, node2, node3]
    # A stopped container has no name in Docker's DNS, and nginx does not start with an unknown name.
    extra_hosts:
      - node1:${SUBNET:-172.29.51}.11
      - node2:${SUBNET:-172.29.51}.12
      - node3:${SUBNET:-172.29.51}.13
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    ports:
      - 15100:15100
      - 15200:15200
      - 15400:15400
      - 127.0.0.1:15001:15001
      - 127.0.0.1:15300:15300
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.2"}}

  prometheus:
    image: prom/prometheus:v3.17.0
    restart: unless-stopped
    logging: *logging
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.3"}}

  # backup.sh runs this. A new container mounts the folder that is there today, and does not start without one.
  backup:
    <<: *tool
    environment:
      <<: *tokens
      WK_FILES_DIR: /var/lib/wkim-files
      TMPDIR: /var/lib/wkim  # The volume keeps the job's lock, and restic's cache.
    env_file: [{path: restic.env, required: false}]
    volumes:
      - {type: bind, source: ./backups, target: /backups, bind: {create_host_path: false}}
      - files:/var/lib/wkim-files
      - backup-cache:/var/lib/wkim

  # wait.sh runs this.
  status:
    <<: *tool
    environment: *tokens

# The addresses are fixed because the proxy resolves the nodes' names only when it starts.
# Other containers, such as your back-end, get theirs from ip_range.
networks:
  default:
    ipam:
      config:
        - subnet: ${SUBNET:-172.29.51}.0/24
          ip_range: ${SUBNET:-172.29.51}.128/25
          gateway: ${SUBNET:-172.29.51}.1

volumes:
  node1:
  node2:
  node3:
  files:  # the attachments, which all nodes share
  prometheus:
  backup-cache:
