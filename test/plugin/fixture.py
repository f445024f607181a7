"""What the plugin tests share."""
import base64
import concurrent.futures
import pathlib
import re
import shutil
import unittest

import console
import kit
import server as srv
import wkproto

HERE = pathlib.Path(__file__).resolve().parent


def folder(node):
    path = node.root / "data/plugins"
    path.mkdir(parents=True, exist_ok=True)
    return path


def install(node):
    shutil.copy(HERE / "kit.py", folder(node))
    shutil.copy(HERE / "sample.py", folder(node) / "sample.wkp")


def socket_path(node):
    return node.root / "data/run/wukongim.sock"


def manage(node, path, body):
    return console.call(node.ports["manager"], path, body, console.admin(node))


def metric(node, name):
    return int(re.search(rf"^{name} (\d+)", console.call(node.ports["manager"], "/metrics")[1], re.M)[1])


class Case(srv.Running, unittest.TestCase):
    def host(self, **options):
        """A server for plugins that the test plays itself."""
        node = self.serve(start=False)
        node.options["plugin"] = {"socketPath": str(socket_path(node)), "timeout": "60s", **options}
        node.write_config()
        return node.start()

    def plugin(self, node, no=None, *methods, **more):
        plugin = kit.Plugin(socket_path(node))
        self.addCleanup(plugin.close)
        if no:
            plugin.start(no, methods, **more)
        return plugin

    def client(self, node, uid, **more):
        client = wkproto.login(node.tcp, uid, **more)
        self.addCleanup(client.close)
        return client

    def background(self, *call, **more):
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown)
        return pool.submit(*call, **more)

    def ok(self, answer):
        self.assertEqual(answer[0], 200, answer)
        return answer[1]

    def send(self, node, sender, channel, payload, kind=1, **header):
        self.ok(node.post("/message/send", {"from_uid": sender, "channel_id": channel, "channel_type": kind,
                                            "header": header, "payload": base64.b64encode(payload).decode()}))

    def state(self, node):
        """What the sample plugin reports, once it runs."""
        return srv.eventually(lambda: self.ok(node.call("GET", "/plugins/sample/state")))

    def logs(self, node, text):
        srv.eventually(lambda: self.assertIn(text, node.tail(300)))
