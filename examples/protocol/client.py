#!/usr/bin/env python3
"""A client without an SDK: JSON-RPC by TCP.  Prints what comes, says hello and stays.

usage: python3 client.py YOU TOKEN FRIEND
"""
import base64
import json
import socket
import sys

HEARTBEAT_S = 60                            # the server closes who says nothing for three minutes


class Client:
    def __init__(self, host, port):
        self.socket = socket.create_connection((host, port), timeout=HEARTBEAT_S)
        self.bytes = b""

    def tell(self, method, params, request=None):
        """A request has an id, which is a string, and is answered; a notification has none."""
        text = {"method": method, "params": params, **({"id": request} if request else {})}
        print(">", json.dumps(text), flush=True)
        self.socket.sendall(json.dumps(text).encode())

    def hear(self):
        """The next object.  Nothing stands between two of them, and one may come in pieces."""
        while True:
            try:
                text = self.bytes.decode()
                found, end = json.JSONDecoder().raw_decode(text)
                self.bytes = text[end:].encode()
                print("<", text[:end], flush=True)
                return found
            except ValueError:                  # not whole yet
                pass
            try:
                more = self.socket.recv(65536)
            except TimeoutError:
                self.tell("ping", {}, "ping")
                continue
            if not more:
                sys.exit("the server closed the connection")
            self.bytes += more


def main(you, token, friend):
    client = Client("127.0.0.1", 5100)
    client.tell("connect", {"uid": you, "token": token, "deviceId": "my-device", "deviceFlag": 0}, "1")
    if "error" in client.hear():
        sys.exit(1)
    payload = base64.b64encode(json.dumps({"type": 1, "content": "Hello"}).encode()).decode()
    client.tell("send", {"channelId": friend, "channelType": 1, "payload": payload}, "2")
    while True:
        said = client.hear()
        if said.get("method") == "recv":        # else it comes again after a minute
            message = said["params"]
            client.tell("recvack", {name: message.get(name) for name in ("header", "messageId", "messageSeq")})
        if said.get("method") == "disconnect":  # signed in elsewhere: do not come back by yourself
            sys.exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
