"""Writers that keep sending through every node of a cluster and remember what was acknowledged."""
import base64
import contextlib
import http.client
import itertools
import threading
from collections.abc import Iterator

from releases import srv

CHANNELS = [f"load{i}" for i in range(12)]


def history(node, channel):
    messages = []
    while True:
        code, page = node.post("/channel/messagesync", {
            "login_uid": "writer", "enforce": False, "channel_id": channel, "channel_type": 2, "pull_mode": 1, "limit": 1000,
            "start_message_seq": len(messages) + 1})
        assert code == 200, page
        if not page["messages"]:
            return messages
        messages += page["messages"]


class Load:
    def __init__(self, nodes):
        self.acknowledged = {node: [] for node in nodes}
        self.stopping, self.running = threading.Event(), threading.Event()
        self.running.set()
        self.threads = [threading.Thread(target=self.write, args=(node,)) for node in nodes]
        for thread in self.threads:
            thread.start()

    def write(self, node):
        """Repeats each message until it is acknowledged, as a backend would."""
        for number, channel in enumerate(itertools.cycle(CHANNELS)):
            name = f"{node.ports['http']}-{number}"
            payload = base64.b64encode(name.encode()).decode()
            code = 0
            while code != 200:
                self.running.wait()
                if self.stopping.wait(0.005):
                    return
                try:
                    code, answer = node.post("/message/send", {
                        "from_uid": "writer", "channel_id": channel, "channel_type": 2, "client_msg_no": name,
                        "payload": payload, "wait": 1})
                except (OSError, http.client.HTTPException):
                    continue
            self.acknowledged[node].append((channel, answer["data"]["message_seq"], payload))

    def wait_for_progress(self):
        """Until every node has acknowledged further writes to every channel."""
        goals = {node: len(done) + 2 * len(CHANNELS) for node, done in self.acknowledged.items()}

        def reached():
            assert all(len(self.acknowledged[node]) >= goal for node, goal in goals.items()), "writes have stalled"
        srv.eventually(reached, 40)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Saves CPU time while no node is being replaced."""
        self.running.clear()
        try:
            yield
        finally:
            self.running.set()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def verify(self):
        """Every node returns each acknowledged message once, under its sequence number."""
        self.stop()
        expected = set(itertools.chain(*self.acknowledged.values()))
        for node in self.acknowledged:
            stored = [(channel, m["message_seq"], m["payload"]) for channel in CHANNELS for m in history(node, channel)]
            assert expected <= set(stored), f"lost: {sorted(expected - set(stored))[:10]}"
            assert len({payload for _, _, payload in stored}) == len(stored), "a message was stored twice"
