rootDir: data
managerToken: change-me
webhook:
  httpAddr: http://127.0.0.1:8090/webhook
  secret: change-me-too
