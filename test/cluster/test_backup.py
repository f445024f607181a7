"""An operator saves a cluster while it runs, and brings it back."""
import http.server
import shutil
import signal
import subprocess
import threading
import unittest

import three
from three import srv
import wkproto

SLOTS, GROUPS = 6, ["g%d" % i for i in range(20)]


def command(node, *words):
    done = subprocess.run([srv.PROGRAM, *map(str, words), "--config", node.config], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
    return done.returncode, done.stdout


class Backup(three.Running, unittest.TestCase):
    def expect(self, code, text, node, *words):
        got = command(node, *words)
        self.assertEqual(got[0], code, got[1])
        self.assertIn(text, got[1])

    def server(self, **cluster):
        server = srv.Server({"cluster": {"slotCount": SLOTS, **cluster}})
        self.addCleanup(srv.Running.end, self, server)
        return server

    def change(self, node, path, **body):
        srv.eventually(lambda: self.assertEqual(node.post(path, body)[0], 200), 60)

    def fill(self, node):
        for group in GROUPS:
            self.change(node, "/channel", channel_id=group, channel_type=2, subscribers=["ann", "ben"])
            self.change(node, "/message/send", from_uid="ann", channel_id=group, channel_type=2, client_msg_no=group,
                        payload="eHh4" * 30000)

    def assert_all_is_there_and_goes_on(self, node):
        _, found = node.post("/conversation/sync", {"uid": "ben", "msg_count": 1})
        self.assertEqual({c["channel_id"]: c["last_client_msg_no"] for c in found}, {g: g for g in GROUPS})
        ben = wkproto.login(node.tcp, "ben")
        self.addCleanup(ben.close)
        self.change(node, "/message/send", from_uid="ann", channel_id="g0", channel_type=2, client_msg_no="new",
                    payload="eA==")
        self.assertGreater(ben.wait("RECV", clientMsgNo="new")["messageSeq"], 1_000_001)

    def test_a_node_that_lags_saves_what_others_acknowledged(self):
        cluster = self.serve({"cluster": {"slotCount": SLOTS}})
        first, second, late = cluster.nodes
        self.addCleanup(wkproto.login(second.tcp, "ben").close)     # on a node that the copy will not have
        for name in ("../x", "/x", "..", "a/b", ""):
            self.expect(1, "backup.dir" if name else "name must not be empty", late, "backup", name)
        late.process.send_signal(signal.SIGSTOP)
        try:
            self.fill(first)
        finally:
            threading.Timer(0.3, late.process.send_signal, [signal.SIGCONT]).start()    # the request waits for it
        self.change(late, "/cluster/backup", name="one")
        copy = self.server(nodeId=5)
        self.expect(0, "all 6 slots", copy, "restore", late.root / "data/backups/one")
        self.expect(0, "nothing is lost", copy, "check-data")
        self.expect(1, "without data", copy, "restore", late.root / "data/backups/one")
        self.assert_all_is_there_and_goes_on(copy.start())

    def test_the_command_tells_the_detail_of_a_refusal(self):
        class Late(http.server.BaseHTTPRequestHandler):     # a real node takes 30 s to say so
            def do_GET(self):       # the command polls for progress, before or after its POST
                self.wfile.write(b'HTTP/1.0 200 OK\r\n\r\n{"running":false}')

            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.wfile.write(b'HTTP/1.0 504 X\r\n\r\n{"detail":"slot 3 lags","msg":"request timeout"}')

        node = self.server().start()
        node.stop()
        late = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", node.ports["http"]), Late))
        threading.Thread(target=late.serve_forever, daemon=True).start()
        self.addCleanup(late.shutdown)
        self.expect(1, "request timeout: slot 3 lags", node, "backup", "one")

    def test_files_of_several_nodes_make_one_node_that_others_join(self):
        cluster = self.serve({"cluster": {"slotCount": SLOTS, "slotReplicaCount": 3}}, count=4)
        self.addCleanup(wkproto.login(cluster.nodes[1].tcp, "ben").close)
        copy = self.server(nodeId=5, joinToken="secret")
        folder = copy.root / "all"
        for node in cluster.nodes:
            self.expect(0, "6 of 6 slots", node, "backup", "one")
            shutil.copytree(node.root / "data/backups/one", folder, dirs_exist_ok=True)
            if node is cluster.nodes[0]:
                self.fill(node)                 # the other files are newer
        self.expect(0, "all 6 slots", copy, "restore", folder)
        copy.start(three.READY_S)
        other = self.server(nodeId=6, joinToken="secret", seed=["127.0.0.1:%d" % copy.ports["cluster"]])
        other.start(three.READY_S)
        srv.eventually(lambda: self.assertEqual([n["replicas"] for n in copy.call("GET", "/cluster/status")[1]["nodes"]],
                                                [SLOTS, SLOTS]), 60)
        self.assert_all_is_there_and_goes_on(other)
