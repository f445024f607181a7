"""What programs do with the released Python classes.  Run by test_bindings.py."""
import asyncio
import copy
import dataclasses
import json
import pickle
import tempfile
import unittest

import wkim
import wkim.sync

SMALL = {"cluster.slotCount": 2}


class Inbox(unittest.TestCase):
    def setUp(self):
        self.data = self.enterContext(tempfile.TemporaryDirectory())
        with wkim.sync.Node(self.data, SMALL) as node:
            node.send("bob", "hello", from_uid="ann")
            [self.chat] = node.conversations("bob")


class Level1(Inbox):
    def test_a_conversation_is_json(self):
        for form in (dataclasses.asdict, vars):
            self.assertEqual(wkim.Conversation(**json.loads(json.dumps(form(self.chat)))), self.chat)
        self.assertEqual(wkim.Conversation(*dataclasses.astuple(self.chat)), self.chat)

    def test_a_channel_name_has_two_arguments(self):
        self.assertEqual(wkim.ChannelName("team", 2).channel_type, 2)

    def test_derived_dataclasses_have_required_fields(self):
        for value in (self.chat, wkim.ChannelName("team", 2), wkim.Message(*[0] * 7, *"abcd", b"", b"")):
            derived = dataclasses.make_dataclass("Derived", [("note", str)], bases=(type(value),), frozen=True)
            self.assertEqual(derived(**vars(value), note="mine").note, "mine")

    def application(self, base):
        class Application(base):
            def __init__(self, *arguments):
                super().__init__(*arguments)
                self._setup()

            def _setup(self):
                self.store = self.ready = self.feed = self.cluster = self.stats = self.updates = self._hooks = "mine"
                self.hold = self.wait_ready = self.import_bundle = self.import_v2 = self.export_bundle = "mine"
        return Application(self.data, SMALL)

    def test_a_subclass_of_node_keeps_its_own_names(self):
        with self.application(wkim.sync.Node) as node:
            self.assertEqual((node.send("bob", "hi", from_uid="ann").message_seq, node.store), (2, "mine"))

        async def main():
            async with self.application(wkim.Node) as node:
                self.assertEqual(((await node.send("bob", "hi", from_uid="ann")).message_seq, node.ready), (3, "mine"))
        asyncio.run(main())


class Level2(Inbox):
    def test_copies_of_a_conversation_keep_its_messages(self):
        for chat in (self.chat, copy.copy(self.chat), copy.deepcopy(self.chat), pickle.loads(pickle.dumps(self.chat)),
                     dataclasses.replace(self.chat, unread=7)):
            self.assertEqual((chat.last_message.text, [m.version for m in chat.recents]), ("hello", [0]))
        self.assertIsNone(dataclasses.replace(self.chat, recents=()).last_message)

    def test_a_channel_name_has_three_arguments(self):
        self.assertEqual(wkim.ChannelName("team", 2, 5).deleted_to_seq, 5)

    def test_ready_follows_the_node(self):
        with wkim.sync.Node(self.data, SMALL) as node:
            self.assertIs(node.ready, True)
        self.assertIs(node.ready, False)


class Level3(Level2):
    def test_a_conversation_from_json_is_found_in_a_set(self) -> None:
        self.assertIn(wkim.Conversation(**json.loads(json.dumps(dataclasses.asdict(self.chat)))), {self.chat})


class Level4(Level2):
    def test_a_set_tells_conversations_apart_by_their_messages(self) -> None:
        self.assertEqual(len({self.chat, copy.deepcopy(self.chat), dataclasses.replace(self.chat, recents=())}), 2)


class Level5(Level2):
    """Equal conversations hash alike from this release on, so the program of level 4 is not repeated."""


class Level6(Level2):
    def test_a_refusal_keeps_a_reason_of_the_program(self) -> None:
        for number in 11, 200:
            error = pickle.loads(pickle.dumps(wkim.Refused(-1, "no", number)))
            self.assertEqual((type(error.reason), error.reason), (wkim.Reason, number))


class Level7(Level6):
    """This release added nothing to the classes above."""


class Level8(Level6):
    """Nor did this one."""


class Overrides(Inbox):
    """Subclasses with the signatures of earlier releases, under calls that came later."""

    def test_a_stream_and_an_iterator_need_no_newer_argument(self):
        class Old(wkim.sync.Node):
            def send(self, channel_id, payload, *, from_uid="", channel_type=1, client_msg_no="", flags=0, expire_s=0, topic=""):
                return super().send(channel_id, payload, from_uid=from_uid)

            def conversation_changes(self, uid, *, cursor="", coverage_ms=0, limit=100):
                return super().conversation_changes(uid, cursor=cursor, limit=limit)

        with Old(self.data, SMALL) as node:
            with node.send_stream("bob", from_uid="ann") as stream:
                stream.write("streamed")
            self.assertEqual(node.history("ann", login_uid="bob")[-1].stream_text, "streamed")
            self.assertEqual([chat.channel_id for chat in node.iter_conversations("bob")], ["ann"])

    def test_a_pusher_reads_from_a_node_that_knows_no_enforce(self):
        from wkim.push._note import Chat  # the oldest releases, which run the other classes, have no such package
        from wkim.push._source import Embedded

        class Old(wkim.Node):
            async def find(self, channel_id, *, login_uid="", channel_type=1, seqs=(), ids=(), client_msg_nos=()):
                return []

            async def conversations_retry(self, uid, channels):
                return []

        async def main():
            async with Old(self.data, {**SMALL, "conversation.countQuiet": "true"}) as node:  # The message has no red dot.
                self.assertIn(b"hello", (await Embedded(node).payloads("bob", Chat("ann", 1), [1], True))[1])
                self.assertEqual((await Embedded(node).standing("bob", Chat("ann", 1))).unread, 1)
        asyncio.run(main())

    def test_an_override_that_knows_the_argument_is_called(self):
        class Expiring(wkim.sync.Node):
            def send(self, *arguments, **options):
                return super().send(*arguments, **options, expire_s=60)

        with Expiring(self.data, SMALL) as node, node.send_stream("bob", from_uid="ann"):
            self.assertEqual(node.history("ann", login_uid="bob")[-1].expire_s, 60)


if __name__ == "__main__":
    unittest.main()
