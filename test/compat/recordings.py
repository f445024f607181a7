"""What record.py and the tests of its archives agree on.  recorded/README describes the recordings."""
import gzip
import json
import random
import re
import shutil
from pathlib import Path
from typing import Any

from releases import OPTIONS, ROOT, Release, run, srv, three

FOLDER = ROOT / "test/compat/recorded"
FOREVER = "876000h"
# With these settings, nothing in a recording ends because time has passed.
TIMELESS = {"feed": {"on": True, "maxAge": FOREVER}, "webhook": {"maxAge": 0}, "retention": {"forgetAfter": 0},
            "streamCache": {"chunkInactivityTimeout": FOREVER}}
SETTINGS = srv.merged(OPTIONS, {**TIMELESS, "storage": {"segmentSize": "1MiB", "reserve": "1MiB"}})
FIRST_PORT = 11111      # The members' addresses are part of their data.
BACKUPS = {"backup": 1, "backup.stream": 3, "backup.dedup": 4}      # with the first level that has each form
OTHER_CLUSTERS = {"0.2.0": (4,), "0.3.0": (4,), "0.8.0": (2, 5)}    # Each numbered release also has one of three nodes.
PLAIN, STYLED = "❤", "❤\ufe0f"
GIVEN_UP = "a recovery has given up this directory"
APNS_TOKEN = bytes(range(160, 192))

TABLES = FOLDER / "tables.tar.xz"
TABLE_OPTIONS = {"cluster": {"slotCount": 2}, "storage": {"reserve": "1MiB", "segmentSize": "1MiB"}}
TABLE_SAMPLES = "lz4-lz4-noise", "none-zstd-noise", "lz4-none-text", "zstd-lz4-pairs"   # two codecs and a payload
CHATS, MESSAGES = 6, 100
FULL_CHATS, FULL_MESSAGES = 40, 84
# All messages of a sample end with the same bytes.  A table compresses each by itself, but the archive has them only once.
PIECES = [random.Random(number).randbytes(200) for number in range(150)]
PAYLOADS = {"noise": b"".join(PIECES),
            "pairs": b"".join(piece * 2 for piece in PIECES[:100]),                     # Every codec halves it.
            "text": b"".join(piece[:100].hex().encode() * 2 for piece in PIECES[:100])}  # ZSTD halves it again.


def payload(kind: str, chat: int, seq: int) -> bytes:
    return b"%02d %03d " % (chat, seq) + PAYLOADS[kind]


def archive(release: Release) -> Path:
    return FOLDER / f"{release.version or release.commit}.tar.xz"


def has_files(release: Release) -> bool:
    return release.level >= 8 or release.version == "0.8.0"


def cluster_sizes(release: Release) -> tuple[int, ...]:
    return (3, *OTHER_CLUSTERS.get(release.version, ())) if release.version else ()


def unpack(path: Path, folder: Path, *names: str) -> None:
    run("tar", "-xf", path, "-C", folder, *names)


def data_of(node: srv.Server) -> Path:
    return Path(node.root / "data/data")


def reminding(url: str) -> dict[str, Any]:
    """One slot handles its periods in order, so a later reminder shows that the earlier ones are complete."""
    return {"cluster": {"slotCount": 1}, "webhook": {"httpAddr": url, "focusEvents": ["msg.unread"], "unreadAfter": "1s"}}


def move_in(recorded: Path, node: srv.Server) -> None:
    """Gives the node this data directory as the original.  From level 9, a node knows a copy by its inode."""
    shutil.copytree(recorded, data_of(node))
    if (note := data_of(node) / "HOME_INODE").exists():
        note.write_text(f"{data_of(node).stat().st_ino}\n")


def stored_level(node: srv.Server) -> int:
    return max(1, int((data_of(node) / "state/FORMAT").read_text().split()[-1]) - 2)


def await_webhooks(node: srv.Server) -> None:
    srv.wait_for(lambda: set(re.findall(r"(?m)^wkim_webhook_queue_depth\S* (\d+)", node.call("GET", "/metrics")[1])) == {"0"},
                 60, "the webhooks")


def cluster_of(options: dict[str, Any], count: int = 3, **more: Any) -> three.Cluster:
    cluster = three.Cluster(options, count, **more)
    for port, node in enumerate(cluster.nodes, FIRST_PORT):
        node.ports["cluster"] = port
    cluster.write_config()
    return cluster


def records(bundle: Path) -> list[str]:
    """All records of a bundle, in an order that does not depend on who wrote it."""
    names = [file["path"] for file in json.loads((bundle / "manifest.json").read_text())["files"]]
    return sorted(line for name in names for line in gzip.decompress((bundle / name).read_bytes()).decode().splitlines())
