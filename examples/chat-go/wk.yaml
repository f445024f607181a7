# One node on loopback.  WK_ variables override these keys, for example WK_WSADDR.
rootDir: ./chat-data
addr: tcp://127.0.0.1:5100
wsAddr: ws://127.0.0.1:5200
httpAddr: 127.0.0.1:5001 # the node's own API, which is not for users
manager:
  on: false
