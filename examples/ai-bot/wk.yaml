# For a trial on this machine: the README's tokens are no secret.  See docs/operations/security.md before you expose it.
addr: tcp://127.0.0.1:5100
wsAddr: ws://127.0.0.1:5200
httpAddr: 127.0.0.1:5001
manager:
  addr: 127.0.0.1:5300
demo:
  on: true
  addr: 127.0.0.1:5172
clientApi:
  addr: 127.0.0.1:5400
  streams: true
  selfService: true
