# For a local trial: the demo page needs an open API.  See docs/security.md before you expose it.
webhook:
  httpAddr: http://127.0.0.1:8091/
  secret: change-me-too
  focusEvents: [msg.notify]
