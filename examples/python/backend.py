#!/usr/bin/env python3
"""A back-end in one file: signs people in, hears of every message, answers as a robot.

usage: python3 backend.py                   the keys below are those of wk.yaml beside this file
"""
import base64
import hashlib
import hmac
import json
import secrets
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SERVER, PORT = "http://127.0.0.1:5001", 8090
MANAGER_TOKEN, WEBHOOK_SECRET = "change-me", "change-me-too"
PASSWORDS = {"anna": "apple", "ben": "pear"}            # yours are hashed, in a database


def call(path, body=None):
    """Asks the messaging server; with a body it is a POST."""
    data = None if body is None else json.dumps(body).encode()
    headers = {"token": MANAGER_TOKEN, "Content-Type": "application/json"}
    with urllib.request.urlopen(urllib.request.Request(SERVER + path, data, headers), timeout=10) as answer:
        return json.load(answer)


def sign_in(uid, password):
    """What a client needs to connect: an address and a new token.  A wrong password is a KeyError."""
    if not hmac.compare_digest(PASSWORDS[uid].encode(), password.encode()):
        raise KeyError(uid)
    token = secrets.token_urlsafe()
    call("/user/token", {"uid": uid, "token": token, "device_flag": 1, "device_level": 1})
    return {"token": token, "address": call("/route")["ws_addr"]}


def on_message(message):
    """Every message that was stored comes here once, or again when we did not answer 200."""
    text = json.loads(base64.b64decode(message["payload"])).get("content")
    print("%s -> %s: %s" % (message["from_uid"], message["channel_id"], text), flush=True)
    if message["channel_id"] == "robot":
        payload = json.dumps({"type": 1, "content": "You said: %s" % text}).encode()
        call("/message/send", {
            "from_uid": "robot", "channel_id": message["from_uid"], "channel_type": 1,
            "client_msg_no": "answer-" + message["message_idstr"],      # a second answer is none
            "payload": base64.b64encode(payload).decode()})


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        path, _, query = self.path.partition("?")
        if path == "/login":
            try:
                self.answer(200, sign_in(**json.loads(body)))
            except (KeyError, TypeError, ValueError):
                self.answer(403, {"error": "unknown name or wrong password"})
        elif path == "/webhook" and self.is_signed(body):
            if query == "event=msg.notify":
                for message in json.loads(body):
                    on_message(message)
            self.answer(200, {})
        else:
            self.answer(404, {})

    def is_signed(self, body):
        wanted = "sha256=" + hmac.new(WEBHOOK_SECRET.encode(), body, hashlib.sha256).hexdigest()
        return any(hmac.compare_digest(wanted, self.headers.get(name, ""))
                   for name in ("X-WK-Signature", "X-WK-Signature-Next"))

    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    print("sign in at http://127.0.0.1:%d/login" % PORT, flush=True)
    ThreadingHTTPServer(("127.0.0.1", PORT), Handler).serve_forever()
