#!/usr/bin/env python3
"""Replays the calls recorded from version 2's manager API.

An answer must have the recorded status and every recorded member, with the same type.  Values must be equal
unless they depend on the run.  docs/operations/from-wukongim2.md explains the differences listed here.
"""
import json
import re
import time
import unittest

import server as srv
import wkproto
from manager import Manager, request, send

OPTIONS = {"compat": ["wukongim2"],
           "auth": {"users": ["admin:pwd:*", "guest:guest:[*:r]", "narrow:n:[slot:r,clusterchannel:rw]"]}}
PASSWORDS = {"admin": "pwd", "guest": "guest", "narrow": "n"}
REFUSED = (400, "没有权限")
# Names of records, as patterns, with the status and a part of the answer that they get instead.
DIFFERENT = {
    "(bad|empty) bearer": (401, "token is invalid or expired"),
    "node channels bad id|messages unknown node": (400, "node not found"),
    "slots bad|slot config unknown": (400, "slot not found"),
    "channels ban filter": (200, "'data': []"),
    "logs .*|devtools": (501, "Raft log"),
    "channel (migrate|start|stop) admin": (501, "served by its slot"),
    "channel migrate (guest|narrow)|tag remove guest|conn kick bad|conn .* by guest": REFUSED,
    "slot election( admin)?": (400, "slot has one replica"),
    "slot after election": (200, "正常"),
    "health (api|after election|on manager port)": (200, "ok"),
    "stress (list|templates|add .*|start .*)|unknown path noauth": (404, "not found"),
    "login bad json": (400, "invalid character"),
    "metrics app without auth": (401, "Authorization"),
    r"metrics (app \(no prometheus\)|cluster|system)": (200, "timestamp"),
    "connz after kick": (200, "'total': 2"),  # the kick by guest was refused
    "plugin config admin unknown plugin|plugin uninstall admin": (400, "plugin not found"),
    "root no auth": (301, ""),
}
READ_POSITION = {"unread_count", "readed_to_msg_seq"}
# Members that are absent or have another value.
IGNORED = {
    "slot replicas": {"last_log_time", "last_log_time_format", "conf_version"},
    "slot localReplica": {"last_log_time", "conf_version"},
    "varz conns": {"ip", "leader_id", "node_id", "proxy_type_format"},
    "info": {"createdAt", "slotReplicaCount", "channelReplicaCount"},
    "node channels": {"replica_count"},
    "channel config": {"replica_max_count"},
    "channels by id": {"last_msg_seq", "subscriber_count"},
    "conversations": READ_POSITION,
    "conversations all": READ_POSITION,
    "connz node sort uid": {"uid"},  # a tie
}
VARYING = re.compile(r"id|exp|key|port|now|term|uptime|idle|mem|cpu|goroutine|message_id|client_msg_no|device_id|"
                     r"timestamp.*|last_activity|last_log_seq|get_count|tree_state|commit.*|(in|out)_.*|"
                     r".*(version|_at|_time|_index|_on|[aA]ddr|_url)(_format)?|conn_count|.*device_count|"
                     r"conversation_cache_count|retry_queue")


def differences(want, have, ignored, key=""):
    if isinstance(want, dict) and isinstance(have, dict):
        return [problem for name in want.keys() - ignored
                for problem in (differences(want[name], have[name], ignored, name) if name in have
                                else [f"{name} is missing"])]
    if isinstance(want, list) and isinstance(have, list):
        if want[-1:] == [f"... {len(have)} items in all"]:
            want, have = want[:-1], have[:len(want) - 1]
        if len(want) != len(have):
            return [f"{key} has {len(have)} items, not {len(want)}"]
        # Items are matched in any order: ids and times differ from the recording.
        return [problem for item in want
                for problem in min((differences(item, other, ignored, key) for other in have), key=len)]
    same_type = type(want) is type(have) or {type(want), type(have)} == {int, float}
    varies = VARYING.fullmatch(key) or (key == "token" and want.startswith("eyJ"))
    return [] if same_type and (varies or want == have) else [f"{key} is {have!r}, not {want!r}"]


class Replay(srv.Running, unittest.TestCase):
    def populate(self, server):
        """The data of the recording.  Pauses keep the users' creation times apart."""
        for uid in ("u1", "u2", "u3"):
            server.post("/user/token", {"uid": uid, "token": uid + "tok", "device_flag": 1, "device_level": 1})
            time.sleep(0.002)
        server.post("/channel", {"channel_id": "g1", "channel_type": 2, "subscribers": ["u1", "u2", "u3"]})
        for sender, peer in (("u1", "u2"), ("u2", "u1")):
            self.addCleanup(wkproto.login(server.tcp, sender, flag=1, token=sender + "tok").close)
            for i in range(3):
                send(server, sender, peer, f'{{"content":"hi {i} from {sender}","type":1}}', kind=1)
            send(server, sender, "g1", '{"content":"hello group","type":1}')

    def check(self, record, status, answer):
        for pattern, (expected, text) in DIFFERENT.items():
            if re.fullmatch(pattern, record["name"]):
                self.assertEqual(status, expected, answer)
                self.assertIn(text, str(answer))
                return
        self.assertEqual(status, record["status"], answer)
        if record["path"].startswith("/metrics/"):
            self.assertLessEqual(record["resp_json"][0].keys(), answer[0].keys())
        elif "resp_json" in record:
            problems = differences(record["resp_json"], answer, IGNORED.get(record["name"], set()))
            self.assertFalse(sorted(set(problems)))

    def test_recorded_calls(self):
        server = self.serve(OPTIONS, start=False)
        server.options["cluster"]["apiUrl"] = server.base
        server.write_config()
        self.populate(server.start())
        accounts = {name: Manager([server], name, password) for name, password in PASSWORDS.items()}
        lines = (srv.VECTORS / "manager-v2.jsonl").read_text().splitlines()
        recorded_token = json.loads(lines[1])["resp_json"]["token"]
        for line in lines:
            record = json.loads(line.replace(recorded_token, accounts["guest"].token))
            headers = accounts[record["user"]].headers if record["user"] else record.get("req_headers")
            if record["port"] != "manager" and record["path"].startswith("/cluster/"):     # The routes of operators are never open.
                headers = {**(headers or {}), "token": server.token}
            data = json.dumps(record["req_body"]) if "req_body" in record else record.get("req_raw")
            port = server.ports["manager" if record["port"] == "manager" else "http"]
            if record["name"] == "tags channel":  # the group has no tag at first, and has one in the second run
                server.post("/tag/remove", {"channel_id": "g1", "channel_type": 2})
                if record["resp_json"]:
                    send(server, "u1", "g1", "{}")
            with self.subTest(record["name"]):
                self.check(record, *request(port, record["method"], record["path"], data, headers))


if __name__ == "__main__":
    unittest.main()
