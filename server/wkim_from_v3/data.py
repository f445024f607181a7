"""Converts exports into a bundle. The manifest is written last, and only if nothing is missing or --lossy is given."""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import json
import sqlite3
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from . import checks
from .exports import Exports, Row
from .records import all_records
from .report import Report

INDEX, RECORDS = "index.db", "records.jsonl.gz"


def write_records(records: Iterable[Row], path: Path) -> Counter[str]:
    counts: Counter[str] = Counter()
    with gzip.open(path, "wt", compresslevel=1, encoding="ascii") as lines:
        for item in records:
            counts[item["t"]] += 1
            lines.write(json.dumps(item) + "\n")
    return counts


def write_manifest(records: Path, rows: int) -> None:
    digest = hashlib.sha256()
    with records.open("rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    manifest = {
        "format": "wkim-bundle",
        "version": 1,
        "scope": "full",
        "created_ms": int(time.time() * 1000),
        "source": {"product": "WuKongIM", "version": "3"},
        "files": [{"path": records.name, "rows": rows, "bytes": records.stat().st_size, "sha256": digest.hexdigest()}],
    }
    records.with_name("manifest.json").write_text(json.dumps(manifest))


def listed(counts: Counter[str]) -> str:
    return ", ".join(f"{name} {count}" for name, count in counts.items()) or "nothing"


def print_account(old: Exports, written: Counter[str]) -> None:
    print("read:", listed(old.rows_read))
    print("carried:", listed(written))
    if old.report.left_out:
        print("rows not carried, because only version 3 needs them:", listed(old.report.left_out))
    for kind, names in old.unused_fields.items():
        print(f"fields not carried, because they are empty or only version 3 needs them: [{kind}]", ", ".join(sorted(names)))
    print("not carried, because version 3 does not export them: streamed text and other events; the flags, setting,")
    print("  topic and expiry of messages; retention boundaries; plugin bindings")


def convert(folders: list[Path], out: Path, lossy: bool, report: Report) -> None:
    def stop_if_incomplete() -> None:
        if report.missing.counts and not lossy:
            raise ValueError(checks.remedy(old))

    out.mkdir(parents=True, exist_ok=True)
    if {path.name for path in out.iterdir()} - {INDEX, RECORDS}:  # those of an interrupted run
        raise ValueError(f"{out} is not empty")
    (out / INDEX).unlink(missing_ok=True)
    try:
        with contextlib.closing(sqlite3.connect(out / INDEX)) as db:
            old = Exports(folders, db, report)
            checks.check(old)
            stop_if_incomplete()
            written = write_records(all_records(old), out / RECORDS)
            stop_if_incomplete()  # gaps within a history show only now
        write_manifest(out / RECORDS, sum(written.values()))
    except BaseException:
        (out / RECORDS).unlink(missing_ok=True)
        raise
    finally:
        (out / INDEX).unlink(missing_ok=True)
    print_account(old, written)
    print(f"Wrote {out}. Next: wkim-server import -c wk.yaml {out}")
