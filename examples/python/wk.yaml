# What a server needs to know of the back-end beside this file.
managerToken: change-me           # the back-end shows this one with each call; a sample works only from this machine
webhook:
  httpAddr: http://127.0.0.1:8090/webhook
  secret: change-me-too           # signs what is sent there
