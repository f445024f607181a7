# Requires tokens and publishes the three client ports. Needs Compose 2.24.4 or later:
#   docker compose -f compose.yaml -f compose.public.yaml up -d
x-node: &node
  environment:
    # These two replace the demo's values.
    WK_COMPAT: ${COMPAT:-}
    WK_HTTPOPEN: "false"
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
    WK_MANAGERTOKEN: ${MANAGER_TOKEN:?set it to a random secret}
    WK_CLUSTER_JOINTOKEN: ${JOIN_TOKEN:?set it to a random secret}
    # The old values, while you change the tokens.
    WK_PREVIOUSMANAGERTOKEN: ${PREVIOUS_MANAGER_TOKEN:-}
    WK_CLUSTER_PREVIOUSJOINTOKEN: ${PREVIOUS_JOIN_TOKEN:-}
    WK_EXTERNAL_TCPADDR: ${PUBLIC_HOST:?set it to the name that clients connect to}:15100
    # The example's proxy, and the network's gateway, from which a TLS proxy on the host reaches it.
    WK_PROXYPROTOCOL_TRUSTED: ${SUBNET:-172.29.51}.2 ${SUBNET:-172.29.51}.1
  volumes: ["files:/var/lib/wkim-files"]  # the attachments, shared by all nodes

services:
  node1:
    <<: *node
    env_file: [{path: restic.env, required: false}]  # for wkim-backup --restic
  node2: *node
  node3: *node
  nginx:
    ports: !override
      - 15100:15100
      - 15200:15200
      - 15400:15400
      - 127.0.0.1:15001:15001
      - 127.0.0.1:15300:15300

volumes:
  files:
