rootDir: node1
cluster:
  nodeId: 1
  initNodes: [1@127.0.0.1:11111, 2@127.0.0.1:11112, 3@127.0.0.1:11113]
  joinToken: change-me
  addr: tcp://127.0.0.1:11111
  serverAddr: 127.0.0.1:11111
logger: {level: info}

# Separate ports are needed only because the three nodes share one machine.
httpAddr: 0.0.0.0:5011
addr: tcp://0.0.0.0:5111
wsAddr: ws://0.0.0.0:5211
manager: {addr: "0.0.0.0:5311"}
demo: {addr: "0.0.0.0:5181"}
