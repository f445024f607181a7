addr: tcp://127.0.0.1:5100
wsAddr: ws://127.0.0.1:5200
httpAddr: 127.0.0.1:5001
managerToken: the-back-end
external:
  ip: 127.0.0.1
manager:
  addr: 127.0.0.1:5300
demo:
  on: true
  addr: 127.0.0.1:5172
clientApi:
  addr: 127.0.0.1:5400
  page: true
cluster:
  slotCount: 4
search:
  on: true
auth:
  users: ["admin:secret:*"]
