rootDir: node3
cluster:
  nodeId: 3
  initNodes: [1@127.0.0.1:11111, 2@127.0.0.1:11112, 3@127.0.0.1:11113]
  joinToken: change-me
  addr: tcp://127.0.0.1:11113
  serverAddr: 127.0.0.1:11113
logger: {level: info}

# Separate ports are needed only because the three nodes share one machine.
httpAddr: 0.0.0.0:5013
addr: tcp://0.0.0.0:5113
wsAddr: ws://0.0.0.0:5213
manager: {addr: "0.0.0.0:5313"}
demo: {addr: "0.0.0.0:5183"}
