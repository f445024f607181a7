# A server behind nginx: only nginx reaches it. Callers of /api/ need a managerToken: see README.md.
addr: tcp://127.0.0.1:5100
wsAddr: ws://127.0.0.1:5200
httpAddr: 127.0.0.1:5001
clientApi:
  addr: 127.0.0.1:5400
  onSockets: true                 # nginx publishes this API, so WebSockets may carry it too
  selfService: true               # users manage their profiles and groups
  page: true                      # web apps embed the chat from /im/chat/embed.js
manager:
  addr: 127.0.0.1:5300
files:
  dir: files                      # attachments, under rootDir
  publicUrl: https://localhost/im # where clients reach clientApi.addr
external:
  wssAddr: wss://localhost        # what /route tells clients
