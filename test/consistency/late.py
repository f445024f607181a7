"""What is sent late: queued and retried webhooks, replayed dead letters, and repeated RECVs."""
import json
import threading

from actions import register
from followers import Follower
from model import GROUP, WATCHER
from world import eventually, words_in

# isort: split
import wkproto
from receiver import Endpoint


def assert_current(message, words, what):
    """Retention alone need not stop a push.  A stream's notification has its text in place of the payload's."""
    removed = message.recalled or message.gone in ("deleted", "erased")
    allowed = set() if removed else {message.word, *message.answer}
    needed = {*message.answer} if what == "msg.push" and message.is_stream else {message.word}
    assert words <= allowed and (needed <= words or not message.intact), \
        f"{what} of {message.channel.id} {message.seq} {message.gone} has {words}, expected {allowed}"


class Webhooks(Follower):
    """The receiver hangs during a round's changes, fails those requests afterwards, and then recovers."""

    def __init__(self, w):
        super().__init__(w)
        self.open, self.accepted, self.seen = threading.Event(), [], set()
        self.bodies, self.group_changes = [], []
        endpoint = Endpoint(self.answer)
        w.case.addCleanup(endpoint.close)
        w.case.addCleanup(self.open.set)
        w.configure({"webhook": {"httpAddr": endpoint.url, "focusEvents": ["msg.notify", "msg.offline", "group.change"],
                                 "msgNotifyEventRetryMaxCount": w.seed % 2}})     # 1: a failure makes a dead letter
        w.configure({"push": {"httpAddr": endpoint.url}})

    def answer(self, path, _headers, text):
        self.bodies.append(str(text))
        if not self.open.is_set():
            self.open.wait()
            return 503, {}, b""
        event, body = path.rpartition("=")[2], json.loads(text)
        if event == "group.change":
            self.group_changes += body
        else:
            self.accepted += [(event, m) for m in (body if event == "msg.notify" else [body])]
        return 200, {}, b""

    def prepare(self):
        self.open.clear()
        # With a master device that is away, msg.offline names the watcher although it has other connections.
        self.w.ok("/user/token", {"uid": WATCHER, "token": "master", "device_flag": 2, "device_level": 1})
        register(self.w, WATCHER, WATCHER)

    def complete(self):
        for node in self.w.nodes:
            self.w.call("/manager/v1/webhooks/dead/replay", {"all": 1}, node)
        self.seen |= {(event, str(m["message_id"])) for event, m in self.accepted}
        missing = [(event, m.channel.id, m.seq) for m in self.w.model.messages for event in ("msg.notify", "msg.offline")
                   if m.intact and (event, m.id) not in self.seen and (event == "msg.notify" or m.channel.type == GROUP)]
        missing += [("msg.push", m.channel.id, m.seq) for m in self.w.model.messages
                    if m.channel.notifies(WATCHER, m) and ("msg.push", m.id) not in self.seen]
        missing += self.w.model.joins - {(change["channel_id"], change["operator"]) for change in self.group_changes
                                         if change["action"] == "add" and change["uids"] == [change["operator"]]}
        assert not missing, f"never sent: {missing}"

    def check(self):
        self.accepted = []
        self.open.set()
        eventually(self.complete)
        self.w.assert_no_code(" ".join(self.bodies), "a webhook")
        messages = {m.id: m for m in self.w.model.messages}
        for event, body in self.accepted:
            m = messages[str(body["message_id"])]
            assert_current(m, words_in({**body, "devices": []}), event)   # devices carry names
            for d in body.get("devices", []):
                assert self.w.model.tokens.get(d["token"]) == d["uid"] and m.channel.notifies(d["uid"], m), \
                    f"{d} was notified of {m.channel.id} {m.seq}"


class RepeatedRecvs(Follower):
    """The watcher has a connection to each node, and acknowledges nothing."""
    clients = ()

    def prepare(self):
        for client in self.clients:
            client.close()
        self.clients = [wkproto.login(node.tcp, WATCHER, flag=flag, token=self.w.token(WATCHER, flag), ack=False)
                        for flag, node in zip([0, 1, *range(3, 9)], self.w.nodes, strict=False)]
        for client in self.clients:
            self.w.case.addCleanup(client.close)
        self.earlier = set(self.w.model.messages)

    def check(self):
        messages = {m.id: m for m in self.w.model.messages}
        for client in self.clients:
            if client.closed.is_set() or not client.ping():
                continue    # a disruption closed it
            client.kept.clear()
            pending = {m for m in messages.values() if m.intact and m.channel.type == GROUP} - self.earlier
            for _ in range(20 * len(messages)):
                if not pending or not (frame := client.wait("RECV")):
                    break
                message = messages[str(frame["messageId"])]
                assert_current(message, words_in(frame["plain"].decode()), "RECV")
                pending.discard(message)
            assert not pending or client.closed.is_set(), f"not repeated: {[(m.channel.id, m.seq) for m in pending]}"
