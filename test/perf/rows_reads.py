"""The two reads of an app's first screens, 32 at a time through one node. The chats do not change meanwhile."""

import dataclasses
import json

from app_cluster import message, post_all
from growth import settle
from loads import servers, wrk
from paired import Figures, Row, Run
from programs import Api, Failed

USERS, GROUPS, MESSAGES, PAGE, CONNECTIONS = 20, 20, 50, 20, 32
SYNC, HISTORY = "/conversation/sync", "/channel/messagesync"


@dataclasses.dataclass(frozen=True)
class Reads:
    path: str
    nodes: int

    def __call__(self, run: Run) -> Figures:
        uids, names = [f"u{i}" for i in range(USERS)], [f"g{i}" for i in range(GROUPS)]
        groups = [{"channel_id": name, "channel_type": 2} for name in names]
        syncs = [{"uid": uid, "version": 0, "msg_count": 1} for uid in uids]
        pages = [{**group, "login_uid": uids[0], "limit": PAGE} for group in groups]
        with servers(run, self.nodes) as server:
            post_all(server.nodes[0], "/channel", ({**group, "subscribers": uids} for group in groups))
            post_all(server.nodes[0], "/message/send",
                     (message(uids[i % USERS], name) for i in range(MESSAGES) for name in names))
            for node in server.nodes:
                settle(node)
            bodies = map(json.dumps, syncs if self.path == SYNC else pages)
            figures = wrk(server, "post.lua", run.seconds, self.path, *bodies, connections=CONNECTIONS)
            api = Api(server.http)
            if [row["recents"][0]["message_seq"] for row in api.post(SYNC, syncs[0])] != [MESSAGES] * GROUPS:
                raise Failed(f"{SYNC} does not return the last message of every group")
            if len(api.post(HISTORY, pages[0])["messages"]) != PAGE:
                raise Failed(f"{HISTORY} does not return {PAGE} messages")
            return figures


ROWS = {
    f"{prefix}{name}": Row(f"{where}{title}, {CONNECTIONS} connections", Reads(path, nodes), targets={"us_each": "<= 1.1"})
    for name, title, path in (("sync20", f"{SYNC} of {GROUPS} groups", SYNC), ("page20", f"a page of {PAGE} messages", HISTORY))
    for prefix, where, nodes in (("", "", 1), ("cluster-", "three nodes, ", 3))
}
