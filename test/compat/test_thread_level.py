"""Thread channels wait for their feature level, and older channels of the types 12 and 13 stay as they are."""
from releases import NEW, Case, command, start, with_a_new_level, wkproto

# isort: split
from thread_channels import THREAD, Thread, texts
from updates import User, b64

BAD_TYPE = 23


class OneNode(Case):
    @with_a_new_level
    def test_threads_wait_for_the_upgrade(self) -> None:
        node = start(self.old.server, self.node(tokenAuthOn=False, clients={"channelTypes": [2, 12, 13]}))
        thread = Thread(node, "team", ["ann", "bob"])
        older = [User(node, "eve", channel_id=name, channel_type=kind) for name, kind in (("plain", 13), ("t1/2/7/Zw==", 13), (thread.id, 12))]
        for user in older:
            user.ok("/channel", subscribers=["eve"])
            user.send("before")

        start(NEW, node)
        for path, body in (("/message/send", {**thread.channel, "payload": b64("x")}), ("/channel/messagesync", thread.channel),
                           ("/channel/thread/summaries", {**thread.parent, "root_message_ids": [thread.root]})):
            self.assertIn("wkim-server upgrade", node.post(path, {"login_uid": "ann", **body})[1]["msg"], path)
        ann = wkproto.login(node.tcp, "ann")
        self.addCleanup(ann.close)
        self.assertEqual(ann.say(thread.id, THREAD, "x")["reasonCode"], BAD_TYPE)

        command(NEW, node, "upgrade")
        thread.reply("ann", "now")
        self.assertEqual(thread.seen_by("bob"), ["now"])
        for user in older:
            user.send("after", enforce=None)
            self.assertEqual(texts(user.history(enforce=None)), ["before", "after"])
            self.assertEqual(User(node, "ann", **user.channel).post("/channel/messagesync", enforce=None)[0], 403)
