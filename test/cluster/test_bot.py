"""Streamed answers on three nodes with the settings of `wkim-server init`."""
import base64
import concurrent.futures
import contextlib
import json
import pathlib
import re
import subprocess
import tempfile
import unittest

import three
from three import srv

# isort: split
import client_api
import wkproto
from receiver import Receiver

ANSWERS, WORDS = 500, 4


def settings_of_init():
    """Without the addresses, which the rig chooses."""
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([srv.PROGRAM, "init", "a.example", "b.example", "c.example", "--out", folder], check=True, capture_output=True)
        text = pathlib.Path(folder, "node1.yaml").read_text()
    options = section = {}
    for indent, key, value in re.findall(r"^( *)(\w+):(.*)$", text, re.MULTILINE):
        if not value:
            section = options[key] = {}
        elif not re.search("addr$|Dir$|^initNodes$", key, re.IGNORECASE):
            with contextlib.suppress(ValueError):
                value = json.loads(value)
            (section if indent else options)[key] = value.strip() if isinstance(value, str) else value
    return {key: value for key, value in options.items() if value != {}}


class Answers(three.Running, unittest.TestCase):
    def start(self, **more):
        options = srv.merged(settings_of_init(), {"cluster": {"slotCount": 8}, "limits": {"userBudgets": ["bot:100"]},
                                                  "clientApi": {"requestsPerSecond": 20}, **more})  # the default
        self.cluster = self.serve(options, start=False, token=options["managerToken"])
        for node in self.cluster.nodes:
            client_api.open_port(node)
        self.cluster.start().settle()
        self.bot = client_api.Caller(self.cluster, "bot")
        self.connection = wkproto.login(self.cluster.tcp, "bot", flag=1, token=self.bot.token)
        self.addCleanup(self.connection.close)

    def post(self, uid, event_id, kind, payload=None, **more):
        status, answer = client_api.Caller(self.cluster, "bot", self.bot.token).call("/message/event", {
            "channel_id": uid, "channel_type": 1, "client_msg_no": uid, "event_id": event_id, "event_type": "stream." + kind,
            "payload": payload, **more})
        self.assertNotEqual(status, 429, answer)
        return answer["data"]["stream_status"] if status == 200 else status

    def read(self, uid):
        status, answer = self.cluster.post("/channel/messagesync", {"login_uid": uid, "channel_id": "bot", "channel_type": 1})
        self.assertEqual(status, 200, answer)
        message = answer["messages"][-1]
        return message["event_meta"]["state"], base64.b64decode(message["stream_data"]).decode()

    def open(self, uids):
        for uid in uids:
            self.connection.send(uid, 1, "{}", number=uid, setting=2)
        self.assertEqual({self.connection.wait("SENDACK", 60)["reasonCode"] for _ in uids}, {1})

    def test_one_bot_gives_500_answers_at_once(self):
        self.start(streamCache={"chunkInactivityTimeout": "10m"})  # a busy machine may need long for one turn
        uids = [f"user{i:03}" for i in range(ANSWERS)]
        self.open(uids)

        def write(uid, word):
            payload = {"kind": "text", "delta": f"{uid}.{word} "}
            srv.wait_for(lambda: self.post(uid, str(word), "delta", payload, text_offset=10 * word) == "open")
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            for word in range(WORDS):
                list(pool.map(write, uids, [word] * ANSWERS))
            list(pool.map(lambda uid: srv.wait_for(lambda: self.post(uid, "end", "finish") == "closed"), uids))
            self.assertEqual(list(pool.map(self.read, uids)),
                             [("finished", "".join(f"{uid}.{word} " for word in range(WORDS))) for uid in uids])

    def test_a_new_leader_ends_the_answers_of_a_dead_bot(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        self.start(streamCache={"chunkInactivityTimeout": "5s"}, webhook={"httpAddr": hook.url, "focusEvents": ["msg.stream"]})
        uids = [f"user{i}" for i in range(24)]
        self.open(uids)
        self.cluster.lose(self.cluster.nodes[0])
        srv.eventually(lambda: self.assertEqual(
            {m["channel_id"]: m["event_meta"]["state"] for _, body in hook.all("msg.stream") for m in body},
            dict.fromkeys(uids, "abandoned")), 90)


if __name__ == "__main__":
    unittest.main()
