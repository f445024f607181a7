# For a cluster that begins with imported data: node1 has the data, and the other nodes join it. With the
# list of compose.yaml, they could found an empty cluster instead. See docs/operations/compose.md#move-in.
x-join: &join
  WK_CLUSTER_INITNODES: ""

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
