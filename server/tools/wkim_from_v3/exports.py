"""Reads the exports of all nodes of WuKongIM 3 as one.

An export can be larger than memory. Its metadata goes into an SQLite index on disk, and its
messages are read where they are. Every field is looked up in KINDS on the way, so that the ones
that are not carried can be named."""

from __future__ import annotations

import hashlib
import heapq
import itertools
import json
import sqlite3
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from .report import Report

Row = dict[str, Any]
Channel = tuple[str, int]

COMMANDS = "____cmd"
USERS, DEVICES, CHANNELS, SUBSCRIBERS = "meta.users", "meta.devices", "meta.channels", "meta.subscribers"
CHATS, BINDINGS = "meta.user_channel_memberships", "meta.user_cmd_channel_memberships"
LATEST, TASKS, EDITS = "meta.channel_latest", "meta.person_directory_tasks", "meta.message_updates"
CATALOG, MESSAGES = "message.channels", "message.messages"
FLAGS = ("ban", "disband", "send_ban", "allow_stranger", "large")


class Kind(NamedTuple):
    used: frozenset[str]  # carried, or used to place and check the row
    unused: frozenset[str]  # bookkeeping of version 3, or a copy of something that is carried


def kind_with(used: str, unused: str = "") -> Kind:
    keys = "hash_slot uid channel_id channel_type channel_key "
    return Kind(frozenset((keys + used).split()), frozenset(unused.split()))


KINDS = {
    USERS: kind_with("send_ban", "token device_flag device_level send_ban_version"),
    DEVICES: kind_with("token device_flag device_level"),
    CHANNELS: kind_with(
        " ".join(FLAGS) + " directory_projection_state",
        "subscriber_mutation_version directory_projection_generation send_ban_version",
    ),
    SUBSCRIBERS: kind_with("", "incarnation"),
    "meta.subscriber_sequences": kind_with("", "sequence"),
    CHATS: kind_with("join_seq read_seq deleted_to_seq activated_at tombstone updated_at_ms", "tombstone_at source_version"),
    BINDINGS: kind_with("command_channel_id start_seq ack_seq tombstone updated_at_ms", "tombstone_at"),
    LATEST: kind_with("last_message_seq", "last_message_id last_at from_uid client_msg_no last_payload_b64 updated_at"),
    TASKS: kind_with("committed_tail", "created_at generation"),
    EDITS: kind_with("table message_id message_seq version payload updated_at_ms", "update_seq pending pending_after_uid"),
    CATALOG: kind_with(""),
    MESSAGES: kind_with("message_seq message_id client_msg_no from_uid server_timestamp_ms payload_b64"),
}
# meta.message_updates mixes four tables. Only message_update has the current texts.
EDIT_BOOKKEEPING = "message_update_head", "message_update_request", "message_update_pending"

# In meta, `sub` tells the rows of one channel apart: a uid, or the message id of an edit. In logs, `last` is the number
# of the last exported message. In chats, `mentioned` is the highest number that a row of meta refers to.
SCHEMA = """
pragma journal_mode = off;
pragma synchronous = off;
create table meta (kind, id, type, sub, export, slot, line, primary key (kind, id, type, sub, export, line))
    without rowid;
create table catalog (export, position, key, primary key (export, position)) without rowid;
create table logs (key primary key, id, type, last, unique (id, type));
create table runs (key, export, first, last, path, offset, count, primary key (key, export, first)) without rowid;
create table chats (id, type, mentioned, was_used, primary key (id, type)) without rowid;
"""


def number(row: Row, name: str) -> int:
    return int(row.get(name) or 0)


def channel_of(row: Row) -> Channel:
    return row.get("command_channel_id") or row.get("channel_id", ""), number(row, "channel_type")


def name_of(channel: Channel) -> str:
    return f"{json.dumps(channel[0], ensure_ascii=False)} of type {channel[1]}"


class Replica:
    """One export's copy of a hash slot. Exports have no log index, so its age is estimated from the rows."""

    def __init__(self) -> None:
        self.digest = self.versions = self.rows = 0

    def add(self, kind: str, row: Row, line: bytes) -> None:
        self.digest ^= int.from_bytes(hashlib.sha256(kind.encode() + line).digest(), "big")
        self.versions += number(row, "subscriber_mutation_version") + number(row, "updated_at_ms")
        self.rows += 1


class Exports:
    def __init__(self, folders: list[Path], db: sqlite3.Connection, report: Report) -> None:
        self.db, self.report = db, report
        self.replicas: dict[int, dict[int, Replica]] = defaultdict(lambda: defaultdict(Replica))
        self.rows_read: Counter[str] = Counter()
        self.unused_fields: dict[str, set[str]] = defaultdict(set)
        manifests = [self.manifest(folder) for folder in folders]
        for folder, manifest in zip(folders, manifests, strict=True):
            if manifest["hash_slot_count"] != manifests[0]["hash_slot_count"]:
                raise ValueError(f"{folder} has another hash_slot_count than {folders[0]}")
        self.done, self.total = 0, sum(f["rows"] for m in manifests for f in m["files"] if f["kind"] in KINDS)
        self.catalog_sizes = [0] * len(folders)
        db.executescript(SCHEMA)
        for export, manifest in enumerate(manifests):
            for entry in manifest["files"]:
                path = folders[export] / entry["path"]
                try:
                    self.index(export, path, entry)
                except (ValueError, KeyError, OverflowError) as error:
                    raise ValueError(f"{path} is damaged: {error}. Export the node again") from error
        db.execute("update logs set last = coalesce((select max(last) from runs where key = logs.key), 0)")
        self.chosen = {slot: self.choose(slot) for slot in self.replicas}

    def manifest(self, folder: Path) -> Row:
        path = folder / "manifest.json"
        if not path.exists():
            raise ValueError(f"{folder} has no manifest.json: it is not an export of WuKongIM 3, or not a finished one")
        manifest: Row = json.loads(path.read_bytes())
        if (manifest.get("format"), manifest.get("version")) != ("wkdb-import-bundle", 1):
            raise ValueError(f"{folder} is not version 1 of the output of `wkdb export` or `wkcli db export`")
        for stray in sorted(set(folder.rglob("*.jsonl")) - {folder / entry["path"] for entry in manifest["files"]}):
            self.report.warn("a file is not in the manifest, and is not carried", stray)
        return manifest

    def read(self, path: Path, entry: Row) -> Iterator[tuple[Row, bytes, int]]:
        """Yields each row with its line and offset, and then checks the file against the manifest."""
        digest, offset, count = hashlib.sha256(), 0, 0
        with path.open("rb") as file:
            for line in file:
                digest.update(line)
                yield json.loads(line), line, offset
                offset += len(line)
                count += 1
                self.done += 1
                self.report.progress("rows read", self.done, self.total)
        if digest.hexdigest() != entry["sha256"] or count != entry["rows"]:
            raise ValueError("its checksum or number of rows is not that of the manifest")
        self.rows_read[entry["kind"]] += count

    def account_for_fields(self, kind: str, row: Row, path: Path) -> None:
        for name in row.keys() - KINDS[kind].used:
            if name in KINDS[kind].unused or not row[name] or row[name] == "0":
                self.unused_fields[kind].add(name)
            else:
                self.report.warn(f"the unknown field {name} of {kind} is not carried", path)

    def index(self, export: int, path: Path, entry: Row) -> None:
        kind, rows = entry["kind"], self.read(path, entry)
        if kind == MESSAGES:
            for key, run in itertools.groupby(rows, lambda item: item[0]["channel_key"]):
                first = last = offset = count = 0
                for count, (row, _, at) in enumerate(run, 1):
                    self.account_for_fields(kind, row, path)
                    last = number(row, "message_seq")
                    if count == 1:
                        first, offset = last, at
                self.insert("runs", key, export, first, last, str(path), offset, count)
        elif kind == CATALOG:
            for row, _, _ in rows:
                self.account_for_fields(kind, row, path)
                self.catalog_sizes[export] += 1
                self.insert("catalog", export, self.catalog_sizes[export], row["channel_key"])
                self.insert("logs", row["channel_key"], *channel_of(row), 0)
        elif kind == EDITS:
            for row, _, _ in rows:
                self.index_edit(export, path, row)
        elif kind in KINDS:
            for row, line, _ in rows:
                self.index_meta(export, path, kind, row, row.get("uid", ""), line)
        elif entry["rows"]:
            self.report.warn(f"rows of the unknown kind {kind} are not carried", path, entry["rows"])
        else:
            self.rows_read[kind] += 0

    def index_edit(self, export: int, path: Path, row: Row) -> None:
        if row["table"] == "message_update":
            edit = row.pop("row") | row
            self.index_meta(export, path, EDITS, edit, str(edit["message_id"]), json.dumps(edit).encode())
        elif row["table"] in EDIT_BOOKKEEPING:
            self.report.left_out[f"{row['table']} of {EDITS}"] += 1
        else:
            self.report.warn(f"the unknown table {row['table']} of {EDITS} is not carried", path)

    def index_meta(self, export: int, path: Path, kind: str, row: Row, sub: str, line: bytes) -> None:
        self.account_for_fields(kind, row, path)
        self.replicas[row["hash_slot"]][export].add(kind, row, line)
        self.insert("meta", kind, *channel_of(row), sub, export, row["hash_slot"], line)

    def insert(self, table: str, *values: object) -> None:
        self.db.execute(f"insert or ignore into {table} values ({','.join('?' * len(values))})", values)

    def choose(self, slot: int) -> int:
        """A slot comes whole from one export: a union would bring removed members back."""
        copies = self.replicas[slot]
        votes = Counter(copy.digest for copy in copies.values())
        best = max(copies, key=lambda i: (copies[i].versions, votes[copies[i].digest], copies[i].rows))
        if len(votes) > 1:
            self.report.warn("replicas differ, so the last changes before the stop may be missing", f"hash slot {slot}")
        return best

    def rows(self, kind: str, *key: object) -> Iterator[Row]:
        where = "".join(f" and {column} = ?" for column in ("id", "type", "sub")[: len(key)])
        query = "select export, slot, line from meta where kind = ?" + where
        return (json.loads(line) for at, slot, line in self.db.execute(query, (kind, *key)) if self.chosen[slot] == at)

    def find(self, kind: str, *key: object) -> Row:
        return next(self.rows(kind, *key), {})

    def last_seq(self, channel: Channel) -> int:
        """The highest number that the channel is known to have used, also if that message is gone."""
        query = """select max(coalesce((select last from logs where id = :id and type = :type), 0),
                              coalesce((select mentioned from chats where id = :id and type = :type), 0))"""
        return int(self.db.execute(query, {"id": channel[0], "type": channel[1]}).fetchone()[0])

    def replica_log(self, key: str, export: int) -> Iterator[Row]:
        query = "select path, offset, count from runs where key = ? and export = ? order by first"
        for path, offset, count in self.db.execute(query, (key, export)):
            with open(path, "rb") as file:
                file.seek(offset)
                yield from map(json.loads, itertools.islice(file, count))

    def messages(self, key: str) -> Iterator[Row]:
        """Where replicas disagree, the majority wins, and then the longest log."""

        def seq_of(row: Row) -> int:
            return number(row, "message_seq")

        query = "select export from runs where key = ? group by export order by max(last) desc"
        logs = [self.replica_log(key, export) for (export,) in self.db.execute(query, (key,))]
        for seq, group in itertools.groupby(heapq.merge(*logs, key=seq_of), seq_of):
            copies = list(group)
            ids = [copy["message_id"] for copy in copies]
            if len(set(ids)) > 1:
                self.report.warn("replicas have different messages, of which one is kept", f"{key} number {seq}")
            yield copies[ids.index(max(ids, key=ids.count))]
