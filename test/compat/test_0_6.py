"""Where 0.6.0 and 0.7.0 differ in JSON-RPC, this build acts as 0.7.0 does, and with `compat: [0.6]` as 0.6.0 does."""
from pathlib import Path
from typing import Any

from releases import NEW, V0_6, V0_7, Case, srv, start, wkproto

# isort: split
from updates import b64

# Each has camelCase keys, and one that is spelt as in the HTTP API.
CONNECTS = {"default": {"device_flag": 0}, "other flag": {"device_flag": 1}, "wrong type": {"client_timestamp": "now"},
            "nested": {"header": {"red_dot": True}}}


def conversation(node: srv.Server, uid: str, **more: Any) -> Any:
    """What a client sees of its login, of a message, and of two sends of its own."""
    client = wkproto.JsonClient(node.tcp, uid, deviceId="d", **more)
    try:
        if "result" not in client.connack:
            return client.connack["error"]["code"]
        assert node.post("/message/send", {"from_uid": "ben", "channel_id": uid, "channel_type": 1, "payload": b64('{"type":1}')})[0] == 200
        payload = client.next()["params"]["payload"]
        refused = client.call("send", channelId="closed", channelType=2, payload=b64("{}"))
        snake = client.call("send", channel_id="ben", channel_type=1, payload=b64("{}"))
        flags = [device["device_flag"] for device in node.post("/user/onlinestatus", [uid])[1]]
        return sorted(client.connack["result"]), payload, "error" in refused, snake.get("result", {}).get("reasonCode"), flags
    finally:
        client.close()


class Results(Case):
    old = V0_6

    def observed(self, program: Path, **options: Any) -> dict[str, Any]:
        node = start(program, self.node(storage={"sync": False}, tokenAuthOn=False, **options))
        self.assertEqual(node.post("/channel", {"channel_id": "closed", "channel_type": 2, "subscribers": ["ben"]})[0], 200)
        return {name: conversation(node, f"user{i}", **more) for i, (name, more) in enumerate(CONNECTS.items())}

    def test_each_release_keeps_its_results(self) -> None:
        older, newer = self.observed(V0_6.server), self.observed(V0_7.server)
        self.assertEqual([name for name in older if older[name] == newer[name]], [])
        for compat, expected in ([], newer), (["0.6"], older), (["0.5"], newer), (["0.5", "0.6"], older), (["0.6", "easySdk"], newer):
            self.assertEqual(self.observed(NEW, compat=compat), expected, compat)
