# A demo of three nodes behind nginx, with Prometheus. Whoever reaches the HTTP API can act as any user, so the ports
# are published on loopback only. Before Docker 28, that does not keep out other machines of the local network.
# To serve real users, see docs/operations/compose.md.
name: wkim-demo

x-environment: &environment
  WK_MODE: release
  WK_COMPAT: wukongim2  # WuKongIM's behaviour: the demo, no limits, and no join token
  WK_HTTPOPEN: "true"  # the demo calls the HTTP API from the browser
  WK_CLUSTER_INITNODES: 1@node1 2@node2 3@node3
  WK_EXTERNAL_TCPADDR: 127.0.0.1:15100
  WK_EXTERNAL_WSADDR: ws://127.0.0.1:15200
  WK_TRACE_PROMETHEUSAPIURL: http://prometheus:9090

# Docker keeps a container's output without limit by default.
x-logging: &logging
  driver: json-file
  options: {max-size: 20m, max-file: "5"}

x-node: &node
  image: ${WKIM_IMAGE:-localhost/wkim}
  restart: unless-stopped
  logging: *logging
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://localhost:5001/health"]
    interval: 10s
    timeout: 5s
    start_period: 2m

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      WK_CLUSTER_NODEID: 1
      WK_CLUSTER_SERVERADDR: node1:11110
      WK_CLUSTER_APIURL: http://node1:5001
      WK_INTRANET_TCPADDR: node1:5100
    volumes: ["demo1:/var/lib/wkim"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.11"}}

  node2:
    <<: *node
    environment:
      <<: *environment
      WK_CLUSTER_NODEID: 2
      WK_CLUSTER_SERVERADDR: node2:11110
      WK_CLUSTER_APIURL: http://node2:5001
      WK_INTRANET_TCPADDR: node2:5100
    volumes: ["demo2:/var/lib/wkim"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.12"}}

  node3:
    <<: *node
    environment:
      <<: *environment
      WK_CLUSTER_NODEID: 3
      WK_CLUSTER_SERVERADDR: node3:11110
      WK_CLUSTER_APIURL: http://node3:5001
      WK_INTRANET_TCPADDR: node3:5100
    volumes: ["demo3:/var/lib/wkim"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.13"}}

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
    volumes: ["../cluster/nginx.conf:/etc/nginx/nginx.conf:ro"]
    ports:
      - 127.0.0.1:15001:15001
      - 127.0.0.1:15100:15100
      - 127.0.0.1:15172:15172
      - 127.0.0.1:15200:15200
      - 127.0.0.1:15300:15300
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.2"}}

  prometheus:
    image: prom/prometheus:v3.17.0
    restart: unless-stopped
    logging: *logging
    volumes:
      - ../cluster/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - demo-metrics:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    networks: {default: {ipv4_address: "${SUBNET:-172.29.51}.3"}}

# The addresses are fixed because the proxy resolves the nodes' names only when it starts.
# Other containers get theirs from ip_range.
networks:
  default:
    ipam:
      config:
        - subnet: ${SUBNET:-172.29.51}.0/24
          ip_range: ${SUBNET:-172.29.51}.128/25
          gateway: ${SUBNET:-172.29.51}.1

# A public cluster has no volume with one of these names, so the demo never opens its data, under any project name.
volumes:
  demo1:
  demo2:
  demo3:
  demo-metrics:
