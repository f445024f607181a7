"""Writes a bundle (docs/reference/bundle.md). The manifest is written last."""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import json
import sqlite3
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

INDEX, RECORDS = "index.db", "records.jsonl.gz"
PERSON, GROUP = 1, 2  # types of channels
RED_DOT = 2  # a flag of messages


@contextlib.contextmanager
def working_index(out: Path) -> Iterator[sqlite3.Connection]:
    """Makes the bundle's folder, with a database that lasts until the block ends. A failure leaves the folder empty."""
    out.mkdir(parents=True, exist_ok=True)
    if {path.name for path in out.iterdir()} - {INDEX, RECORDS}:  # those of an interrupted run
        raise ValueError(f"{out} is not empty")
    (out / INDEX).unlink(missing_ok=True)
    try:
        with contextlib.closing(sqlite3.connect(out / INDEX)) as db:
            yield db
    except BaseException:
        (out / RECORDS).unlink(missing_ok=True)
        raise
    finally:
        (out / INDEX).unlink(missing_ok=True)


def write_records(records: Iterable[dict[str, Any]], out: Path) -> Counter[str]:
    counts: Counter[str] = Counter()
    with gzip.open(out / RECORDS, "wt", compresslevel=1, encoding="ascii") as lines:
        for item in records:
            counts[item["t"]] += 1
            lines.write(json.dumps(item) + "\n")
    return counts


def write_manifest(out: Path, rows: int, scope: str, source: dict[str, str], **more: Any) -> None:
    records, digest = out / RECORDS, hashlib.sha256()
    with records.open("rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    manifest = {
        "format": "wkim-bundle",
        "version": 1,
        "scope": scope,
        "created_ms": int(time.time() * 1000),
        "source": source,
        "files": [{"path": RECORDS, "rows": rows, "bytes": records.stat().st_size, "sha256": digest.hexdigest()}],
    }
    (out / "manifest.json").write_text(json.dumps({**manifest, **more}))
