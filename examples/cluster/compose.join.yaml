# For a cluster that begins with imported data: node1 has the data, and the other nodes join it. With the
# list of compose.yaml, they could found an empty cluster instead. See docs/operations/deployment.md#move-in.
# It follows compose.public.yaml, and opens no HTTP API if that is left out.
x-join: &join
  WK_CLUSTER_INITNODES: ""
  WK_HTTPOPEN: "false"
  WK_CLUSTER_JOINTOKEN: ${JOIN_TOKEN:?set it to a random secret}

services:
  node1:
    environment:
      <<: *join
  node2:
    environment:
      <<: *join
      WK_CLUSTER_SEED: node1:11110
  node3:
    environment:
      <<: *join
      WK_CLUSTER_SEED: node1:11110
