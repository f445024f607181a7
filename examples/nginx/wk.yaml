# A server behind nginx: only nginx reaches it.
addr: tcp://127.0.0.1:5100
wsAddr: ws://127.0.0.1:5200
httpAddr: 127.0.0.1:5001
clientApi:
  addr: 127.0.0.1:5400
  selfService: true               # users manage their profiles and groups
  page: true                      # web apps embed the chat from /im/chat/embed.js
manager:
  addr: 127.0.0.1:5300
demo:
  on: false
tokenAuthOn: true                 # clients need a token from your back-end
customerService:
  visitorsOn: false               # visitors would need no token
clients:
  channelTypes: [1, 2]            # they write only to people and groups; add 9 for live rooms
  systemContent: false            # and send no commands or notices
  newChatsPerHour: 30
  groupAddsPerHour: 400
  emptyChatsPerHour: 100
  adminsModerate: true
limits:
  sendPerSecondPerUser: 100
files:
  dir: files                      # attachments, under rootDir
  publicUrl: https://localhost/im # where clients reach clientApi.addr
  bytesPerDay: 1GiB
managerToken: change-me           # whoever uses /api/ shows it
external:
  wssAddr: wss://localhost        # what /route tells clients
proxyProtocol:
  trusted: [127.0.0.1]            # nginx says who is behind a connection
