"""Every way past a check is closed until its own key opens it, and the verdict says which are open."""
import contextlib
import http.client
import json
import signal
import socket
import subprocess
import unittest

import server as srv
import wkproto
from test_defaults import own_network

SECRET, SAMPLE, POD = "9f3c1b7e5a0d4c68", "change-me", "192.0.2.1"
REMEDIES = "managerToken.*httpOpen: true"
TOKEN = {"uid": "ann", "token": "t", "device_flag": 0}
NO_TOKEN = {"token": ""}
NOT_DIRECT = [{"X-Forwarded-For": "127.0.0.1"}, {"X-Forwarded-Host": "localhost"}, {"X-Forwarded-Proto": "https"},
              {"X-Real-IP": "127.0.0.1"}, {"Forwarded": "for=127.0.0.1"}, {"Via": "1.1 proxy"},
              {"Origin": "https://shop.example"}, {"Origin": "null"}, {"Host": "rebound.example"},
              {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors"}]
DOORS = {"tokenAuthOn": {"tokenAuthOn": False}, "httpOpen": {"httpOpen": True}, "stress": {"stress": True},
         "customerService.visitorsOn": {"customerService": {"visitorsOn": True}}, "event.pushPrivate": {"event": {"pushPrivate": True}}}


class Case(srv.Running, unittest.TestCase):
    def serve(self, options=None, **more):
        return super().serve(srv.merged({"cluster": {"slotCount": 2}}, options or {}), preset={}, **more)

    def reasons(self, server, key):
        with server.hold("health"):
            status, health = server.call("GET", "/cluster/health")
        self.assertEqual((status, health["verdict"]), (200, "healthy"), health)
        return [reason for reason in health["reasons"] if reason["key"] == key]

    def signs_in(self, server, uid, token="", head=b""):
        client = wkproto.Client(server.tcp, uid, login=False)
        self.addCleanup(client.close)
        with contextlib.suppress(ConnectionError):
            client.raw(head + wkproto.connect_frame(uid, device=f"d{id(client)}", token=token))
        return (client.wait("CONNACK") or {}).get("reasonCode") == 1

    def assert_refused(self, result):
        self.assertEqual(result[0], 403, result)
        self.assertRegex(result[1]["msg"], REMEDIES)


class Api(Case):
    def assert_unauthorized(self, result, words):
        self.assertEqual((result[0], result[1]["status"], result[1]["code"]), (401, 401, "unauthorized"), result)
        self.assertIn(words, result[1]["msg"])
        self.assertIn('in the header "token"', result[1]["msg"])

    def test_without_a_manager_token_every_caller_needs_the_generated_one(self):
        for compat in [], ["wukongim2"], ["wukongim3"]:
            server = self.serve({"compat": compat})
            file = server.root / "data/manager.token"
            self.assertEqual(file.stat().st_mode & 0o777, 0o600)
            self.assert_unauthorized(server.call("POST", "/user/token", TOKEN, NO_TOKEN), str(file))
            self.assert_unauthorized(server.call("GET", "/cluster/status", headers={"token": server.token[:-1]}), "wrong value")
            for headers in NOT_DIRECT:
                with self.subTest(compat=compat, headers=headers):
                    self.assert_unauthorized(server.call("POST", "/user/token", TOKEN, headers | NO_TOKEN), " <rootDir>/manager.token")
                    self.assertEqual(server.call("GET", "/cluster/status", headers=headers)[0], 200)
                    self.assertEqual(server.call("GET", "/readyz", headers=headers | NO_TOKEN)[0], 200)
                    self.assertEqual(server.call("GET", "/metrics", headers=headers, port="manager")[0], 200)
            self.assertFalse(self.signs_in(server, "ann", "t"))
            self.assertEqual(server.post("/user/token", TOKEN)[0], 200)
            self.assertTrue(self.signs_in(server, "ann", "t"))
            self.assertNotIn(server.token, server.tail(1000))

    def test_a_refusal_says_what_to_send_and_is_empty_in_a_dialect(self):
        server = self.serve({"managerToken": SECRET})
        self.assertFalse((server.root / "data/manager.token").exists())
        self.assert_unauthorized(server.post("/user/token", TOKEN), "managerToken")
        self.assert_unauthorized(server.call("POST", "/user/token", TOKEN, {"Authorization": f"Bearer {SECRET}"}), "from Authorization")
        self.assertEqual(self.serve({"managerToken": SECRET, "compat": ["wukongim3"]}).post("/user/token", TOKEN), (401, ""))

    def test_the_key_does_not_open_the_routes_of_operators(self):
        server = self.serve({"httpOpen": True})
        self.assertEqual(server.call("POST", "/user/token", TOKEN, {"token": "any"})[0], 200)
        for method, path in ("GET", "/cluster/status"), ("GET", "/manager/v1/webhooks/dead"), ("POST", "/slot/skip"):
            self.assert_unauthorized(server.call(method, path, headers=NO_TOKEN), "manager.token")
            self.assertNotIn(server.call(method, path)[0], (401, 403), path)
        self.assertEqual([server.call("GET", "/manager/v1/users", headers={"token": token}, port="manager")[0]
                          for token in ("", server.token)], [401, 200])

    def test_the_file_decides_and_the_commands_read_it(self):
        def command(*words):
            return subprocess.run([srv.PROGRAM, *words, "-c", server.config], capture_output=True, text=True, check=False)

        def accepts(token):
            return server.call("GET", "/route", headers={"token": token})[0] == 200
        server = self.serve()
        file, first = server.root / "data/manager.token", server.token
        self.assertIn(f"back-ends that call the HTTP API without a token get 401, also on this machine. Have them send a random "
                      f"managerToken, or the generated one in {file}", command("check-config").stderr)
        server.stop()
        self.assertEqual(server.start().token, first)
        self.assertEqual(command("backup", "one").returncode, 0)
        for content, cause in (SAMPLE, "published sample"), ("short", "16 to 64 bytes"), ("x" * 65, "16 to 64"), ("\n", "is empty"):
            file.write_text(content)
            self.assertRegex(command("check-config").stderr, f"{file} .*{cause}")
        server.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertIn("config_not_reloaded", server.tail()))
        self.assertTrue(accepts(first))
        self.assertIn(f"hint: {file} is empty", command("status").stderr)
        file.write_text(SECRET + "\r\n")
        server.process.send_signal(signal.SIGHUP)
        srv.wait_for(lambda: accepts(SECRET))
        self.assertFalse(accepts(first))
        file.unlink()
        server.process.send_signal(signal.SIGHUP)
        srv.wait_for(lambda: not accepts(SECRET))
        self.assertTrue(accepts(server.token))
        self.assertNotEqual(server.token, first)

    def test_a_proxy_header_is_not_direct_whatever_address_it_names(self):
        server = self.serve({"managerToken": SAMPLE})
        for head in b"PROXY TCP4 127.0.0.1 127.0.0.1 4711 5001\r\n", b"PROXY UNKNOWN\r\n":
            connection = http.client.HTTPConnection(server.host, server.ports["http"], timeout=20)
            self.addCleanup(connection.close)
            connection.send(head)
            connection.request("GET", "/connz", headers={"token": SAMPLE})
            self.assertEqual(connection.getresponse().status, 403, head)

    def test_the_verdict_reports_refused_callers(self):
        server = self.serve()
        self.assertEqual(self.reasons(server, "api_refused"), [])
        for _ in range(3):
            self.assertEqual(server.call("GET", "/route", headers=NO_TOKEN)[0], 401)
        [reason] = self.reasons(server, "api_refused")
        self.assertEqual((reason["n"], reason["severity"]), (3, "notice"))

    def test_a_secret_token_or_the_key_admits_the_others(self):
        for server, token in (self.serve({"managerToken": SECRET}), SECRET), (self.serve({"httpOpen": True}), ""):
            for headers in NOT_DIRECT:
                self.assertEqual(server.call("POST", "/user/token", TOKEN, headers | {"token": token})[0], 200, headers)

    def test_the_key_does_not_replace_a_token(self):
        server = self.serve({"managerToken": SECRET, "httpOpen": True})
        self.assertEqual(server.post("/user/token", TOKEN)[0], 401)
        self.assertIn("httpOpen: has no effect", server.tail(200))

    def test_a_token_that_went_missing_opens_nothing(self):
        for options, environment in ({"managerToken": ""}, {}), ({}, {"WK_MANAGERTOKEN": ""}):
            server = self.serve(options, environment=environment)
            self.assert_unauthorized(server.call("GET", "/connz", headers=NO_TOKEN), "manager.token")
        with self.assertRaisesRegex(RuntimeError, "did you mean WK_MANAGERTOKEN"):
            self.serve(environment={"WK_MANAGER_TOKEN": SECRET})

    def test_a_sample_token_works_only_for_direct_requests(self):
        for options in {"managerToken": SAMPLE}, {"managerToken": SECRET, "previousManagerToken": SAMPLE}:
            server = self.serve(options, token=SAMPLE)
            self.assertEqual(server.post("/user/token", TOKEN)[0], 200)
            self.assertEqual(server.call("GET", "/manager/v1/users", port="manager")[0], 200)
            for headers in NOT_DIRECT:
                self.assert_refused(server.call("POST", "/user/token", TOKEN, headers))
            self.assertEqual(server.call("GET", "/manager/v1/users", headers=NOT_DIRECT[0], port="manager")[0], 401)
            self.assertFalse(self.signs_in(server, "____manager", SAMPLE))
        self.assertTrue(self.signs_in(server, "____manager", SECRET))


@srv.privileged
class OtherAddress(Case):
    def test_both_ends_must_be_loopback_for_a_sample(self):
        self.assertIsNone(own_network())
        subprocess.run(["ip", "address", "add", f"{POD}/32", "dev", "lo"], check=True)
        server = self.serve({"managerToken": SAMPLE}, start=False)
        server.options["httpAddr"] = f":{server.ports['http']}"
        server.write_config()
        server.start()
        for source, target, status in (POD, POD, 403), ("127.0.0.6", POD, 403), (POD, "127.0.0.1", 403), ("127.0.0.6", "127.0.0.1", 200), ("::1", "::1", 200):
            connection = http.client.HTTPConnection(target, server.ports["http"], timeout=20, source_address=(source, 0))
            self.addCleanup(connection.close)
            connection.request("POST", "/user/token", json.dumps(TOKEN), {"Host": "localhost", "token": SAMPLE})
            self.assertEqual(connection.getresponse().status, status, (source, target))


class Doors(Case):
    def test_nobody_signs_in_without_a_token_in_any_dialect(self):
        for compat in [], ["wukongim2"], ["wukongim3", "easySdk"]:
            server = self.serve({"compat": compat})
            self.assertEqual(server.post("/user/token", TOKEN)[0], 200)
            for uid in "ann", "eve", "____manager", "____system", "support___vstr":
                self.assertFalse(self.signs_in(server, uid), (compat, uid))
            self.assertTrue(self.signs_in(server, "ann", "t"))
            self.assertEqual(self.reasons(server, "door_open"), [])

    def test_the_verdict_and_the_log_name_each_open_door(self):
        for key, options in DOORS.items():
            server = self.serve(options)
            self.assertEqual([(r["subject"], r["severity"]) for r in self.reasons(server, "door_open")], [(key, "notice")])
            srv.eventually(lambda server=server, key=key: self.assertIn(f'unprotected text="{key} is', server.tail(200)))

    def test_the_default_limit_of_an_address_spares_private_ones(self):
        server = self.serve({"tokenAuthOn": False})
        for source, last in ("10.1.2.3", True), ("203.0.113.7", False):
            head = f"PROXY TCP4 {source} 10.0.0.1 4711 5100\r\n".encode()
            self.assertEqual([self.signs_in(server, f"{source}-{i}", head=head) for i in range(201)], [True] * 200 + [last])


class NewCluster(Case):
    def first_node(self, options):
        """One of three nodes, which waits for the others."""
        server = self.serve(options, start=False)
        ports = [server.ports["cluster"], *srv.free_ports(2)]
        server.options["cluster"]["initNodes"] = [f"{1001 + i}@127.0.0.1:{port}" for i, port in enumerate(ports)]
        server.write_config()
        return server

    def assert_waits_for_the_others(self, server):
        def listens():
            self.assertIsNone(server.process.poll(), server.tail())
            with contextlib.suppress(OSError), socket.create_connection((server.host, server.ports["cluster"]), 2):
                return True
        server.launch()
        srv.wait_for(listens, what="the port for other nodes")
        server.kill()

    def test_it_needs_a_token_also_at_the_second_start(self):
        server = self.first_node({})
        done = subprocess.run([srv.PROGRAM, "check-config", "--strict-config", "--config", server.config], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 78)
        self.assertIn("so this node would not start", done.stderr)
        for _ in range(2):
            server.launch()
            self.assertNotEqual(server.process.wait(60), 0)
        self.assertEqual((server.root / "out.log").read_text().count("wkim-server: cluster.joinToken is not set"), 2, server.tail())

    def test_a_dialect_or_a_key_lets_it_start(self):
        for options in ({"compat": ["wukongim2"]}, {"compat": ["wukongim3"]}, {"cluster": {"joinToken": SECRET}},
                        {"cluster": {"joinTokenOptional": True}}, {"cluster": {"joinToken": SAMPLE}}):
            self.assert_waits_for_the_others(self.first_node(options))

    def test_a_sample_token_does_not_guard_a_port_that_others_reach(self):
        server = self.first_node({"cluster": {"joinToken": SAMPLE, "addr": "tcp://0.0.0.0:11110"}})
        done = subprocess.run([srv.PROGRAM, "check-config", "--config", server.config], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 78)
        self.assertRegex(done.stderr, "(?m)^config: cluster.joinToken: is a published sample")


if __name__ == "__main__":
    unittest.main()
