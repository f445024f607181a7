"""The providers' test servers. Each registers a device for a uid and lists the texts that it has shown."""
import hashlib
import importlib.util
import json
import pathlib
import re
import select
import socket
import socketserver
import ssl
import subprocess
import threading
import time
from collections import defaultdict
from urllib.parse import parse_qs

import h2.config
import h2.connection
import h2.events
import hyperframe.frame
import jwt
import requests
import server as srv
from receiver import Endpoint

TOOLS = srv.ROOT / "build" / "push"
USERS = ["dead", "away", "online", "muted", "read"]


def listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def launch(cleanup, port, *command, **more):
    process = subprocess.Popen(list(map(str, command)), **more)
    cleanup(process.wait)
    cleanup(process.kill)
    srv.wait_for(lambda: process.poll() is not None or listening(port), 180, command[0])
    assert process.poll() is None, command
    return process


class Site:
    """A folder with a certificate for loopback, and the keys of the providers."""

    def __init__(self, folder, cleanup):
        self.folder, self.cleanup = folder, cleanup
        self.cert, self.key = folder / "cert.pem", self.new_key("tls")
        self.openssl("req", "-x509", "-key", self.key, "-out", self.cert, "-subj", "/CN=test",
                     "-addext", "subjectAltName=IP:127.0.0.1")

    def openssl(self, *words):
        subprocess.run(["openssl", *words], check=True, capture_output=True)

    def new_key(self, name, algorithm=("EC", "-pkeyopt", "ec_paramgen_curve:P-256")):
        path = self.folder / f"{name}.pem"
        self.openssl("genpkey", "-algorithm", *algorithm, "-out", path)
        self.openssl("pkey", "-in", path, "-pubout", "-out", path.with_suffix(".pub"))
        return path

    def https(self, respond):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.cert, self.key)
        endpoint = Endpoint(respond)
        self.cleanup(endpoint.close)
        accept = endpoint.server.get_request

        def accept_tls():
            connection, address = accept()
            return context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False), address

        endpoint.server.get_request = accept_tls
        return f"https://127.0.0.1:{endpoint.port}"


class Apns:
    def __init__(self, site):
        (port,), key, self.log = srv.free_ports(1), site.new_key("apns"), site.folder / "apns.log"
        self.url = f"https://127.0.0.1:{port}"
        self.config = {"keyFile": str(key), "keyId": "KEY", "teamId": "TEAM", "topic": "org.example.chat", "url": self.url}
        with self.log.open("ab") as log:
            launch(site.cleanup, port, "java", "-XX:TieredStopAtLevel=1", "-cp", f"{TOOLS}/java:{TOOLS}/java/*", "Apns", port,
                   site.cert, site.key, key.with_suffix(".pub"), *(self.device(uid)["token"] for uid in ["shop", *USERS]),
                   stdout=log)

    def reset(self):
        self.log.write_text("")

    def device(self, uid):
        return {"token": hashlib.sha256(uid.encode()).hexdigest(), "sandbox": uid == "muted"}

    def requests(self, uid):
        lines = (line.decode().split(" ", 2) for line in self.log.read_bytes().split(b"\n")[:-1])
        return [(name, json.loads(text)) for path, name, text in lines if path.endswith(self.device(uid)["token"])]

    def payloads(self, uid):
        return [payload for _, payload in self.requests(uid)]

    def shown(self, uid):
        return [payload["aps"]["alert"]["body"] for payload in self.payloads(uid) if "alert" in payload["aps"]]

    def iphone(self, uid):
        return iphone((name, payload["aps"]) for name, payload in self.requests(uid))


def iphone(notifications):
    """What is left of (collapse id, aps): the texts by thread, the badge, and the number of sounds."""
    centre, threads, badge, sounds = {}, defaultdict(list), None, 0
    for name, aps in notifications:
        badge, sounds = aps.get("badge", badge), sounds + ("sound" in aps)
        if "alert" in aps:
            centre[name] = aps
    for aps in centre.values():
        threads[aps.get("thread-id")].append(aps["alert"]["body"])
    return sorted(threads.values()), badge, sounds


class ApnsStreams(socketserver.ThreadingTCPServer):
    """APNs' stream limit: one until a request has succeeded, and again after a rejection.  Others are refused."""
    daemon_threads = True
    LIMIT, REFUSED_STREAM = 8, 7

    def __init__(self, site):
        super().__init__(("127.0.0.1", 0), None)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(site.cert, site.key)
        self.tls.set_alpn_protocols(["h2"])
        self.url, self.tokens, self.refused, self.peak = f"https://127.0.0.1:{self.server_address[1]}", [], 0, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, _address):
        peer = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False, header_encoding="utf-8"))
        peer.local_settings.max_concurrent_streams = 1000  # h2 would close the connection instead of refusing a stream
        peer.local_settings.acknowledge()
        peer.initiate_connection()
        peer.data_to_send()
        limit, streams = 1, {}
        with self.tls.wrap_socket(request, server_side=True) as link:
            link.settimeout(0.05)  # answers when the client has sent all that it will
            link.sendall(hyperframe.frame.SettingsFrame(settings={3: limit}).serialize())
            while True:
                try:
                    if not (data := link.recv(65536)):
                        return
                    self.receive(peer, data, streams, limit)
                except TimeoutError:
                    if streams:
                        limit = self.LIMIT if all([self.answer(peer, *streams.popitem()) for _ in list(streams)]) else 1
                        link.sendall(peer.data_to_send())
                        self.receive_late(link, peer, streams, limit)
                link.sendall(peer.data_to_send())

    def receive_late(self, link, peer, streams, limit):
        """The new limit arrives after the answers, so the client has already opened more streams."""
        try:
            self.receive(peer, link.recv(65536), streams, limit)
        except TimeoutError:
            pass
        link.sendall(hyperframe.frame.SettingsFrame(settings={3: limit}).serialize())

    def receive(self, peer, data, streams, limit):
        for event in peer.receive_data(data):
            if isinstance(event, h2.events.DataReceived):
                peer.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            elif isinstance(event, h2.events.RequestReceived) and len(streams) >= limit:
                self.refused += 1
                peer.reset_stream(event.stream_id, self.REFUSED_STREAM)
            elif isinstance(event, h2.events.RequestReceived):
                streams[event.stream_id] = dict(event.headers)
                self.peak = max(self.peak, len(streams))

    def answer(self, peer, stream, headers):
        token = headers[":path"].rpartition("/")[2]
        good = not token.startswith("wrong")
        peer.send_headers(stream, [(":status", "200" if good else "400"), ("apns-id", headers["apns-id"])], good)
        if good:
            self.tokens.append(token)
        else:
            peer.send_data(stream, b'{"reason": "BadDeviceToken"}', True)
        return good


class Fcm:
    def __init__(self, site):
        package = pathlib.Path(importlib.util.find_spec("googleapiclient").origin).parent
        self.schemas = json.loads((package / "discovery_cache/documents/fcm.v1.json").read_text())["schemas"]
        self.url, self.key, account = site.https(self.respond), site.new_key("fcm", ["RSA"]), site.folder / "fcm.json"
        account.write_text(json.dumps({"type": "service_account", "project_id": "chat", "client_email": "push@chat.example",
                                       "private_key": self.key.read_text(), "token_uri": self.url + "/token"}))
        self.config = {"credentialsFile": str(account), "url": self.url}

    def reset(self):
        self.messages, self.tries, self.down = defaultdict(list), defaultdict(int), False

    def check(self, value, schema):
        schema = self.schemas.get(schema.get("$ref"), schema)
        if schema["type"] == "any":
            return
        assert type(value) is {"object": dict, "string": str, "integer": int, "boolean": bool}[schema["type"]], value
        assert "enum" not in schema or value.upper() in schema["enum"], value
        for name, member in value.items() if isinstance(value, dict) else ():
            camel = name[0] + name.title().replace("_", "")[1:]
            self.check(member, schema.get("additionalProperties") or schema["properties"][camel])

    def check_rules(self, message):
        """A token can be of any platform, and each takes only its own block."""
        apns, data = message["apns"], message.get("data", {})
        assert len(json.dumps([data, message.get("notification"), apns["payload"]], ensure_ascii=False).encode()) <= 4096
        assert not data.keys() & {"from", "message_type"}
        assert int(apns["headers"]["apns-expiration"]) <= time.time() + 86400 and "ttl" in message["android"]
        assert apns["headers"]["apns-push-type"] == "alert" and len(apns["headers"].get("apns-collapse-id", "")) <= 64
        assert "notification" not in message or "TTL" in message["webpush"]["headers"]

    def respond(self, path, headers, body):
        if path == "/token":
            claims = jwt.decode(parse_qs(body.decode())["assertion"][0], self.key.with_suffix(".pub").read_text(), ["RS256"],
                                options={"verify_aud": False})
            assert claims["iss"] == "push@chat.example"
            return 200, {}, b'{"access_token": "granted", "expires_in": 3600}'
        assert path == "/v1/projects/chat/messages:send" and "Bearer granted" in headers.values()
        self.check(json.loads(body), {"$ref": "SendMessageRequest"})
        message = json.loads(body)["message"]
        self.check_rules(message)
        uid = message.get("token") or message["fid"]
        self.tries[uid] += 1
        errors = {"dead": (404, "UNREGISTERED"), "invalid": (400, "INVALID_ARGUMENT"), "lost": (404, "UNSPECIFIED_ERROR")}
        if self.tries[uid] == 1:
            errors |= {"throttled": (429, "QUOTA_EXCEEDED"), "unavailable": (503, "UNAVAILABLE")}
        if self.down:
            return 503, {"Retry-After": 5}, b"{}"
        if uid in errors:
            detail = {"@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", "errorCode": errors[uid][1]}
            return errors[uid][0], {"Retry-After": 1}, json.dumps({"error": {"message": uid, "details": [detail]}}).encode()
        self.messages[uid].append(message)
        return 200, {}, b'{"name": "projects/chat/messages/1"}'

    def device(self, uid):
        return {"token": "", "fid": uid} if uid == "muted" else {"token": uid}

    def shown(self, uid):
        return [message["notification"]["body"] for message in self.messages[uid] if "notification" in message]

    def iphone(self, uid):
        return iphone((m["apns"]["headers"].get("apns-collapse-id"),
                       {**({"alert": m["notification"]} if "notification" in m else {}), **m["apns"]["payload"]["aps"]})
                      for m in self.messages[uid])

    def android(self, uid):
        """The texts in the tray, where a tag replaces its like, and the sum of their counts that a launcher shows."""
        tray = {m["android"]["notification"]["tag"]: m for m in self.messages[uid] if "notification" in m}.values()
        return (sorted(m["notification"]["body"] for m in tray),
                sum(m["android"]["notification"].get("notification_count", 1) for m in tray))


class Web:
    def __init__(self, site):
        (self.port,), self.url = srv.free_ports(1), site.https(self.relay)
        self.config = {"keyFile": str(site.new_key("web")), "subject": "https://chat.example/contact?team=ops",
                       "allowedHosts": [self.url.removeprefix("https://")]}
        self.public_key = None
        launch(site.cleanup, self.port, "node", TOOLS / "node_modules/web-push-testing/src/bin/server.js", self.port)

    def reset(self):
        self.clients, self.paths = {}, []

    def post(self, path, **more):
        with requests.Session() as session:
            session.trust_env = False
            return session.post(f"http://127.0.0.1:{self.port}{path}", timeout=60, **more)

    def relay(self, path, headers, body):
        """Also checks what the server behind it ignores."""
        self.paths.append(path)
        if path == "/moved":
            return 307, {"Location": self.url + "/followed"}, b""
        if path == "/refused":
            return 403, {}, b'{"reason": "BadJwtToken"}'
        claims = jwt.decode(headers["Authorization"].removeprefix("vapid t=").split(",")[0], options={"verify_signature": False})
        assert claims["aud"] == self.url and 0 < claims["exp"] - time.time() < 86400 and len(body) <= 4096
        assert claims["sub"].startswith(("mailto:", "https://")) and re.fullmatch(r"[\w-]{1,32}", headers["Topic"])
        return self.post(path, headers=headers, data=body).status_code, {}, b""

    def device(self, uid):
        made = self.post("/subscribe", json={"applicationServerKey": self.public_key}).json()["data"]
        client = self.clients[uid] = made["clientHash"]
        if uid == "dead":
            self.post(f"/expire-subscription/{client}")
        return {"token": "", "endpoint": f"{self.url}/notify/{client}", **made["keys"]}

    def payloads(self, uid):
        answer = self.post("/get-notifications", json={"clientHash": self.clients[uid]}).json()
        return [json.loads(text) for text in answer["data"]["messages"]]

    def shown(self, uid):
        return [payload["body"] for payload in self.payloads(uid)]


class Proxy(socketserver.ThreadingTCPServer):
    """Tunnels CONNECT to these URLs only."""
    daemon_threads = True

    def __init__(self, urls):
        super().__init__(("127.0.0.1", 0), None)
        self.allowed, self.reached, self.url = urls, set(), f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, _address):
        with request.makefile("rb") as head:
            url = "https://" + head.readline().split()[1].decode()
            while head.readline().strip():
                pass
        assert url in self.allowed, url
        self.reached.add(url)
        with socket.create_connection(("127.0.0.1", int(url.rpartition(":")[2]))) as target:
            request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            other = {request: target, target: request}
            while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
                other[ready].sendall(data)
