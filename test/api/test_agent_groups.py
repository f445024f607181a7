#!/usr/bin/env python3
"""Agent groups: whom a message wakes, the loop guard, and what keeps both.

The form of the routes and frames is in the recording jsonrpc-v3-agent-groups.

usage: python3 test/api/test_agent_groups.py [-v]
"""
import base64
import json
import shutil
import unittest
from typing import Any, ClassVar

import server as srv
import wkproto
from manager import ACCOUNTS, Manager
from receiver import Receiver
from test_export import move, run
from updates import User, b64

AGENT_GROUP, THREAD = 12, 13
SENT, NOT_ALLOWED, LOOP = 1, 11, 31
SMALL = {"cluster": {"slotCount": 4}, "search": {"on": False}, "clients": {"channelTypes": [1, AGENT_GROUP]}}


class Team(User):
    """An agent group with a human, a coordinator and two agents, whose uids begin with its id."""

    def __init__(self, server: srv.Server, name: str, **policy: int) -> None:
        super().__init__(server, "", channel_id=name, channel_type=AGENT_GROUP)
        self.ann, self.lead, self.coder, self.tester = (f"{name}-{one}" for one in ("ann", "lead", "coder", "tester"))
        roles = {self.ann: "human", self.lead: "coordinator", self.coder: "agent", self.tester: "agent"}
        self.ok("/channel", member_specs=[{"uid": uid, "role": role} for uid, role in roles.items()], agent_group_policy=policy)

    def post(self, path: str, **body: object) -> Any:
        return self.server.post(path, {**self.channel, **body})

    def say(self, uid: str, text: str, *woken: str, **more: object) -> Any:
        """The answer of a send with the member's rights."""
        routing = {"agent_routing": {"wake_uids": woken}} if woken else {}
        return self.post("/message/send", from_uid=uid, enforce=True, payload=b64(text), **routing, **more)[1]

    def stored(self) -> list[Any]:
        return list(self.history(login_uid=self.ann, limit=100))

    def members(self) -> dict[str, tuple[str, str, bool]]:
        page = self.server.call("GET", f"/channel/members?channel_type=12&channel_id={self.channel['channel_id']}")[1]
        return {one["uid"]: (one["actor_kind"], one["wake_mode"], one["read_only"]) for one in page["members"]}

    def event(self, uid: str, kind: str, **more: object) -> None:
        self.ok("/message/event", from_uid=uid, client_msg_no="answer", event_id=kind, event_type="stream." + kind, **more)


class OneServer(unittest.TestCase):
    server: ClassVar[srv.Server]
    hook: ClassVar[Receiver]

    @classmethod
    def setUpClass(cls) -> None:
        cls.hook = Receiver()
        cls.addClassCleanup(cls.hook.close)
        cls.server = srv.Server({**SMALL, "webhook": {"httpAddr": cls.hook.url, "focusEvents": ["msg.offline", "agent.loop_limit"]}})
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    def connect(self, uid: str) -> wkproto.Client:
        client = wkproto.login(self.server.tcp, uid)
        self.addCleanup(client.close)
        return client

    def frames(self, team: Team, *clients: wkproto.Client) -> list[list[str]]:
        """The texts and the types of the events that each has got before a message that now wakes all."""
        team.ok("/message/send", payload=b64("end"), agent_routing={"wake_all": True})
        found = []
        for client in clients:
            self.assertTrue(client.wait("RECV", plain=b"end"))
            found.append([one["event"] if one["type"] == "EVENT" else one["plain"].decode() for one in client.kept])
            client.kept = []
        return found

    def offline(self, team: Team, uid: str) -> list[str]:
        """The texts of which msg.offline has told for this user, before a message that now wakes them."""
        def texts() -> list[str]:
            return [base64.b64decode(body["payload"]).decode() for _, body in self.hook.all("msg.offline") if uid in body["to_uids"]]
        ends = texts().count("end")
        team.ok("/message/send", payload=b64("end"), agent_routing={"wake_uids": [uid]})
        srv.wait_for(lambda: texts().count("end") > ends)
        return [text for text in texts() if text != "end"]

    def test_an_agent_gets_only_what_wakes_it_but_can_read_all(self) -> None:
        team = Team(self.server, "wake")
        clients = [self.connect(uid) for uid in (team.lead, team.coder, team.tester)]
        team.say(team.ann, "to all")
        team.say(team.ann, "to the coder", team.coder)
        self.assertEqual(self.frames(team, *clients), [["to all", "to the coder"], ["to the coder"], []])
        self.assertEqual([one.get("agent_routing") for one in team.history(login_uid=team.tester)[:2]],
                         [None, {"wake_uids": [team.coder], "hop_depth": 0}])
        self.assertEqual([len(self.server.post("/conversation/sync", {"uid": uid, "msg_count": 1})[1]) for uid in (team.ann, team.coder)], [1, 0])

    def test_a_change_of_the_members_applies_to_the_next_message(self) -> None:
        team = Team(self.server, "change")
        clients = lead, coder, _ = [self.connect(uid) for uid in (team.lead, team.coder, team.tester)]
        team.say(team.ann, "before")
        team.ok("/channel/member_attributes", updates=[{"uid": team.lead, "wake_mode": "targeted"},
                                                       {"uid": team.coder, "wake_mode": "always", "read_only": True}])
        team.ok("/channel/subscriber_remove", subscribers=[team.tester])
        team.say(team.ann, "without the tester", team.tester)
        team.ok("/channel/subscriber_add", subscribers=[team.tester])
        team.say(team.ann, "after")
        self.assertEqual(self.frames(team, *clients), [["before"], ["without the tester", "after"], ["after"]])
        self.assertEqual(team.members()[team.tester], ("human", "always", False))
        self.assertEqual([client.say("change", AGENT_GROUP, "x")["reasonCode"] for client in (lead, coder)], [SENT, NOT_ALLOWED])

    def test_waking_gives_no_right_to_read(self) -> None:
        team = Team(self.server, "rights")
        clients = [self.connect(uid) for uid in (team.coder, "stranger")]
        team.ok("/channel/blacklist_add", uids=[team.coder])
        team.say(team.ann, "secret", team.coder, "stranger")
        team.ok("/channel/blacklist_remove", uids=[team.coder])
        team.ok("/channel/subscriber_add", subscribers=["stranger"])
        self.assertEqual(self.frames(team, *clients), [[], []])

    def test_only_a_member_who_is_human_ends_a_loop(self) -> None:
        team = Team(self.server, "loop", max_consecutive_agent_turns=2)
        coder = self.connect(team.coder)
        for number in "1", "1", "2":  # The repeat is no turn.
            self.assertEqual(coder.say("loop", AGENT_GROUP, number, number=number)["reasonCode"], SENT)
        for uid in "", "outsider":
            team.ok("/message/send", from_uid=uid, payload=b64("notice"), enforce=False, wait=1)
            self.assertEqual(coder.say("loop", AGENT_GROUP, "3")["reasonCode"], LOOP)
        self.assertEqual(team.post("/message/send", from_uid=team.lead, payload=b64("3"), enforce=False, wait=1)[1]["reason"], LOOP)
        team.say(team.ann, "go on")
        self.assertEqual(coder.say("loop", AGENT_GROUP, "4")["reasonCode"], SENT)
        self.assertEqual([one.get("agent_routing", {}).get("hop_depth") for one in team.stored()], [1, 2, None, None, None, 1])
        [report] = srv.wait_for(lambda: [body for _, body in self.hook.all("agent.loop_limit") if body["channel_id"] == "loop"])
        self.assertEqual((report["from_uid"], report["consecutive_agent_turns"], report["effective_hop"]), (team.coder, 2, 3))

    def test_agents_that_send_at_once_do_not_pass_the_limit(self) -> None:
        team = Team(self.server, "race", max_consecutive_agent_turns=5)
        clients = [self.connect(uid) for uid in (team.coder, team.tester)]
        sent = [(client, client.send("race", AGENT_GROUP, "x", number=str(i))) for i in range(10) for client in clients]
        reasons = [client.wait("SENDACK", clientSeq=number)["reasonCode"] for client, number in sent]
        self.assertEqual((sorted(reasons), [one["message_seq"] for one in team.stored()]), ([SENT] * 5 + [LOOP] * 15, [1, 2, 3, 4, 5]))

    def test_msg_offline_names_an_agent_only_when_it_is_woken(self) -> None:
        team = Team(self.server, "away")
        team.say(team.ann, "to all")
        team.say(team.ann, "to the coder", team.coder)
        self.assertEqual([self.offline(team, uid) for uid in (team.lead, team.coder, team.tester)],
                         [["to all", "to the coder"], ["to the coder"], []])

    def test_a_stream_wakes_at_its_finish(self) -> None:
        team = Team(self.server, "stream")
        ann, coder = self.connect(team.ann), self.connect(team.coder)
        team.say(team.lead, "opening", team.coder, is_stream=1, client_msg_no="answer")
        team.event(team.lead, "delta", payload={"kind": "text", "delta": "the plan"})
        self.assertTrue(ann.wait("EVENT", event="stream.delta"))
        self.assertEqual((self.frames(team, coder), self.offline(team, team.tester)), ([[]], []))
        team.event(team.lead, "finish", wake_uids=[team.tester])
        finish = json.loads(coder.wait("EVENT", event="stream.finish")["data"])
        self.assertEqual((finish["payload"]["snapshot"]["text"], finish["payload"]["wake_uids"]), ("the plan", [team.coder, team.tester]))
        srv.eventually(lambda: self.assertEqual([json.loads(text) for text in self.offline(team, team.tester)], [finish["payload"]]))

    def test_a_thread_counts_its_own_turns(self) -> None:
        team = Team(self.server, "thread", max_consecutive_agent_turns=1)
        coder, tester = self.connect(team.coder), self.connect(team.tester)
        root = team.say(team.lead, "root")["data"]["message_idstr"]
        answers = [team.say(team.lead, text, team.coder, thread_root_message_id=root) for text in ("one", "two")]
        self.assertEqual(answers[1]["reason"], LOOP)
        self.assertTrue(coder.wait("RECV", channelType=THREAD, plain=b"one"))
        self.assertEqual(self.frames(team, coder, tester), [[], []])

    def test_an_ordinary_channel_of_that_type_keeps_its_rules(self) -> None:
        plain = User(self.server, "bot", channel_id="plain", channel_type=AGENT_GROUP)
        plain.ok("/channel", subscribers=["bot", *(f"user{i}" for i in range(1100))])
        reader = self.connect("user7")
        for number in range(20):
            plain.send(str(number), enforce=True)
        self.assertTrue(reader.wait("RECV", messageSeq=20))
        self.assertEqual(plain.refusal("/channel/subscriber_add", member_specs=[{"uid": "coder", "role": "agent"}]), (422, "member_limit_exceeded"))


class Keeping(srv.Running, unittest.TestCase):
    def test_a_crash_a_backup_and_a_bundle_keep_the_group_and_an_erasure_removes_a_member(self) -> None:
        server = self.serve({**SMALL, **ACCOUNTS})
        team = Team(server, "kept", max_consecutive_agent_turns=2)
        team.ok("/channel/member_attributes", updates=[{"uid": team.tester, "read_only": True}])
        team.say(team.lead, "opening", team.tester, is_stream=1, client_msg_no="answer")
        team.event(team.lead, "finish", wake_uids=[team.coder])
        team.say(team.coder, "second", team.lead)
        members, stored = team.members(), team.stored()
        self.assertEqual(stored[0]["event_meta"]["finish_wake_uids"], [team.tester, team.coder])

        def check() -> None:
            server.start()
            self.assertEqual((team.members(), team.stored()), (members, stored))
            self.assertEqual(team.say(team.tester, "x")["reason"], NOT_ALLOWED)

        server.kill()
        check()
        self.assertEqual(team.say(team.coder, "third")["reason"], LOOP)
        run(server, "backup", "nightly")
        saved = shutil.move(next(server.root.rglob("nightly")), server.root / "saved")
        self.assertEqual(server.stop(), 0)
        shutil.rmtree(server.root / "data")
        run(server, "restore", saved)
        check()
        self.assertEqual(team.say(team.coder, "third")["reason"], LOOP)
        move(server)
        check()

        admin = Manager([server], "admin")
        self.assertEqual(admin.call("POST", "user/erase", uid=team.coder)[0], 202)
        srv.wait_for(lambda: admin.get("user/erase", uid=team.coder)["state"] == "done", 60)
        self.assertEqual((team.coder in team.members(), [one["from_uid"] for one in team.stored()]), (False, [team.lead]))
        team.ok("/channel/subscriber_add", subscribers=[team.coder])
        self.assertEqual(team.members()[team.coder], ("human", "always", False))
        team.say(team.ann, "go on")
        self.assertEqual([team.say(team.lead, "x").get("reason") for _ in range(3)], [None, None, LOOP])
        self.assertEqual(server.stop(), 0)
        run(server, "check-data")


if __name__ == "__main__":
    unittest.main()
