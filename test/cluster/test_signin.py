"""One console sign-in works on every node."""
import gzip
import shutil
import signal
import socket
import subprocess
import unittest

import three
from console import admin, call, login, password, statuses
from three import srv

SMALL = {"cluster": {"slotCount": 6}}
FILES = ("data/admin.password", "data/jwt.secret")


class SignIn(three.Running, unittest.TestCase):
    def nginx(self, nodes):
        """Starts a round-robin proxy that does not pass Host, and returns its port."""
        port, root = srv.free_ports(1)[0], nodes[0].root
        servers = "".join(f"server 127.0.0.1:{node.ports['manager']};" for node in nodes)
        paths = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (root / "nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; user root; events {{}}
            http {{ access_log off; {paths} upstream nodes {{ {servers} }}
                    server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://nodes; }} }} }}""")
        process = subprocess.Popen(["/usr/sbin/nginx", "-p", root, "-c", "nginx.conf", "-e", "nginx.log"])
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)

        def listens():
            with socket.socket() as s:
                self.assertEqual(s.connect_ex(("127.0.0.1", port)), 0)
        srv.eventually(listens)
        return port

    def expect(self, nodes, token, wanted):
        srv.eventually(lambda: self.assertEqual(statuses(nodes, token), wanted))

    def test_admin_and_guest_sign_in_through_nginx_also_when_nodes_fail(self):
        cluster = self.serve(SMALL)
        port = self.nginx(cluster.nodes)
        for name in FILES:
            self.assertEqual(len({(node.root / name).read_text() for node in cluster.nodes}), 1)
        for node in cluster.nodes:
            root, guest = login(port, "admin", password(node)), login(port, "guest", "guest")
            for path in ("/manager/v1/cluster", "/metrics/app"):
                self.assertEqual([call(port, path, token=t)[0] for t in (root, guest) * 3], [200] * 6)
            for path, body in (("/manager/v1/webhooks", None), ("/manager/v1/webhooks/dead/drop", {"all": True})):
                self.assertEqual(call(port, path, body, guest)[0], 403)
                self.assertNotIn(call(port, path, body, root)[0], (401, 403))
            cluster.lose(node)

    def test_existing_files_work_on_every_node_until_they_are_deleted(self):
        cluster = self.serve(SMALL, start=False)
        nodes = cluster.nodes
        for i, node in enumerate(nodes):
            (node.root / "data").mkdir()
            for k, name in enumerate(FILES):
                (node.root / name).write_text(f"{i}{k}" * 32)
        cluster.start()
        for i, node in enumerate(nodes):
            self.expect(nodes, admin(node), [200] * 3)
            login(nodes[i - 1].ports["manager"], "admin", f"{i}0" * 32)
        old = admin(nodes[0])
        nodes[0].stop()
        for name in FILES:
            (nodes[0].root / name).unlink()
        nodes[0].start(three.READY_S)
        self.expect(nodes, old, [401] * 3)
        self.assertRaises(AssertionError, login, nodes[1].ports["manager"], "admin", "00" * 32)
        self.expect(nodes, admin(nodes[0]), [200] * 3)

        removed = admin(nodes[2])
        cluster.lose(nodes[2])
        srv.eventually(lambda: self.assertEqual(nodes[0].post("/cluster/nodes/1003/remove", {"force": 1})[0], 200), 60)
        self.expect(nodes[:2], removed, [401] * 2)

    def test_a_generated_token_works_on_every_node_until_no_file_has_it(self):
        def expect(token, *wanted):
            srv.eventually(lambda: self.assertEqual([node.call("GET", "/cluster/nodes", headers={"token": token})[0] for node in cluster.up], [*wanted]))
        cluster = self.serve({"httpOpen": False, "cluster": {"slotCount": 3}})
        first, second, third = cluster.nodes
        shared = first.token
        self.assertEqual([second.token, third.token], [shared] * 2)
        first.kill()
        shutil.rmtree(first.root / "data")
        self.assertEqual(first.start(60).token, shared)     # A replaced node gets it again.

        def revoke(node):
            node.stop()
            (node.root / "data/manager.token").unlink()
            self.assertNotEqual(node.start(60).token, shared)
        revoke(first)
        expect(first.token, 200, 200, 200)
        expect(shared, 200, 200, 200)
        self.assertEqual([node["status"] for node in first.call("GET", "/manager/v1/users?on_node=all", headers={"token": first.token},
                                                                port="manager")[1]["nodes"]], [200] * 3)
        revoke(second)
        revoke(third)
        expect(shared, 401, 401, 401)
        first.stop()
        second.stop()
        second.start(60)
        expect(first.token, 200, 200)                       # That of a member which is away is remembered.
        third.options["managerToken"] = "a-configured-token"
        third.write_config()
        third.process.send_signal(signal.SIGHUP)
        expect(third.token, 401, 401)
        expect(second.token, 200, 401)

    def test_files_that_are_too_long_to_share_give_a_session_for_every_node(self):
        cluster = self.serve(SMALL, start=False)
        for i, node in enumerate(cluster.nodes):
            (node.root / "data").mkdir()
            for name in FILES:
                (node.root / name).write_text(f"{i}" + "密" * 30, encoding="utf-8")
        cluster.start()
        for i, node in enumerate(cluster.nodes):
            self.expect(cluster.nodes, login(node.ports["manager"], "admin", f"{i}" + "密" * 30), [200] * 3)
            self.assertRaises(AssertionError, login, node.ports["manager"], "admin", f"{i}" + "密" * 21)

    def test_a_replaced_password_file_is_reloaded_and_sessions_end(self):
        nodes = self.serve(dict(SMALL, logger={"level": "info"})).nodes
        old, session, ports = password(nodes[0]), admin(nodes[0]), [node.ports["manager"] for node in nodes]
        self.expect(nodes, session, [200] * 3)
        for node in nodes:
            login(ports[-1], "admin", old)
            (node.root / FILES[0]).write_text("a new password\n")
            node.process.send_signal(signal.SIGHUP)
            srv.wait_for(lambda node=node: "log_files_reopened" in (node.root / "out.log").read_text())
            login(node.ports["manager"], "admin", "a new password")
        body = {"username": "admin", "password": old}
        for port in ports:
            srv.wait_for(lambda port=port: call(port, "/manager/login", body)[0] == 400)
        self.expect(nodes, session, [401] * 3)

    def test_a_sign_out_reaches_every_node(self):
        nodes = self.serve(SMALL).nodes
        ended, other = admin(nodes[0]), admin(nodes[0])
        self.expect(nodes, ended, [200] * 3)
        srv.wait_for(lambda: call(nodes[1].ports["manager"], "/manager/logout", {}, ended)[0] == 200)
        self.expect(nodes, ended, [401] * 3)
        self.expect(nodes, other, [200] * 3)

    def test_configured_accounts_replace_the_built_in_ones(self):
        nodes = self.serve(SMALL).nodes
        port = nodes[0].ports["manager"]
        guest = login(port, "guest", "guest")
        for node, options in ((nodes[0], {"auth": {"users": ["admin:one:*", "guest:two:*"]}}),
                              (nodes[1], {"jwt": {"secret": "a configured signing key"}})):
            node.options = srv.merged(node.options, options)
            node.write_config()
            node.process.send_signal(signal.SIGHUP)
        self.expect(nodes, guest, [401, 401, 200])
        self.assertRaises(AssertionError, login, port, "guest", "guest")
        self.assertRaises(AssertionError, login, port, "admin", password(nodes[2]))
        self.assertEqual(statuses(nodes[:1], login(port, "guest", "two")), [200])

    def test_the_secrets_are_neither_exported_nor_logged(self):
        nodes = self.serve(dict(SMALL, logger={"level": "debug"})).nodes
        node = nodes[0]
        self.assertEqual(node.post("/user/token", {"uid": "exported-user", "token": "t"})[0], 200)
        for slot in range(SMALL["cluster"]["slotCount"]):  # An export has only what this replica has applied.
            path = f"/cluster/slots/{slot}/localReplica"
            srv.wait_for(lambda path=path: len({n.call("GET", path)[1]["applied_index"] for n in nodes}) == 1)
        node.stop()
        subprocess.run([srv.PROGRAM, "export", "--out", node.root / "bundle", "-c", node.config], check=True,
                       stdout=subprocess.DEVNULL)
        files = [path for folder in ("bundle", "logs") for path in (node.root / folder).rglob("*") if path.is_file()]
        data = b"".join(gzip.decompress(p.read_bytes()) if p.suffix == ".gz" else p.read_bytes() for p in files)
        self.assertIn(b"exported-user", data)
        for name in FILES:
            self.assertNotIn((node.root / name).read_bytes(), data)
