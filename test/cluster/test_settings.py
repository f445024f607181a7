"""Settings that must be equal: the verdict names each difference, and webhooks wait for its end."""
import re
import signal
import subprocess
import unittest

import three
from failures import configure

# isort: split
import server as srv
from receiver import Receiver
from updates import b64

TABLE = (three.ROOT / "lib/config/config.def").read_text()
MARKED = {key: (kind, default) for key, kind, default in re.findall(r'^X\("([\w.]+)", (\w+), "([^"]*)", [^,]+, [^,]+, [ED]\b', TABLE, re.MULTILINE)}
# Only a program that embeds a node can set these.  bindings/python/test/test_closing.py does.
IN_PROCESS = {"webhook.inProcess", "webhook.inProcessEvents", "push.inProcess", "datasource.inProcess"}
URL = "http://127.0.0.1:9"
# What all nodes have, so that every marked key has an effect.
SHARED = {"managerToken": "the-shared-manager-token", "clientApi.addr": "own", "files.s3.publicUrl": URL, "files.s3.bucket": "chat",
          "files.s3.accessKey": "key", "files.s3.secretKey": "a-secret-of-the-bucket", "search.on": True, "tokenAuthOn": True,
          "webhook.before_send.enabled": True, "webhook.before_send.http_addr": URL}
OTHER = {"auth.users": ["boss:a-long-password:*"], "clients.channelTypes": [1, 2], "clientApi.origins": ["https://app.example.com"],
         "channel.history": "all" if MARKED["channel.history"][1] != "all" else "joined", "webhook.focusEvents": ["msg.notify"],
         "webhook.grpcAddr": "127.0.0.1:9", "webhook.before_send.on_timeout": "allow", "webhook.before_send.on_error": "allow",
         "plugin.required": ["filter"], "plugin.failOpen": ["other"], "search.fields": ["title"], "files.maxSize": "1MB"}
# Each of these takes the effect from another key, or needs one off.
LATER = {"search.on", "webhook.before_send.enabled", "webhook.grpcAddr", "stress", "tokenAuthOn", "conversation.on"}


def other_value(key):
    kind, default = MARKED[key]
    if kind == "BOOL":
        return not SHARED.get(key, default == "true")
    return OTHER.get(key) or {"DURATION": "7m", "URL": URL + "/other"}.get(kind, "another-" + key.replace(".", "-").lower())


def nested(flat):
    options = {}
    for key, value in flat.items():
        for name in reversed(key.split(".")):
            value = {name: value}  # noqa: PLW2901
        options = srv.merged(options, value)
    return options


class Case(three.Running, unittest.TestCase):
    def differences(self, node):
        """{(key, index of the node)}"""
        reasons = node.call("GET", "/cluster/health")[1]["reasons"]
        return {(r["subject"], r["node"] - three.FIRST_ID) for r in reasons if r["key"] in ("setting_differs", "join_token_differs")}

    def expect(self, node, differences):
        srv.eventually(lambda: self.assertEqual(self.differences(node), differences), 60)

    def restart(self, node, options):
        node.stop()
        configure(node, options)
        node.launch()


class Verdict(Case):
    def test_every_marked_key_is_named_with_its_node(self):
        self.assertGreater(len(MARKED), 60)
        cluster = self.serve(nested({**SHARED, "cluster.slotCount": 3}), start=False, token=SHARED["managerToken"])
        for node in cluster.nodes:
            configure(node, {"clientApi": {"addr": f"127.0.0.1:{srv.free_ports(1)[0]}"}})
        first, _, odd = cluster.start().nodes
        shared = odd.options
        self.expect(first, set())
        # A node with another join token would not link again.  test_guards.py reloads one.
        for keys in (set(MARKED) - IN_PROCESS - LATER - {"cluster.joinToken"}, LATER):
            changes = {key: other_value(key) for key in keys}
            if "tokenAuthOn" in keys:
                changes["clientApi.addr"] = ""      # It needs tokens.
            odd.options = shared
            self.restart(odd, nested(changes))
            self.expect(first, {(key, 2) for key in keys})
            said = subprocess.run([srv.PROGRAM, "status", "--config", first.config], text=True, capture_output=True, check=False)
            self.assertEqual([key for key in keys if f"{key} differs: node 1003" not in said.stdout], [], said.stdout)
            self.assertRegex(said.stdout, "verdict: (degraded|critical)")
        odd.options = shared
        self.restart(odd, {"limits": {"maxUnacked": 500}, "message": {"revokeWindow": MARKED["message.revokeWindow"][1]}})
        cluster.wait()
        srv.eventually(lambda: self.assertEqual(first.call("GET", "/cluster/health")[1]["verdict"], "healthy"), 90)

    def test_a_secret_is_equal_to_the_previous_one_beside_it(self):
        cluster = self.serve({"cluster": {"slotCount": 3}, "webhook": {"secret": "the-old-secret"}})
        first, second, _ = cluster.nodes
        for previous, expected in ("", {("webhook.secret", 1)}), ("the-old-secret", set()), ("a-wrong-one", {("webhook.secret", 1)}):
            configure(second, {"webhook": {"secret": "the-new-secret", "previousSecret": previous}})
            second.process.send_signal(signal.SIGHUP)
            for node in first, second:
                self.expect(node, expected)


class Webhooks(Case):
    def receiver(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        return hook

    def send(self, cluster):
        """One message in every slot, and more."""
        numbers = {f"n{i}" for i in range(30)}
        for number in numbers:
            body = {"from_uid": "ann", "channel_id": number, "channel_type": 1, "client_msg_no": number, "payload": b64("hi")}
            srv.wait_for(lambda body=body: cluster.post("/message/send", body)[0] == 200, 60)
        return numbers

    def give_all(self, cluster, hook, numbers):
        for node in cluster.nodes[1:]:
            self.restart(node, {"webhook": {"httpAddr": hook.url}})
            cluster.wait()
        srv.eventually(lambda: self.assertEqual({m["client_msg_no"] for m in hook.messages()}, numbers), 90)
        srv.eventually(lambda: self.assertEqual({body["client_msg_no"] for _, body in hook.all("msg.offline")}, numbers), 90)

    def test_a_node_without_the_address_keeps_the_events(self):
        hook, cluster = self.receiver(), self.serve({"cluster": {"slotCount": 6}}, start=False)
        configure(cluster.nodes[0], {"webhook": {"httpAddr": hook.url}})
        cluster.start().settle()
        self.expect(cluster.nodes[1], {("webhook.httpAddr", 0)})
        self.give_all(cluster, hook, self.send(cluster))

    def test_nothing_is_posted_while_the_addresses_differ(self):
        right, wrong = self.receiver(), self.receiver()
        cluster = self.serve({"cluster": {"slotCount": 6}, "webhook": {"httpAddr": right.url}}, start=False)
        configure(cluster.nodes[1], {"webhook": {"httpAddr": wrong.url}})
        cluster.start().settle()
        self.expect(cluster.nodes[1], {("webhook.httpAddr", 1)})
        self.give_all(cluster, right, self.send(cluster))
        self.assertEqual(wrong.requests, [])


if __name__ == "__main__":
    unittest.main()
