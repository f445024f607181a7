"""Sign-in with the keys and tokens of identity providers."""
import base64
import http.server
import json
import pathlib
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
import urllib.request

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import client_api
import receiver
import server as srv
import test_websocket as ws
import three
import wkproto

ACCEPTED, REFUSED, CLOSED = 1, 2, None
OLD, NEW = (rsa.generate_private_key(65537, 2048) for _ in range(2))
SECRET = "a shared secret of at least 32 bytes"


def jwk(key, kid, algorithm="RS256", **more):
    return {**json.loads(jwt.algorithms.get_default_algorithms()[algorithm].to_jwk(key)), "kid": kid, **more}


def key_set(**keys):
    return {"keys": [jwk(key.public_key(), kid) for kid, key in keys.items()]}


def sign(key=OLD, kid="old", algorithm="RS256", **claims):
    claims = {"sub": "anna", "aud": "chat", "iat": time.time(), "exp": int(time.time()) + 900, **claims}
    return jwt.encode({k: v for k, v in claims.items() if v is not None}, key, algorithm, {"kid": kid} if kid else None)


def connack(data):
    return wkproto.Splitter().feed(data)[0]["reasonCode"] if data else CLOSED


def login(node, token, uid="anna", port=None):
    client = ws.Client(port or node.ports["tcp"], bool(port))
    with client.sock:
        client.send(wkproto.connect_frame(uid, token=token))
        return connack(client.more())


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def problems(node):
    return json.dumps(node.call("GET", "/cluster/health")[1])


class Pages(receiver.Handler):
    """A page is a document, raw bytes, a status or the target of a redirect."""

    def do_GET(self):
        self.server.requests += 1
        self.server.awake.wait(60)
        page = self.server.pages[self.path]
        body = page if isinstance(page, bytes) else json.dumps(page).encode()
        self.send_response(page if isinstance(page, int) else 302 if isinstance(page, str) else 200)
        self.send_header("Content-Length", len(body))
        if isinstance(page, str):
            self.send_header("Location", page)
        self.end_headers()
        self.wfile.write(body)


class Providers(srv.Running, unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def publish(self, page, certificate=None):
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Pages))
        site.pages, site.requests, site.awake = {"/": page}, 0, threading.Event()
        site.url = f"{'https' if certificate else 'http'}://127.0.0.1:{site.server_port}/"
        site.awake.set()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            site.socket = context.wrap_socket(site.socket, server_side=True)
        threading.Thread(target=site.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(site.shutdown)
        return site

    def file(self, content, name="keys.json"):
        (self.folder / name).write_bytes(content if isinstance(content, bytes) else json.dumps(content).encode())
        return str(self.folder / name)

    def node(self, jwks="", options=None, start=True, **settings):
        return self.serve({"clientJwt": {"jwks": jwks, "audience": "chat", **settings}, "cluster": {"slotCount": 2},
                           **(options or {})}, start=start)

    def reload(self, node, **settings):
        node.options["clientJwt"].update(settings)
        node.write_config()
        node.process.send_signal(signal.SIGHUP)

    def soon(self, reason, *attempt):
        srv.eventually(lambda: self.assertEqual(login(*attempt), reason), 60)

    def openid_provider(self, port, **keys):
        """Starts it, and returns its process and an ID token from the authorization code flow."""
        private = {"keys": [{k: v for k, v in jwk(key, kid).items() if k != "key_ops"} for kid, key in keys.items()]}
        process = self.enterContext(subprocess.Popen(
            ["node", pathlib.Path(__file__).with_name("provider.mjs"), str(port), json.dumps(private)],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor, urllib.request.ProxyHandler({}))

        def visit(url, **form):
            with browser.open(url, urllib.parse.urlencode(form).encode() or None, 60) as page:
                return page.url, page.read()

        base = f"http://127.0.0.1:{port}"
        srv.wait_for(lambda: listens(port), 90)
        url, _ = visit(f"{base}/auth?client_id=chat&response_type=code&scope=openid")
        url, _ = visit(url, prompt="login", login="anna", password="any")
        url, _ = visit(url, prompt="consent")
        code, = urllib.parse.parse_qs(urllib.parse.urlsplit(url).query)["code"]
        _, tokens = visit(f"{base}/token", grant_type="authorization_code", code=code, client_id="chat",
                          client_secret="secret")
        return process, json.loads(tokens)["id_token"]

    def test_a_real_provider_rotates_its_key_and_goes_down(self):
        port, = srv.free_ports(1)
        issuer = f"http://127.0.0.1:{port}"
        provider, before = self.openid_provider(port, old=OLD)
        node = self.node(f"{issuer}/.well-known/openid-configuration", issuer=issuer)
        self.assertEqual((login(node, before), login(node, before, "ben")), (ACCEPTED, REFUSED))
        provider.kill()
        provider.wait()
        provider, after = self.openid_provider(port, new=NEW, old=OLD)
        self.assertEqual(jwt.get_unverified_header(after)["kid"], "new")
        self.assertEqual((login(node, after), login(node, before)), (ACCEPTED, ACCEPTED))
        provider.kill()
        provider.wait()
        self.assertEqual(login(node, sign(kid="newest", iss=issuer)), CLOSED)
        self.assertEqual((login(node, after), login(node, before)), (ACCEPTED, ACCEPTED))
        node.stop()
        self.assertEqual(login(node.start(), after), ACCEPTED)
        srv.eventually(lambda: self.assertIn("jwks_unavailable", problems(node)))

    def test_a_rotation_refuses_nobody_in_a_cluster(self):
        site = self.publish(key_set(old=OLD))
        cluster = three.Cluster({"clientJwt": {"jwks": site.url, "audience": "chat"}, "cluster": {"slotCount": 3}})
        self.addCleanup(self.end, cluster)
        cluster.start()
        for n, node in enumerate(cluster.nodes):  # two of them do not lead the user's slot
            self.soon(ACCEPTED, node, sign())
            site.pages["/"] = key_set(old=OLD, **{f"new{n}": NEW})
            self.assertEqual(login(node, sign(NEW, f"new{n}", groups="g" * 11000)), ACCEPTED)

    def test_the_client_api_waits_for_a_rotated_key(self):
        site = self.publish(key_set(old=OLD))
        node = client_api.serve(self, {"clientJwt": {"jwks": site.url, "audience": "chat"}})
        self.assertEqual(login(node, sign()), ACCEPTED)
        site.pages["/"] = key_set(old=OLD, new=NEW)
        site.awake.clear()
        threading.Timer(0.3, site.awake.set).start()
        self.assertEqual(client_api.Caller(node, "anna", sign(NEW, "new")).call("/conversation/list", {})[0], 200)

    def test_unknown_keys_cause_few_fetches(self):
        site, began = self.publish(key_set(old=OLD)), time.monotonic()
        node = self.node(site.url)
        self.assertEqual(login(node, sign()), ACCEPTED)
        before = site.requests
        for token in sign(kid="a", exp=1), sign(kid="b", aud="mail"), sign(None, "c", "none"), sign(SECRET, "d", "HS256"):
            self.assertEqual(login(node, token), REFUSED)
        self.assertLessEqual(site.requests, before + 1)
        self.assertEqual(login(node, sign(kid="never published")), REFUSED)
        self.assertNotIn(ACCEPTED, [login(node, sign(kid=str(n))) for n in range(60)])
        self.assertLessEqual(site.requests, 4 + (time.monotonic() - began) / 5)
        site.pages["/"], token = key_set(new=NEW), sign(NEW, "new")
        self.assertEqual(srv.wait_for(lambda: login(node, token)), ACCEPTED)
        self.assertEqual(srv.wait_for(lambda: login(node, sign())), REFUSED)

    def test_a_failing_provider_is_reported_and_the_keys_stay(self):
        site = self.publish(503)
        node = self.node(site.url)
        self.assertEqual(login(node, sign()), CLOSED)
        site.pages["/"] = key_set(old=OLD)
        self.soon(ACCEPTED, node, sign())
        srv.eventually(lambda: self.assertNotIn("jwks_unavailable", problems(node)))
        for site.pages["/"], cause in (404, "status 404"), (b"<html>", "not valid JSON"), ({"keys": []}, "no signing"):
            self.reload(node)
            srv.eventually(lambda cause=cause: self.assertIn(cause, problems(node)))
            self.assertEqual(login(node, sign()), ACCEPTED)
        site.awake.clear()
        before = site.requests
        waiting = wkproto.Client(node.tcp, "anna", token=sign(NEW, "new"))
        self.addCleanup(waiting.close)
        srv.wait_for(lambda: site.requests > before)
        self.assertEqual(login(node, sign()), ACCEPTED)
        self.assertEqual(node.stop(), 0)

    def test_https_is_verified_and_never_left(self):
        pair = self.folder / "cert.pem", self.folder / "key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=provider", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-out", pair[0], "-keyout", pair[1]], check=True, capture_output=True)
        site, plain = self.publish("/keys", pair), self.publish(key_set(new=NEW))
        site.pages["/keys"] = key_set(old=OLD)
        self.assertEqual(login(self.node(site.url), sign()), CLOSED)
        node = self.node(site.url, {"outbound": {"caFile": str(pair[0])}})
        self.assertEqual(login(node, sign()), ACCEPTED)
        for kid, site.pages["/"] in ("new", plain.url), ("newer", {"jwks_uri": plain.url}):
            self.assertEqual((login(node, sign(NEW, kid)), plain.requests), (CLOSED, 0))

    def test_a_file_is_read_again_and_a_withdrawn_key_stops_working(self):
        node = self.node(self.file(json.dumps(key_set(old=OLD)).encode("utf-8-sig")), jwksRefresh="5s")
        self.assertEqual(login(node, sign()), ACCEPTED)
        self.file(key_set(old=OLD, new=NEW))
        self.assertEqual(login(node, sign(NEW, None)), ACCEPTED)
        self.file(key_set(new=NEW))
        self.soon(REFUSED, node, sign())

    def test_every_algorithm_as_a_key_set_and_as_a_key_file(self):
        pairs = [*((f"{family}{bits}", OLD) for family in ("RS", "PS") for bits in (256, 384, 512)),
                 *((name, ec.generate_private_key(curve()))
                   for name, curve in (("ES256", ec.SECP256R1), ("ES384", ec.SECP384R1), ("ES512", ec.SECP521R1))),
                 ("EdDSA", ed25519.Ed25519PrivateKey.generate()), ("EdDSA", ed448.Ed448PrivateKey.generate()),
                 *((f"HS{bits}", SECRET) for bits in (256, 384, 512))]
        keys, items = [], []
        for n, (name, key) in enumerate(pairs):
            public = key.encode() if key is SECRET else key.public_key()
            text = public if key is SECRET else public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
            keys.append(jwk(public, f"set{n}", name, alg=name))
            items.append(f"file{n}:{name}:{self.file(text, str(n))}")
        node = self.node(self.file({"keys": keys}), keys=items)
        for n, (name, key) in enumerate(pairs):
            for kid in f"set{n}", f"file{n}":
                token, other = sign(key, kid, name), sign(key, kid, name, sub="ben")
                forged = token.rpartition(".")[0] + "." + other.rpartition(".")[2]
                self.assertEqual([login(node, t) for t in (token, forged, token[:-8])], [ACCEPTED, REFUSED, REFUSED], name)

    def test_the_forms_of_a_public_key(self):
        pem, der = (OLD.public_key().public_bytes(e, PublicFormat.SubjectPublicKeyInfo) for e in (Encoding.PEM, Encoding.DER))
        forms = [der, base64.b64encode(der), pem.replace(b"\n", b" "), pem.decode(), pem.decode().replace("\n", "\r\n").encode("utf-8-sig"),
                 OLD.public_key().public_bytes(Encoding.PEM, PublicFormat.PKCS1), jwk(OLD.public_key(), None),
                 key_set(other=NEW, k7=OLD)]
        node = self.node(keys=[f"k{n}:RS256:{self.file(form, str(n))}" for n, form in enumerate(forms)])
        self.assertEqual([login(node, sign(kid=f"k{n}")) for n in range(len(forms))], [ACCEPTED] * len(forms))

    def test_what_providers_publish(self):
        certificate, private = (path.read_text() for path in srv.certificate(self.folder))
        public, weak = OLD.public_key(), rsa.generate_private_key(65537, 1024)
        padded = base64.b64encode(public.public_numbers().n.to_bytes(257, "big")).decode()
        site = self.publish({"keys": [
            jwk(public, "unusable", use="enc"), jwk(public, "unusable", alg="RSA-OAEP"), jwk(public, "unusable", alg="PS256"),
            jwk(public, "unusable", key_ops=["encrypt"]), jwk(weak.public_key(), "unusable"), jwk(SECRET, "unusable", "HS256"),
            None, {"kty": "AKP"}, {"kty": "EC", "crv": "P-256", "x": "AA", "y": "AA"}, {"kty": "RSA", "n": "!"},
            jwk(public, "no alg", x5t="x", issuer="https://example.com/{tenantid}"), jwk(public, "a/b+c=", n=padded),
            {"kty": "EC", "kid": "x5c", "x5c": ["".join(certificate.splitlines()[1:-1])]}]})
        node = self.node(site.url)
        for signer in (OLD, "no alg"), (OLD, "no alg", "PS384"), (OLD, "a/b+c="), (private, "x5c", "ES256"):
            self.assertEqual(login(node, sign(*signer)), ACCEPTED, signer[1])
        for signer in (OLD, "unusable"), (weak, "unusable"), (SECRET, "unusable", "HS256"):
            self.assertEqual(login(node, sign(*signer)), REFUSED)
        site.pages["/"] = {"by id": certificate}
        self.assertEqual(login(node, sign(private, "by id", "ES256")), ACCEPTED)

    def test_what_providers_issue(self):
        node = self.node(self.file(key_set(old=OLD)), otherAudiences=["ios"])
        for sub in "auth0|5f7c", 42, 108234567890123456789:
            self.assertEqual(login(node, sign(sub=sub, aud=["account", "ios"], name="cut \ud83d\0"), str(sub)), ACCEPTED)
        for sub, uid in ("anna\0x", "anna"), ("a\ud83d", "a\ufffd"), (42.5, "42"), (["anna"], "anna"), (None, "anna"):
            self.assertEqual(login(node, sign(sub=sub), uid), REFUSED, uid)
        timeless = sign(iat=None)
        self.assertEqual(login(node, timeless), ACCEPTED)
        node.post("/user/device_quit", {"uid": "anna", "device_flag": -1})
        self.assertEqual(login(node, timeless), REFUSED)
        for name, claims in [("cognito:username", {"cognito:username": "ben"}), ("app.user.id", {"app": {"user": {"id": "ben"}}}),
                             ("https://example.com/uid", {"https://example.com/uid": "ben"})]:
            self.reload(node, uidClaim=name, audienceClaim="client_id", issuer="https://id", otherIssuers=["id"])
            token = sign(aud=None, client_id="chat", iss="id", **claims)
            self.soon(ACCEPTED, node, token, "ben")
            self.assertEqual((login(node, token), login(node, sign(iss="id", **claims), "ben")), (REFUSED, REFUSED))

    def test_the_longest_token_on_every_transport(self):
        pair, (tls,) = srv.certificate(self.folder), srv.free_ports(1)
        node = self.serve({"clientJwt": {"jwks": self.file(key_set(old=OLD))}, "tlsAddr": f"127.0.0.1:{tls}",
                           "tlsConfig": {"certFile": str(pair[0]), "keyFile": str(pair[1])},
                           "cluster": {"slotCount": 2}}, wss=pair)
        size = (16384 - len(sign(iat=1, groups=""))) * 3 // 4
        token = sign(iat=1, groups="g" * (size - 1))
        self.assertEqual([login(node, token), login(node, token, port=tls), login(node, sign(iat=1, groups="g" * (size + 3)))],
                         [ACCEPTED, ACCEPTED, REFUSED])
        rpc = wkproto.JsonClient(node.tcp, "anna", token=token)
        self.addCleanup(rpc.close)
        self.assertEqual(rpc.connack["result"]["reasonCode"], ACCEPTED)
        for port in "ws", "wss":
            client = ws.Client(node.ports[port], port == "wss")
            with client.sock:
                client.send(ws.UPGRADE)
                self.assertEqual(client.status()[0], 101)
                client.send(ws.frame(ws.BINARY, wkproto.connect_frame("anna", token=token)))
                self.assertEqual(connack(client.frame()[1]), ACCEPTED)

    def test_mistakes_in_the_settings_are_named(self):
        url = self.publish(404).url
        for settings, status, text in [({"jwks": url, "audience": ""}, 78, "audience: is required"),
                                       ({"jwks": self.file(key_set(old=OLD)), "audience": ""}, 0, "audience: is empty"),
                                       ({"jwks": "absent.json"}, 78, "No such file"),
                                       ({"jwks": self.file({"keys": []}, "empty")}, 78, "no signing key"),
                                       ({"keys": [f"a:RS256:{url}"]}, 78, "belongs in clientJwt.jwks")]:
            done = subprocess.run([srv.PROGRAM, "check-config", "-c", self.node(start=False, **settings).config],
                                  capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, status, done)
            self.assertIn(text, done.stdout + done.stderr)
