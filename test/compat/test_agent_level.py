"""Agent groups wait for their feature level, and an older channel of their type stays as it is."""
from releases import NEW, Case, command, start, with_a_new_level

# isort: split
from updates import User, b64


class OneNode(Case):
    @with_a_new_level
    def test_agent_groups_wait_for_the_upgrade(self) -> None:
        node = start(self.old.server, self.node(tokenAuthOn=False))
        older = User(node, "ann", channel_id="older", channel_type=12)
        older.ok("/channel", subscribers=["ann", "bob"])
        older.send("before", is_stream=1, client_msg_no="a")

        start(NEW, node)
        event = {"client_msg_no": "a", "event_id": "1", "event_type": "stream.finish"}
        for path, field, body in (("/channel", "member_specs", {"member_specs": [{"uid": "coder", "role": "agent"}]}),
                                  ("/channel/info", "agent_group_policy", {"agent_group_policy": {"max_hop_depth": 3}}),
                                  ("/message/send", "agent_routing", {"payload": b64("x"), "agent_routing": {"wake_all": True}}),
                                  ("/message/event", "wake_uids", {**event, "wake_uids": ["bob"]}),
                                  ("/message/event", "attempt", {**event, "attempt": 1})):
            self.assertRegex(older.post(path, **body)[1]["msg"], field + ".* needs feature level 10")

        command(NEW, node, "upgrade")
        older.ok("/channel/subscriber_add", subscribers=[f"user{i}" for i in range(1100)])
        older.send("after")
        self.assertEqual([one["payload"] for one in older.history(enforce=None)], [b64("before"), b64("after")])
        User(node, "ann", channel_id="newer", channel_type=12).ok("/channel", member_specs=[{"uid": "coder", "role": "agent"}])
