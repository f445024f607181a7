"""A chat's attachments at two sizes.  Each `*_growth` is the CPU time with ten times the files over that with the smaller number.

Each size has a node of its own, so the whole store grows.  Only the records exist, because the bytes cost the same at every size.
"""

import base64
import json
import random
import statistics
import time
from collections.abc import Callable
from typing import Any

from app_cluster import in_parallel
from growth import settle
from paired import Figures, Row, Run
from programs import Api, Failed, Node, Wkim

SETTINGS = {"storage.sync": "false", "cluster.slotCount": 8, "files.publicUrl": "http://127.0.0.1"}
CHAT = {"channel_id": "team", "channel_type": 2}
PAGE, BATCHES, REQUESTS = 50, 7, 50


def share_files(node: Node, count: int) -> list[str]:
    """Each file has a message.  The videos are the oldest, so their page is behind all other files."""
    files: list[str] = []

    def share(api: Api, content_type: str) -> None:
        file = api.post("/file/upload", {**CHAT, "login_uid": "anna", "size": 1, "content_type": content_type})["file_id"]
        payload = base64.b64encode(json.dumps({"type": 2, "url": file}).encode()).decode()
        api.post("/message/send", {**CHAT, "from_uid": "anna", "payload": payload, "wait": 1})
        files.append(file)

    Api(node.http).post("/channel", {**CHAT, "subscribers": ["anna", "bob"]})
    in_parallel(node, ["video/mp4"] * PAGE, share)
    in_parallel(node, ["image/png"] * (count - PAGE), share)
    return files


def request_us(node: Node, path: str, body: Callable[[], dict[str, Any]], items: str, count: int) -> float:
    """The median of several batches.  Each answer must have `count` of `items`."""
    api, times = Api(node.http), []
    for _ in range(BATCHES):
        before = node.cpu_s()
        for _ in range(REQUESTS):
            answer = api.post(path, {**CHAT, "login_uid": "bob", **body()})
            if len(answer[items]) != count:
                raise Failed(f"{path}: {str(answer)[:400]}")
        times.append((node.cpu_s() - before) / REQUESTS)
    return 1e6 * statistics.median(times)


def retention_ms(node: Node, count: int) -> float:
    """Until all messages are removed and all files deleted.  What an idle node takes in that time does not count."""
    began, before = time.monotonic(), node.cpu_s()
    Api(node.http).post("/messages/retention", {**CHAT, "through_seq": count})
    while node.metric("wkim_files"):
        if time.monotonic() > began + 900:
            raise Failed("retention has not deleted the files")
        time.sleep(1)
    seconds, spent = time.monotonic() - began, node.cpu_s() - before
    settle(node)
    began, before = time.monotonic(), node.cpu_s()
    for _ in range(3):
        node.metric("wkim_files")
        time.sleep(1)
    return 1e3 * (spent - (node.cpu_s() - before) * seconds / (time.monotonic() - began))


def costs(run: Run, count: int) -> Figures:
    settings = {**SETTINGS, "files.dir": run.folder / f"files{count}", "files.deleteAfter": "1s"}
    server = Wkim(run.folder, f"node{count}", 1, run.program, settings=settings)
    node, draw = server.nodes[0], random.Random(1)
    files = share_files(node, count)
    settle(node)
    figures = {"link_us": request_us(node, "/file/links", lambda: {"file_ids": [draw.choice(files)]}, "links", 1),
               "page_us": request_us(node, "/file/list", lambda: {"limit": PAGE}, "files", PAGE),
               "videos_us": request_us(node, "/file/list", lambda: {"limit": PAGE, "kind": "video"}, "files", PAGE)}
    if node.metric("wkim_files") != count:
        raise Failed(f"the node counts {node.metric('wkim_files')} of {count} files")
    figures["retention_ms"] = retention_ms(node, count)
    server.stop()
    return figures


def chat_files(run: Run) -> Figures:
    count = PAGE * run.scaled(40)
    small, large = costs(run, count), costs(run, 10 * count)
    return {**large, **{name.rpartition("_")[0] + "_growth": large[name] / small[name] for name in large}}


ROWS = {
    # 0.8.0 has no list of files, so the row has only one side.
    "chat-files": Row("links, the list and retention in a chat with 20,000 files, and with 2,000", chat_files, reference="build",
                      targets={"link_growth": "build <= 1.5", "page_growth": "build <= 1.5", "videos_growth": "build <= 1.5",
                               "retention_growth": "build <= 12"}),
}
