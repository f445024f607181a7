"""What the tests of online restores share."""
import subprocess

import backups
from backups import SLOTS
from three import srv

SKIP = 1_000_000


class Restores(backups.Backups):
    def single(self, options=None, start=True):
        return srv.Running.serve(self, srv.merged({"cluster": {"slotCount": SLOTS}}, options or {}), start=start)

    def save(self, node, name="saved"):
        self.shell(node, f"wk backup - > {name}")
        return node.root / name

    def begin(self, node, data):
        """A restore that has been given these bytes, and waits for more."""
        process = subprocess.Popen([srv.PROGRAM, "restore", "-", "--online", "--skip-seq", str(SKIP), "-c", node.config],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        process.stdin.write(data)
        process.stdin.flush()
        return process

    def finish(self, process, data=b"", code=0):
        output = process.communicate(data, timeout=600)[0].decode()
        self.assertEqual(process.returncode, code, output)
        return output

    def assert_closed(self, node):
        def closed():
            try:
                status, answer = node.call("GET", "/readyz")
            except OSError as error:
                self.fail(error)
            self.assertEqual((status, answer.get("reason")), (503, "is being restored"))
            status, answer = node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": "g0", "channel_type": 2})
            self.assertEqual((status, answer.get("msg")), (503, "the cluster is being restored"))
        srv.eventually(closed, 60)

    def say(self, node, group, **more):
        return self.ok(node, "/message/send", **{"from_uid": "ann", "channel_id": group, "channel_type": 2, "wait": 1,
                                                 "payload": "eA==", "header": {"red_dot": 1}, **more})["data"]["message_seq"]

    def seqs(self, node, group, **more):
        page = self.ok(node, "/channel/messagesync", **{"login_uid": "ben", "enforce": False, "channel_id": group, "channel_type": 2,
                                                        "limit": 100, **more})
        return [message["message_seq"] for message in page["messages"]]

    def unread(self, node, uid="ben"):
        counts = {c["channel_id"]: c["unread"] for c in self.ok(node, "/conversation/sync", uid=uid, msg_count=1)}
        self.assertEqual(self.ok(node, "/conversations/unread", uid=uid)["total"], sum(counts.values()))
        return counts
