"""Converts exports into a bundle. The manifest is written last, and only if nothing is missing or --lossy is given."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

from . import bundle, checks
from .exports import Exports
from .records import all_records
from .report import Report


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

    with bundle.working_index(out) as db:
        old = Exports(folders, db, report)
        checks.check(old)
        stop_if_incomplete()
        written = bundle.write_records(all_records(old), out)
        stop_if_incomplete()  # gaps within a history show only now
        bundle.write_manifest(out, sum(written.values()), "full", {"product": "WuKongIM", "version": "3"})
    print_account(old, written)
    print(f"Wrote {out}. Next: wkim-server import -c wk.yaml {out}")
