#!/usr/bin/env python3
"""Converts the history of another chat system into a bundle for `wkim-server import`.
See docs/operations/import-history.md.

Exit status: 0 converted, 1 converted with warnings to act on, 2 not converted."""

from __future__ import annotations

import argparse
import io
import os
import shlex
import shutil
import signal
import sqlite3
import sys
import tempfile
from collections import Counter
from pathlib import Path

# The packages lie beside this file in a checkout, and in ../share/wkim once installed.
sys.path.insert(1, str(Path(__file__).resolve().parent.parent / "share" / "wkim"))
sys.dont_write_bytecode = True  # or removing the installation would leave files behind

from wkim_convert import attachments, bundle, coverage, formats, slack, table, times
from wkim_convert.account import Account
from wkim_convert.history import History
from wkim_convert.ids import Uids
from wkim_convert.records import all_records
from wkim_convert.rows import Reader, Source


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="wkim-convert", description=__doc__)
    commands = parser.add_subparsers(required=True, dest="command")
    rows = commands.add_parser("table", help="convert a table of messages, as CSV or JSON Lines")
    rows.add_argument("source", type=Path, metavar="FILE", help="columns: time, from, to or group, text or payload, "
                      "and optionally id, thread, file and file_name")
    rows.add_argument("--users", type=Path, metavar="FILE", help="a table with the columns uid, name and avatar")
    rows.add_argument("--groups", type=Path, metavar="FILE", help="a table with the columns group, name and avatar")
    rows.add_argument("--members", type=Path, metavar="FILE", help="a table with the columns group, uid and role")
    rows.add_argument("--zone", help="the zone of times that have none, such as UTC, +08:00 or Europe/Berlin")
    rows.add_argument("--dates", choices=("dmy", "mdy"), help="whether the day or the month is first in 01/02/2024")
    rows.add_argument("--encoding", metavar="NAME", help="of the table of messages, if it is not UTF-8: a code page such "
                      'as cp1252 or gb18030 for Excel\'s "CSV", and utf-16 for its "Unicode Text"')
    for name in "users", "groups", "members", "uids":
        rows.add_argument(f"--{name}-encoding", metavar="NAME", help=f"the same for the table of --{name}")
    export = commands.add_parser("slack", help="convert the export of a Slack workspace")
    export.add_argument("source", type=Path, metavar="EXPORT", help="the ZIP file, or its folder")
    export.add_argument("--uids-encoding", "--encoding", metavar="NAME",
                        help="of the table of --uids, if it is not UTF-8, such as cp1252, gb18030 or utf-16")
    for command in rows, export:
        command.add_argument("--out", type=Path, metavar="DIR", help="the new bundle")
        command.add_argument("--uids", type=Path, metavar="FILE", help="a table that maps each user's id to a uid")
        command.add_argument("--writers-are-members", action="store_true", help="where a group has no list of members, "
                             "all who ever wrote in it become members and read all of it, also those who have left")
        command.add_argument("--files", type=Path, metavar="DIR", help="the folder with the files of the messages")
        command.add_argument("--since", metavar="TIME", help="for import --continue: the source has all messages from "
                             "this time on, or from 0; a date alone is the day on which it begins")
        command.add_argument("--format", choices=formats.WRITERS, help="of tables that can be read in several ways: "
                             + "; ".join(f"{name} is from {writers}" for name, writers in formats.WRITERS.items()))
        command.add_argument("--dry-run", action="store_true", help="check and count everything, but keep no bundle")
        command.add_argument("--lossy", action="store_true", help="report what cannot be read, and convert the rest")
    args = parser.parse_args()
    if not args.out and not args.dry_run:
        parser.error("name a new folder with --out, or give --dry-run")
    return args


def write(history: History, out: Path, product: str, covered: dict[str, object]) -> Counter[str]:
    try:
        written = bundle.write_records(all_records(history, out), out)
        bundle.write_manifest(out, sum(written.values()), "chats", {"product": product}, **covered)
    except BaseException:
        shutil.rmtree(out / attachments.FOLDER, ignore_errors=True)  # `out` had no such folder before
        raise
    return written


def source_of(args: argparse.Namespace, name: str) -> Source | None:
    """The table of an option such as --users."""
    path, encoding = vars(args).get(name), vars(args).get(f"{name}_encoding")
    if encoding and not path:
        raise ValueError(f"--{name}-encoding names the encoding of --{name}, which is not given")
    return Source(path, encoding, f"--{name}-encoding") if path else None


def convert(args: argparse.Namespace, out: Path, account: Account) -> None:
    reader = Reader(args.format, account)
    users, groups, members, mapping = (source_of(args, name) for name in ("users", "groups", "members", "uids"))
    clock = times.Clock(args.zone, args.dates) if args.command == "table" else None
    downloads = attachments.Downloads(args.files) if args.files else None
    since = coverage.parse_since(args.since, vars(args).get("zone"), vars(args).get("dates"))
    with bundle.working_index(out) as db:
        history = History(db, out, account, args.writers_are_members)
        uids = Uids(db)
        if mapping:
            table.read_uids(reader, mapping, uids)
        if clock:
            messages = Source(args.source, args.encoding, "--encoding")
            table.Table(reader, history, uids, clock, downloads).read(messages, users, groups, members)
        else:
            slack.read(args.source, history, uids, downloads)
        if args.uids:
            uids.warn(args.uids, account)
        if not history.chat_count():
            raise ValueError(f"{args.source} has no message that could be converted")
        if args.dry_run:
            written = Counter(item["t"] for item in all_records(history, None))
        else:
            covered = history.coverage.manifest(db, since, all_read=not account.unreadable.counts)
            if downloads and (downloads.complete or args.lossy):
                covered["all_files"] = True
            written = write(history, out, args.command, covered)
        if downloads and not written["file"]:
            account.warn("no message has a file in the folder of --files", args.files)
    account.print_counts(written)


def main() -> int:
    args = parse_arguments()
    account = Account(args.lossy)
    os.umask(0o077)  # the bundle holds private chats
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the working files are removed
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        if args.dry_run:
            with tempfile.TemporaryDirectory(prefix="wkim-convert-") as folder:
                convert(args, Path(folder), account)
            print("Nothing was written: this was a dry run.")
        else:
            convert(args, args.out, account)
            print(f"Wrote {args.out}. Next: wkim-server import -c wk.yaml {shlex.quote(str(args.out))}")
    except KeyboardInterrupt:
        failure = "interrupted"
    except sqlite3.Error as error:
        failure = f"cannot keep the working files in {tempfile.gettempdir() if args.dry_run else args.out}: {error}"
    except (OSError, ValueError) as error:
        failure = str(error)
    else:
        sys.stdout.flush()
        return account.finish()
    account.finish()
    print(f"wkim-convert: {failure}", file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
