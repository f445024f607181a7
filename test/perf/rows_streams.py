"""The CPU time for one delta, while a bot writes 500 answers at once through one node."""

import base64
import dataclasses

from app_cluster import post_all
from loads import servers, wrk
from paired import Figures, Row, Run
from programs import Api, Failed

ANSWERS = 500


@dataclasses.dataclass(frozen=True)
class Deltas:
    nodes: int
    enforce: str  # "true": checked as a user's events are

    def __call__(self, run: Run) -> Figures:
        settings = {"streamCache.chunkInactivityTimeout": "45s", "streamCache.maxChunksPerStream": "0"}
        with servers(run, self.nodes, settings) as server:
            post_all(server.nodes[0], "/message/send",
                     ({"from_uid": "bot", "channel_id": f"u{i}", "channel_type": 1, "is_stream": 1, "wait": 1,
                       "client_msg_no": "answer", "payload": "e30="} for i in range(ANSWERS)))
            figures = wrk(server, "delta.lua", run.seconds, str(ANSWERS), self.enforce)
            page = Api(server.http).post("/channel/messagesync", {"login_uid": "u2", "channel_id": "bot", "channel_type": 1})
            if set(base64.b64decode(page["messages"][0]["stream_data"]).split()) != {b"word"}:
                raise Failed("an answer does not consist of its deltas")
            return figures


ROWS = {
    f"{prefix}{name}": Row(f"{where}deltas of {who} in {ANSWERS} answers, 64 connections", Deltas(nodes, enforce))
    for name, who, enforce in (("deltas", "a back-end", "false"), ("user-deltas", "a user", "true"))
    for prefix, where, nodes in (("", "", 1), ("cluster-", "three nodes, ", 3))
}
