"""Every way past a check is closed until its own key opens it, and the verdict says which are open."""
import contextlib
import http.client
import json
import socket
import subprocess
import unittest

import server as srv
import wkproto
from test_defaults import own_network

SECRET, SAMPLE, POD = "9f3c1b7e5a0d4c68", "change-me", "192.0.2.1"
REMEDIES = "managerToken.*httpOpen: true"
TOKEN = {"uid": "ann", "token": "t", "device_flag": 0}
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
    def test_without_a_token_only_direct_requests_are_served(self):
        for compat in [], ["wukongim2"], ["wukongim3"]:
            server = self.serve({"compat": compat})
            for headers in NOT_DIRECT:
                with self.subTest(compat=compat, headers=headers):
                    self.assert_refused(server.call("POST", "/user/token", TOKEN, headers))
                    self.assert_refused(server.call("GET", "/connz", headers=headers))
                    self.assertEqual(server.call("GET", "/readyz", headers=headers)[0], 200)
                    self.assertEqual(server.call("GET", "/metrics", headers=headers, port="manager")[0], 200)
            self.assertFalse(self.signs_in(server, "ann", "t"))
            self.assertEqual(server.call("POST", "/user/token", TOKEN, {"Origin": server.base})[0], 200)
            self.assertTrue(self.signs_in(server, "ann", "t"))

    def test_a_proxy_header_is_not_direct_whatever_address_it_names(self):
        server = self.serve()
        for head in b"PROXY TCP4 127.0.0.1 127.0.0.1 4711 5001\r\n", b"PROXY UNKNOWN\r\n":
            connection = http.client.HTTPConnection(server.host, server.ports["http"], timeout=20)
            self.addCleanup(connection.close)
            connection.send(head)
            connection.request("GET", "/connz")
            self.assertEqual(connection.getresponse().status, 403, head)

    def test_the_verdict_reports_refused_callers(self):
        server = self.serve()
        self.assertEqual(self.reasons(server, "api_refused"), [])
        for _ in range(3):
            self.assert_refused(server.call("GET", "/route", headers=NOT_DIRECT[0]))
        [reason] = self.reasons(server, "api_refused")
        self.assertEqual((reason["n"], reason["severity"]), (3, "notice"))

    def test_a_secret_token_or_the_key_admits_the_others(self):
        for server in self.serve({"managerToken": SECRET}, token=SECRET), self.serve({"httpOpen": True}):
            for headers in NOT_DIRECT:
                self.assertEqual(server.call("POST", "/user/token", TOKEN, headers)[0], 200, headers)

    def test_the_key_does_not_replace_a_token(self):
        server = self.serve({"managerToken": SECRET, "httpOpen": True})
        self.assertEqual(server.post("/user/token", TOKEN)[0], 401)
        self.assertIn("httpOpen: has no effect", server.tail(200))

    def test_a_token_that_went_missing_opens_nothing(self):
        for options, environment in ({"managerToken": ""}, {}), ({}, {"WK_MANAGER_TOKEN": SECRET}), ({}, {"WK_MANAGERTOKEN": ""}):
            server = self.serve(options, environment=environment)
            self.assert_refused(server.call("GET", "/connz", headers=NOT_DIRECT[0]))

    def test_a_sample_token_works_only_for_direct_requests(self):
        for options in {"managerToken": SAMPLE}, {"managerToken": SECRET, "previousManagerToken": SAMPLE}:
            server = self.serve(options, token=SAMPLE)
            self.assertEqual(server.post("/user/token", TOKEN)[0], 200)
            self.assertEqual(server.call("GET", "/manager/v1/users", port="manager")[0], 200)
            self.assert_refused(server.call("POST", "/user/token", TOKEN, NOT_DIRECT[0]))
            self.assertEqual(server.call("GET", "/manager/v1/users", headers=NOT_DIRECT[0], port="manager")[0], 401)
            self.assertFalse(self.signs_in(server, "____manager", SAMPLE))
        self.assertTrue(self.signs_in(server, "____manager", SECRET))


@srv.privileged
class OtherAddress(Case):
    def test_both_ends_must_be_loopback(self):
        self.assertIsNone(own_network())
        subprocess.run(["ip", "address", "add", f"{POD}/32", "dev", "lo"], check=True)
        server = self.serve(start=False)
        server.options["httpAddr"] = f":{server.ports['http']}"
        server.write_config()
        server.start()
        for source, target, status in (POD, POD, 403), ("127.0.0.6", POD, 403), (POD, "127.0.0.1", 403), ("127.0.0.6", "127.0.0.1", 200), ("::1", "::1", 200):
            connection = http.client.HTTPConnection(target, server.ports["http"], timeout=20, source_address=(source, 0))
            self.addCleanup(connection.close)
            connection.request("POST", "/user/token", json.dumps(TOKEN), {"Host": "localhost"})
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
