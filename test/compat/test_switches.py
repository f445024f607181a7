"""The key `compat`: with 0.3 this build acts as 0.3.0 does, and without the key as 0.4.0 does.

Each probe is what a program of 0.3.0 does, and returns whether it gets what it expects.
"""
import http.server
import json
import os
import re
import subprocess
import threading
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from releases import NEW, ROOT, V0_3, V0_4, Case, command, run, srv, start, wkproto

# isort: split
import client_api
import pushed
from updates import User

S3 = {"publicUrl": "https://files.example.com", "bucket": "files", "pathStyle": False, "accessKey": "a", "secretKey": "b"}
SWITCHES = set(re.findall(r'^WK_SWITCH\(\w+, "(\w+)", V0_3,', (ROOT / "lib/config/compat.def").read_text(), re.M))


def direct(node: srv.Server, uid: str, peer: str) -> User:
    return User(node, uid, channel_id=peer, channel_type=1)


def deleted_chat_stays_away(node: srv.Server) -> bool:
    bob = client_api.Caller(node, "bob")
    direct(node, "spammer", "bob").send("buy")
    [row] = srv.wait_for(lambda: bob.ok("/conversation/sync", msg_count=1))
    bob.ok("/conversations/delete", channel_id="spammer", channel_type=1)
    return not bob.ok("/conversation/sync", msg_count=1, version=row["version"])


def one_command_for_a_read(node: srv.Server) -> bool:
    """A lookup delays the second command, so several chats are read one after another."""
    cy = client_api.Caller(node, "cy")
    peers = [f"peer{i}" for i in range(8)]
    for peer in peers:
        direct(node, peer, "cy").send("hello")
    srv.wait_for(lambda: len(cy.ok("/conversation/sync", msg_count=1)) == len(peers))
    phone, commands = wkproto.login(node.tcp, "cy", flag=1, token=cy.token), set()
    for peer in peers:
        cy.ok("/conversations/read", channel_id=peer, channel_type=1, message_seq=1)
        commands.add(json.loads(phone.wait("RECV", fromUid="")["payload"])["cmd"])
    phone.close()
    return commands == {"conversationUpdated"}


def registration_outlives_tokens(node: srv.Server) -> bool:
    pushed.register(node, "dee")
    for token in "first", "second":
        User(node, "dee").ok("/user/token", uid="dee", token=token, device_level=1)
    return bool(pushed.devices(node, "dee"))


def status_alerts_on_webhooks(program: Path, node: srv.Server) -> bool:
    class Lagging(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            answer = node.call("GET", self.path)[1]
            if self.path == "/cluster/health":
                answer.update(verdict="degraded", reasons=[{"key": "webhook_lag", "severity": "degraded"}])
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(answer).encode())
    with http.server.HTTPServer(("127.0.0.1", 0), Lagging) as relay:
        threading.Thread(target=relay.serve_forever, args=(0.05,), daemon=True).start()
        done = subprocess.run([program, "status", "-c", node.config, "--set", f"httpAddr=127.0.0.1:{relay.server_port}"],
                              capture_output=True, timeout=60, check=False)
        relay.shutdown()
    assert done.returncode in (0, 1), done
    return done.returncode == 1


class Switches(Case):
    old = V0_3

    def observed(self, program: Path, **options: Any) -> set[str]:
        """The switches whose behaviour this server shows."""
        node = self.node(files={"s3": S3}, clientApi={"notifyCmd": True, "requestsPerSecond": 0}, **options)
        client_api.open_port(node)
        ann = direct(start(program, node), "ann", "bob")
        upload = ann.ok("/file/upload", size=5, content_type="image/png")
        link = urlsplit(ann.ok("/file/links", file_ids=[upload["file_id"]])["links"][0]["url"])
        self.assertEqual(urlsplit(upload["url"]).hostname, link.hostname)
        probes = {"plainSync": deleted_chat_stays_away(node),
                  "noSdkCommands": one_command_for_a_read(node),
                  "keepPushDevices": registration_outlives_tokens(node),
                  "exactLinkExpiry": parse_qs(link.query)["X-Amz-Expires"] == ["900"],
                  "prependBucket": link.hostname == "files.files.example.com",
                  "strictStatus": status_alerts_on_webhooks(program, node)}
        return {name for name, holds in probes.items() if holds}

    def test_the_releases_differ_in_every_switch(self) -> None:
        self.assertEqual((self.observed(V0_3.server), self.observed(V0_4.server)), (SWITCHES, set()))

    def test_presets(self) -> None:
        self.assertEqual(self.observed(NEW), set())
        self.assertEqual(self.observed(NEW, compat=[0.4]), set())
        self.assertEqual(self.observed(NEW, compat=0.3), SWITCHES)
        self.assertEqual(self.observed(NEW, compat=["-plainsync", "0.3"]), SWITCHES - {"plainSync"})

    def test_each_switch_acts_alone(self) -> None:
        for name in sorted(SWITCHES):
            self.assertEqual(self.observed(NEW, compat=[name]), {name})

    def test_an_unknown_name_is_an_error(self) -> None:
        node = self.node()
        for name in "0.3.0", "plainSink", "-0.3", "-":
            said = run(NEW, "check-config", "-c", node.config, env={**os.environ, "WK_COMPAT": "0.3," + name}, code=78)
            self.assertRegex(said, rf'compat\[1\]: "{name}" must be .* presets 0.3 .*WK_COMPAT')

    def test_check_config_names_a_doubtful_bucket_host(self) -> None:
        node = self.node(files={"s3": S3})
        for host, *expected in (("FILES.example.com:9000", "ambiguous", ""), ("files", "ambiguous", ""),
                                ("files.costs.example.com", "ambiguous", ""), ("example.com", "", ""),
                                ("files.example.com/files", "", ""), ("files.files.example.com", "", "-prependBucket"),
                                ("files.s3.example.com", "", "-prependBucket")):
            said = [command(NEW, node, "check-config", "--set", f"files.s3.publicUrl=https://{host}", "--set", "compat=" + compat)
                    for compat in ("", "0.3")]
            self.assertEqual(["".join(re.findall("ambiguous|-prependBucket", text)) for text in said], expected, host)

    def test_a_folder_of_the_release_is_named_once_until_the_upgrade(self) -> None:
        single = start(V0_3.server, self.node())
        member = start(V0_3.server, self.node(cluster={"joinToken": "token-of-the-compat-tests"}))
        for node in single, member:
            command(NEW, start(NEW, node), "upgrade")
            start(NEW, node).stop()
            self.assertEqual(len(re.findall(r"earlier_release.*0\.3\.0; set compat", (node.root / "out.log").read_text())), 1)
