rootDir: node2
cluster:
  nodeId: 2
  initNodes: [1@127.0.0.1:11111, 2@127.0.0.1:11112, 3@127.0.0.1:11113]
  joinToken: change-me
  addr: tcp://127.0.0.1:11112
  serverAddr: 127.0.0.1:11112
logger: {level: info}

# Separate ports are needed only because the three nodes share one machine.
httpAddr: 0.0.0.0:5012
addr: tcp://0.0.0.0:5112
wsAddr: ws://0.0.0.0:5212
manager: {addr: "0.0.0.0:5312"}
demo: {addr: "0.0.0.0:5182"}
