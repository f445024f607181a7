# Spreads clients and API calls over the nodes that are ready, on the same ports as nginx.conf. It needs Traefik 3.7.
# compose.traefik.yaml runs it. docs/operations/proxies.md explains the rules that this file follows.
http:
  routers:
    api: {entryPoints: [api], rule: "PathPrefix(`/`)", service: api, middlewares: [as-503, ask-for-425, retry-refused, reconnect]}
    backups: {entryPoints: [api], rule: "PathPrefix(`/cluster/backup`)", service: backups}
    client: {entryPoints: [client], rule: "PathPrefix(`/`)", service: client, middlewares: [compress, as-503, ask-for-425, retry-refused, reconnect]}
    downloads: {entryPoints: [client], rule: "PathPrefix(`/files/`)", service: client, middlewares: [as-503, ask-for-425, retry-refused, reconnect]}
    uploads: {entryPoints: [client], rule: "PathPrefix(`/files/`) && Method(`PUT`)", service: client}  # a retry would buffer the upload
    websocket: {entryPoints: [websocket], rule: "PathPrefix(`/`)", service: websocket, middlewares: [reconnect]}
    console: {entryPoints: [console], rule: "PathPrefix(`/`)", service: console}
    demo: {entryPoints: [demo], rule: "PathPrefix(`/`)", service: demo, middlewares: [login]}

  middlewares:
    # With X-WK-Retry, a node that refuses a request without doing anything answers 425. Never add another
    # status: it would repeat a send that may have been stored.
    ask-for-425:
      headers: {customRequestHeaders: {X-WK-Retry: "425"}}
    # Keep these two apart. With both jobs in one middleware, Traefik 3.7.1 can answer 200 to a request that no node took.
    retry-refused:
      retry:
        {attempts: 8, initialInterval: 150ms, retryNonIdempotentMethod: true, maxRequestBodyBytes: 10485760,
         status: ["425"], disableRetryOnNetworkError: true}
    reconnect:  # only repeats a request of which nothing was sent
      retry: {attempts: 8, initialInterval: 150ms, retryNonIdempotentMethod: true}
    as-503:
      errors: {status: ["425"], statusRewrites: {"425": 503}, service: api, query: /readyz}
    compress:  # A list of chats shrinks to about a sixth.
      compress: {encodings: [gzip], includedContentTypes: [application/json]}
    login:
      redirectRegex: {regex: "^(https?://[^:/]+)(:\\d+)?/(login)?$", replacement: "/chatdemo/?apiurl=${1}:15001"}

  services:
    api:
      loadBalancer: &ready
        servers: [url: "http://node1:5001", url: "http://node2:5001", url: "http://node3:5001"]
        healthCheck: {port: 5001, path: /readyz, interval: 1s, timeout: 3s}
        serversTransport: nodes
    backups:  # All calls of one backup have to reach the same node.
      loadBalancer: {<<: *ready, strategy: hrw}
    client:
      loadBalancer: {<<: *ready, servers: [url: "http://node1:5400", url: "http://node2:5400", url: "http://node3:5400"]}
    websocket:
      loadBalancer: {<<: *ready, servers: [url: "http://node1:5200", url: "http://node2:5200", url: "http://node3:5200"]}
    demo:
      loadBalancer: {<<: *ready, servers: [url: "http://node1:5172", url: "http://node2:5172", url: "http://node3:5172"]}
    console:  # It is needed most when nodes are not ready.
      loadBalancer:
        <<: *ready
        servers: [url: "http://node1:5300", url: "http://node2:5300", url: "http://node3:5300"]
        healthCheck: {port: 5001, path: /livez, interval: 1s, timeout: 3s}

  serversTransports:
    nodes:
      # A connection that is reused can break as a node stops, and the request on it could not be repeated.
      maxIdleConnsPerHost: -1
      forwardingTimeouts: {dialTimeout: 1s}

tcp:
  routers:
    tcp: {entryPoints: [tcp], rule: "HostSNI(`*`)", service: tcp}
  services:
    tcp:
      loadBalancer:
        servers: [address: "node1:5100", address: "node2:5100", address: "node3:5100"]
        healthCheck: {port: 5200, send: "GET /readyz HTTP/1.1\r\nHost: node\r\n\r\n", expect: HTTP/1.1 200, interval: 1s, timeout: 3s}
        serversTransport: nodes
  serversTransports:
    nodes:
      dialTimeout: 1s
      proxyProtocol: {version: 1}  # tells the node the client's address
