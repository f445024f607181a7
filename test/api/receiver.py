"""The HTTP receiver of webhooks for all tests."""
import contextlib
import http.server
import json
import threading


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *args):
        pass

    def do_POST(self):
        size = int(self.headers["Content-Length"])
        body = self.rfile.read(size)
        if len(body) < size:  # the sender was killed
            return
        status, headers, text = self.server.respond(self.path, dict(self.headers), body)
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(text)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(text)

    def handle(self):
        with contextlib.suppress(OSError):
            super().handle()


class Endpoint:
    """Serves POST on loopback. respond(path, headers, body) returns (status, headers, body)."""

    def __init__(self, respond, port=0, host="127.0.0.1"):
        self.server = http.server.ThreadingHTTPServer((host, port), Handler)
        self.server.socket.listen(1024)     # beyond Python's backlog of 5, a request arrives a second late
        self.server.respond = respond
        self.port = self.server.server_port
        self.url = f"http://{host}:{self.port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()


class Receiver(Endpoint):
    """Keeps every request; answers `status`, but 500 to a body that holds `refuses`."""

    def __init__(self, port=0):
        self.status, self.requests, self.lock = 200, [], threading.Lock()
        self.bytes_max, self.refuses = 1 << 40, None
        super().__init__(self.respond, port)

    def respond(self, path, headers, body):
        with self.lock:
            status = 413 if len(body) > self.bytes_max else self.status
            status = 500 if self.refuses and self.refuses in body else status
            self.requests.append((path, headers, body, status))
        return status, {}, b"ok"

    def all(self, event, accepted=True):
        """(headers, decoded body) of requests of this event, in order of arrival."""
        with self.lock:
            return [(h, json.loads(b)) for p, h, b, s in self.requests
                    if p.endswith("event=" + event) and (s == 200 or not accepted)]

    def messages(self, accepted=True):
        return [m for _, body in self.all("msg.notify", accepted) for m in body]

    def entries(self):
        return [e for _, body in self.all("user.onlinestatus") for e in body]
