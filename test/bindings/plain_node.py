"""An embedded node applies its keys and arguments, or says that it does not."""
import json
import pathlib
import pickle
import queue
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "api"), str(TESTS / "runner")]
import results  # noqa: E402
import wkim.sync  # noqa: E402
import wkproto  # noqa: E402
from receiver import Endpoint  # noqa: E402
from server import eventually  # noqa: E402

SMALL = {"cluster.slotCount": 2}
MODERATED = {"webhook.before_send.enabled": True, "webhook.before_send.timeout": "10s"}


class Embedded(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def start(self, keys=None, **options):
        return self.enterContext(wkim.sync.Node(self.folder, {**SMALL, **(keys or {})}, **options))

    def test_a_plain_node_moderates(self):
        verdicts = iter([{"allow": False, "reason_code": 200}, {"allow": True, "payload": "Kioq"}])
        moderator = Endpoint(lambda *_: (200, {}, json.dumps(next(verdicts)).encode()))
        self.addCleanup(moderator.close)
        node = self.start({**MODERATED, "webhook.before_send.http_addr": moderator.url}, listen="tcp://127.0.0.1:0")
        node.token_set("ann", "secret")
        ann = wkproto.Client(("127.0.0.1", int(node.addresses[0].rpartition(":")[2])), "ann", token="secret", encrypt=True)
        self.addCleanup(ann.close)
        ann.wait("CONNACK")
        self.assertEqual([ann.say("bob", 1, text)["reasonCode"] for text in ("spam", "rude")], [200, 1])
        self.assertEqual([m.payload for m in node.history("ann", login_uid="bob")], [b"***"])

    def test_a_refusal_keeps_its_reason_and_is_no_system_error(self):
        moderator = Endpoint(lambda *_: (200, {}, b'{"allow": false, "reason_code": 200}'))
        self.addCleanup(moderator.close)
        node = self.start({**MODERATED, "webhook.before_send.http_addr": moderator.url})
        sent = node.send("bob", "hello", from_uid="ann")
        with self.assertRaises(wkim.Refused) as edit:
            node.updates("bob", login_uid="ann").edit(sent.message_id, "spam", enforce=True)
        with self.assertRaises(wkim.Refused) as read:
            node.history("team", channel_type=2, login_uid="ann", enforce=True)
        self.assertEqual((edit.exception.reason, read.exception.reason), (200, wkim.Reason.NOT_ALLOW_SEND))
        self.assertEqual(pickle.loads(pickle.dumps(edit.exception)).reason.name, "CUSTOM_200")

    def test_moderation_needs_an_address(self):
        with self.assertRaisesRegex(wkim.Error, "http_addr: required"):
            self.start(MODERATED)
        with self.assertRaisesRegex(wkim.Error, "needs webhook.before_send.enabled"):
            self.start({"webhook.before_send.http_addr": "http://127.0.0.1:8090"})

    def test_keys_of_a_service_give_warnings(self):
        ignored = {"httpAddr": "127.0.0.1:5001", "search.on": True, "auth.users": "admin:secret:*",
                   "message.editWindow": "1m", "webhook.before_send.http_addr": "http://127.0.0.1:8090"}
        with self.assertLogs("wkim", "WARNING") as log:
            self.start({**ignored, "manager.on": False, "webhook.before_send.enabled": False, "tokenAuthOn": True}).close()
        warned = [line.split("key=")[1].split()[0] for line in log.output if "config_ignored" in line]
        self.assertCountEqual(warned, ignored)

    def test_is_member_asks_the_data_source(self):
        node = self.start(data_source=wkim.DataSource(subscribers=lambda channel, _: {"team": ["ann"]}[channel],
                                                      denylist=lambda *_: ["eve"], allowlist=lambda *_: ["bob"]))
        node.members_change("team", wkim.ListOp.ADD, ["bob"])
        for of, member in (wkim.List.SUBSCRIBER, "ann"), (wkim.List.ALLOW, "bob"), (wkim.List.DENY, "eve"):
            self.assertEqual([uid for uid in ("ann", "bob", "eve") if node.is_member("team", uid, of=of)], [member])
        self.assertTrue(node.is_member("ann", "eve", of=wkim.List.DENY, channel_type=wkim.ChannelType.PERSON))
        with self.assertLogs("wkim"), self.assertRaisesRegex(wkim.Error, "EBUSY"):
            node.is_member("unknown", "ann")

    def test_the_message_of_a_hook_is_deleted_and_answered(self):
        offline = queue.Queue()
        node = self.start(on_offline=offline.put)
        node.members_change("team", wkim.ListOp.ADD, ["ann", "bob"])
        for to, kind, sender, flags in (("bob", 1, "ann", 0), ("team", 2, "ann", 0), ("cay", 1, "", 0),
                                        ("dan", 1, "ann", wkim.Flag.SYNC_ONCE)):
            sent = node.send(to, "question", from_uid=sender, channel_type=kind, flags=flags)
            while (message := offline.get(timeout=30).message).message_id != sent.message_id:
                pass
            self.assertEqual(node.delete(message).count, 1)
            node.reply(message, "answer")
            history = node.history(to, login_uid=sender or "____system", channel_type=kind)
            self.assertEqual([m.text for m in history], ["answer"])

    def test_search_filters_by_text(self):
        keys = {**SMALL, "rootDir": self.folder, "search.on": True, "manager.on": False, "httpAddr": "127.0.0.1:0",
                "addr": "tcp://127.0.0.1:0", "wsAddr": "ws://127.0.0.1:0"}
        service = self.enterContext(wkim.sync.Service(None, keys))
        sent = [service.send("bob", text, from_uid="ann") for text in ("blue car", "red bike")]
        eventually(lambda: self.assertEqual([m["message_id"] for m in service.search("bob", text="bike")["messages"]],
                                            [sent[1].message_id]))


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
