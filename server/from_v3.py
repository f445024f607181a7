#!/usr/bin/env python3
"""Converts the configuration and the data of WuKongIM 3 for libwkim. See docs/migration.md.

Exit status: 0 converted, 1 converted with warnings to act on, 2 not converted."""

from __future__ import annotations

import argparse
import base64
import contextlib
import gzip
import hashlib
import heapq
import itertools
import json
import os
import sqlite3
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

Row = dict[str, Any]
Channel = tuple[str, int]


class Report:
    """Progress and warnings on standard error. A repeated warning is counted, with its first case."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()
        self.first: dict[str, object] = {}
        self.shown_at = 0.0

    def warn(self, text: str, case: object, count: int = 1) -> None:
        self.counts[text] += count
        self.first.setdefault(text, case)

    def progress(self, step: str, done: int, total: int) -> None:
        if done == total or time.monotonic() > self.shown_at + 2:
            self.shown_at = time.monotonic()
            print(f"{step}: {done} of {total}", file=sys.stderr)

    def finish(self) -> int:
        for text, count in self.counts.items():
            more = f" ({count} in all)" if count > 1 else ""
            print(f"warning: {text}: {self.first[text]}{more}", file=sys.stderr)
        return 1 if self.counts else 0


# ---- configuration: lib/config/load/env_v3.c maps the variables in the same way ----

KEYS = {
    "node.id": "cluster.nodeId",
    "node.data_dir": "rootDir",
    "cluster.listen_addr": "cluster.addr",
    "cluster.advertise_addr": "cluster.serverAddr",
    "cluster.seeds": "cluster.seed",
    "cluster.join_token": "cluster.joinToken",
    "cluster.initial_slot_count": "cluster.slotCount",
    "cluster.slot_replica_n": "cluster.slotReplicaCount",
    "cluster.channel_replica_n": "cluster.channelReplicaCount",
    "api.listen_addr": "httpAddr",
    "api.external_tcp_addr": "external.tcpAddr",
    "api.external_ws_addr": "external.wsAddr",
    "api.external_wss_addr": "external.wssAddr",
    "gateway.token_auth_on": "tokenAuthOn",
    "manager.listen_addr": "manager.addr",
    "manager.jwt_secret": "jwt.secret",
    "manager.jwt_issuer": "jwt.issuer",
    "manager.jwt_expire": "jwt.expire",
    "message.person_whitelist_enabled": "whitelistOffOfPerson",
    "webhook.http_addr": "webhook.httpAddr",
    "webhook.focus_events": "webhook.focusEvents",
    "webhook.request_timeout": "webhook.requestTimeout",
    "webhook.offline_uid_batch_size": "webhook.offlineUidBatchSize",
    "webhook.workers": "webhook.workers",
    "plugin.timeout": "plugin.timeout",
    "observability.metrics_enable": "api.metrics",
    "observability.debug_api_enable": "api.debug",
    "log.level": "logger.level",
    "log.format": "log.format",
    "log.max_size": "log.maxSize",
    "log.max_age": "log.maxAge",
    "log.max_backups": "log.maxBackups",
}
VALUES: dict[str, Callable[[Any], Any]] = {
    "rootDir": lambda old: old.rstrip("/") + "-wkim",
    "cluster.addr": "tcp://{}".format,
    "whitelistOffOfPerson": lambda enabled: not enabled,
    "log.maxSize": "{}MB".format,
    "log.maxAge": "{}d".format,
}


def flatten(table: Row, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from flatten(value, f"{prefix}{key}.")
        elif value is False or value:  # empty and 0 mean the default
            yield prefix + key, value


def yaml_lines(settings: Row, indent: str = "") -> Iterator[str]:
    sections: dict[str, Row] = defaultdict(dict)
    for key, value in settings.items():
        section, _, rest = key.partition(".")
        if rest:
            sections[section][rest] = value
        else:
            yield f"{indent}{key}: {json.dumps(value, ensure_ascii=False)}\n"
    for section, inner in sections.items():
        yield f"{indent}{section}:\n"
        yield from yaml_lines(inner, indent + "  ")


def convert_listeners(listeners: list[Row], report: Report) -> Row:
    unused = {"tcp": ("addr", "tcp", 5100), "websocket": ("wsAddr", "ws", 5200)}
    new = {}
    for listener in listeners:
        if listener["network"] in unused:
            key, scheme, _ = unused.pop(listener["network"])
            new[key] = f"{scheme}://{listener['address']}"
        else:
            report.warn(f"listener {listener['address']} is left out", "a node has one for TCP and one for WebSocket")
    if listeners:  # a listener cannot be switched off
        new.update({key: f"{scheme}://127.0.0.1:{port}" for key, scheme, port in unused.values()})
    return new


def convert_accounts(users: list[Row], report: Report) -> Iterator[str]:
    for user in users:
        account = f"{user['username']}:{user['password']}"
        if account.count(":") == 1 and {"resource": "*", "actions": ["*"]} in user.get("permissions", []):
            yield account + ":*"
        else:
            report.warn(f"add {user['username']} to auth.users by hand", "it has limited permissions or a colon")


def convert_cluster(nodes: list[Row], new: Row, report: Report) -> None:
    """The node with the lowest id takes the import, and the others join it."""
    addresses = {node["id"]: node["addr"] for node in nodes}
    if len(addresses) < 2:
        return
    own, first = new.get("cluster.nodeId"), min(addresses)
    if own not in addresses:
        raise ValueError("node.id must be in the file, and be one of cluster.nodes")
    new.setdefault("cluster.serverAddr", addresses[own])
    if own != first:
        new["cluster.seed"] = [addresses[first]]
    if "cluster.joinToken" not in new:
        report.warn("set cluster.joinToken", "all nodes need the same secret")
    print(f"Import on node {first} and start it first. The others start empty and join it.")


def convert_config(source: Path, out: Path, report: Report) -> None:
    import tomllib  # here, so that `data` also runs before Python 3.11

    old = dict(flatten(tomllib.loads(source.read_text(encoding="utf-8-sig"))))
    if not old.keys() & KEYS.keys():
        raise ValueError(f"{source} has no settings of WuKongIM 3")
    if "gateway.token_auth_on" not in old:
        print("tokenAuthOn is true, as in later builds of WuKongIM 3. Set it to false if your clients have no tokens.")
    new: Row = {"mode": "release", "compat": ["wukongim3"], "tokenAuthOn": True, "httpAddr": "127.0.0.1:5001"}
    new.update({"demo.on": False, "manager.on": "manager.listen_addr" in old})
    for name in list(old):
        if key := name if name.startswith("webhook.before_send.") else KEYS.get(name):
            new[key] = VALUES[key](old.pop(name)) if key in VALUES else old.pop(name)
    new.update(convert_listeners(old.pop("gateway.listeners", []), report))
    new["auth.users"] = list(convert_accounts(old.pop("manager.users", []), report))
    if not old.pop("manager.auth_on", True):
        report.warn("manager.auth_on is false", "the console always needs an account of auth.users")
    convert_cluster(old.pop("cluster.nodes", []), new, report)
    text = "".join(yaml_lines(new))
    with out.open("x", encoding="utf-8") as file:
        file.write(text)
    for section, names in itertools.groupby(old, lambda name: name.partition(".")[0]):
        print(f"not carried: [{section}]", ", ".join(name.partition(".")[2] for name in names))
    print(f"Wrote {out}. Next: wkim-server check-config -c {out}")


# ---- data ----

PERSON, GROUP = 1, 2
RED_DOT, SYNC_ONCE = 2, 4
COMMANDS = "____cmd"
LISTS, SYSTEM_UIDS = "__wk_internal_memberlist__/", "__wk_internal_system_uids__"
FLAGS = ("ban", "disband", "send_ban", "allow_stranger", "large")
CHATS, BINDINGS = "meta.user_channel_memberships", "meta.user_cmd_channel_memberships"
MESSAGES = "message.messages"
# The fields that are carried or have no meaning here. Any other one is reported.
KNOWN = {
    kind: {"hash_slot", "uid", "channel_id", "channel_type", "channel_key", *names.split()}
    for kind, names in {
        "meta.users": "token device_flag device_level send_ban",
        "meta.devices": "token device_flag device_level",
        "meta.channels": " ".join(FLAGS)
        + " subscriber_mutation_version directory_projection_state directory_projection_generation",
        "meta.subscribers": "",
        CHATS: "join_seq read_seq deleted_to_seq activated_at tombstone tombstone_at source_version updated_at_ms",
        BINDINGS: "command_channel_id start_seq ack_seq tombstone tombstone_at updated_at_ms",
        "meta.channel_latest": "last_message_id last_message_seq last_at from_uid client_msg_no last_payload_b64 "
        "updated_at",
        "meta.person_directory_tasks": "committed_tail created_at generation",
        "message.channels": "",
        MESSAGES: "message_seq message_id client_msg_no from_uid server_timestamp_ms payload_b64",
    }.items()
}
SCHEMA = """
pragma journal_mode = off;
pragma synchronous = off;
create table meta (kind, id, type, uid, export, slot, line, primary key (kind, id, type, uid, export, line))
    without rowid;
create table logs (key primary key, id, type, last default 0, unique (id, type));
create table runs (key, export, first, last, path, offset, count, primary key (key, export, first)) without rowid;
"""


def number(row: Row, name: str) -> int:
    return int(row.get(name) or 0)


def milliseconds(row: Row, name: str) -> int:
    """Even fields named _ms may hold nanoseconds."""
    value = number(row, name)
    return value // 10**6 if value > 10**15 else value


def channel_of(row: Row) -> Channel:
    return row.get("command_channel_id") or row.get("channel_id", ""), number(row, "channel_type")


def record(t: str, channel: Channel, **fields: Any) -> Row:
    return {"t": t, "channel_id": channel[0], "channel_type": channel[1], **fields}


def is_barrier(message: Row) -> bool:
    """A new channel leader appends a record of 25 bytes that no reader is shown."""
    anonymous = not message["from_uid"] and not message["client_msg_no"]
    return anonymous and len(message["payload_b64"]) == 36 and message["payload_b64"].startswith("AQ")


class Replica:
    """One export's copy of a hash slot. Exports have no log index, so its age is estimated from the rows."""

    def __init__(self) -> None:
        self.digest = self.versions = self.rows = 0

    def add(self, kind: str, row: Row, line: bytes) -> None:
        self.digest ^= int.from_bytes(hashlib.sha256(kind.encode() + line).digest(), "big")
        self.versions += number(row, "subscriber_mutation_version") + number(row, "updated_at_ms")
        self.rows += 1


class Exports:
    """The exports of all nodes as one. The index is on disk, and messages are read where they are."""

    def __init__(self, folders: list[Path], db: sqlite3.Connection, report: Report) -> None:
        self.db, self.report = db, report
        self.replicas: dict[int, dict[int, Replica]] = defaultdict(lambda: defaultdict(Replica))
        manifests = [json.loads((folder / "manifest.json").read_bytes()) for folder in folders]
        for folder, manifest in zip(folders, manifests):
            if (manifest.get("format"), manifest.get("version")) != ("wkdb-import-bundle", 1):
                raise ValueError(f"{folder} is not version 1 of the output of wkdb export")
            if manifest["hash_slot_count"] != manifests[0]["hash_slot_count"]:
                raise ValueError(f"{folder} has another hash_slot_count than {folders[0]}")
        self.done, self.total = 0, sum(f["rows"] for m in manifests for f in m["files"] if f["kind"] in KNOWN)
        db.executescript(SCHEMA)
        for export, manifest in enumerate(manifests):
            for entry in manifest["files"]:
                path = folders[export] / entry["path"]
                try:
                    self.index(export, path, entry)
                except (ValueError, KeyError) as error:
                    raise ValueError(f"{path} is damaged: {error}") from error
        self.chosen = {slot: self.choose(slot) for slot in self.replicas}

    def read(self, path: Path, entry: Row) -> Iterator[tuple[Row, bytes, int]]:
        digest, offset = hashlib.sha256(), 0
        with path.open("rb") as file:
            for line in file:
                digest.update(line)
                row = json.loads(line)
                for name in row.keys() - KNOWN[entry["kind"]]:
                    if row[name] and row[name] != "0":
                        self.report.warn(f"the unknown field {name} of {entry['kind']} is not carried", path)
                yield row, line, offset
                offset += len(line)
                self.done += 1
                self.report.progress("rows read", self.done, self.total)
        if digest.hexdigest() != entry["sha256"]:
            raise ValueError("its checksum is not that of the manifest")

    def index(self, export: int, path: Path, entry: Row) -> None:
        kind, rows = entry["kind"], self.read(path, entry)
        if kind == MESSAGES:
            for key, run in itertools.groupby(rows, lambda item: item[0]["channel_key"]):
                first = last = offset = count = 0
                for count, (row, _, at) in enumerate(run, 1):
                    last = number(row, "message_seq")
                    if count == 1:
                        first, offset = last, at
                self.insert("runs", key, export, first, last, str(path), offset, count)
        elif kind == "message.channels":
            for row, _, _ in rows:
                self.insert("logs", row["channel_key"], *channel_of(row), 0)
        elif kind in KNOWN:
            for row, line, _ in rows:
                self.replicas[row["hash_slot"]][export].add(kind, row, line)
                self.insert("meta", kind, *channel_of(row), row.get("uid", ""), export, row["hash_slot"], line)
        elif entry["rows"]:
            self.report.warn(f"rows of the unknown kind {kind} are not carried", path, entry["rows"])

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
        where = "".join(f" and {column} = ?" for column in ("id", "type", "uid")[: len(key)])
        query = "select export, slot, line from meta where kind = ?" + where
        return (json.loads(line) for at, slot, line in self.db.execute(query, (kind, *key)) if self.chosen[slot] == at)

    def find(self, kind: str, *key: object) -> Row:
        return next(self.rows(kind, *key), {})

    def last_seq(self, channel: Channel) -> int:
        return int(self.db.execute("select max(last) from logs where id = ? and type = ?", channel).fetchone()[0] or 0)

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


def users(old: Exports) -> Iterator[Row]:
    for row in old.rows("meta.users"):
        yield {"t": "user", "uid": row["uid"]}
        if row.get("send_ban"):
            flags = old.find("meta.channels", row["uid"], PERSON) | {"send_ban": 1}
            yield record("channel", (row["uid"], PERSON), **{f: bool(flags.get(f)) for f in FLAGS}, send_ban_direct=True)
    for row in old.rows("meta.devices"):
        yield dict(t="device", uid=row["uid"], flag=row["device_flag"], level=row["device_level"], token=row["token"])


def channels(old: Exports) -> Iterator[Row]:
    for row in old.rows("meta.channels"):
        name, kind = channel_of(row)
        if not name.startswith((LISTS, SYSTEM_UIDS)) and not name.endswith(COMMANDS):
            direct = bool(row["send_ban"]) and kind == PERSON and "@" in name
            yield record("channel", (name, kind), **{flag: bool(row[flag]) for flag in FLAGS}, send_ban_direct=direct)


def members(old: Exports) -> Iterator[Row]:
    for row in old.rows("meta.subscribers"):
        channel, uid = channel_of(row), row["uid"]
        if channel[0] == SYSTEM_UIDS:
            yield {"t": "system_uid", "uid": uid}
        elif channel[0].startswith(LISTS):
            _, name, kind, encoded = channel[0].split("/")
            owner = base64.urlsafe_b64decode(encoded + "==").decode(), int(kind)
            yield record("member", owner, uid=uid, list="subscriber" if name == "temp" else name)
        else:
            chat = old.find(CHATS, *channel, uid)
            if not chat:
                old.report.warn("a member has no read position; is an export missing?", f"{uid} in {channel[0]}")
            joined = number(chat, "join_seq") if chat else old.last_seq(channel) + 1
            yield record("member", channel, uid=uid, list="subscriber", join_seq=joined)


def history(old: Exports, key: str, channel: Channel, first: int, last: int) -> Iterator[Row]:
    yield record("log", channel, first_seq=first, last_seq=last)
    holes: list[range] = []
    for row in old.messages(key):
        seq = number(row, "message_seq")
        if seq > first:
            old.report.warn("messages are in none of the exports", f"{key} number {first}", seq - first)
        if hole := range(first, seq + is_barrier(row)):
            holes.append(hole)
        first = seq + 1
        if not is_barrier(row):
            yield record(
                "message",
                channel,
                seq=seq,
                message_id=str(row["message_id"]),
                from_uid=row["from_uid"],
                client_msg_no=row["client_msg_no"],
                timestamp_ms=row["server_timestamp_ms"],
                flags=SYNC_ONCE if channel[0].endswith(COMMANDS) else RED_DOT,
                payload=row["payload_b64"],
            )
    for seq in itertools.chain(*holes):
        yield record("deleted", channel, seq=seq)


def histories(old: Exports) -> Iterator[Row]:
    old.db.execute("update logs set last = (select max(last) from runs where key = logs.key)")
    (total,) = old.db.execute("select count(distinct key) from runs").fetchone()
    query = "select key, id, type, min(first), logs.last from runs left join logs using (key) group by key"
    for done, (key, name, kind, first, last) in enumerate(old.db.execute(query)):
        if name is None:
            raise ValueError(f"no export says which channel {key} is")
        for item in history(old, key, (name, kind), first, last):
            old.report.progress("histories written", done, total)
            yield item
    old.report.progress("histories written", total, total)


def conversations(old: Exports) -> Iterator[Row]:
    for row in itertools.chain(old.rows(CHATS), old.rows(BINDINGS)):
        channel = channel_of(row)
        # Version 3 can fail to mark the row of a removed member.
        of_group = channel[1] == GROUP and "command_channel_id" not in row
        if row["tombstone"]:
            continue
        if of_group and not old.find("meta.subscribers", *channel, row["uid"]):
            old.report.warn("a removed member loses the conversation and its history", f"{row['uid']} in {channel[0]}")
            continue
        last, deleted = old.last_seq(channel), number(row, "deleted_to_seq")
        joined = number(row, "join_seq") or number(row, "start_seq")
        read = max(number(row, "read_seq"), number(row, "ack_seq"), deleted, joined - 1)
        if read > last:
            old.report.warn("a read position is beyond the history; is an export missing?", channel[0])
        activated = milliseconds(row, "activated_at")
        yield record(
            "conversation",
            channel,
            uid=row["uid"],
            kind=int("command_channel_id" in row),
            read_seq=min(read, last),
            deleted_seq=min(deleted, last),
            join_seq=min(max(joined - 1, 0), last),
            activated=activated > 0,
            shown=activated > 0,
            updated_ms=activated or milliseconds(row, "updated_at_ms"),
        )
    for row in old.rows("meta.person_directory_tasks"):  # direct chats that version 3 had yet to list
        for uid in row["channel_id"].split("@"):
            if not old.find(CHATS, *channel_of(row), uid):
                yield record("conversation", channel_of(row), uid=uid, read_seq=number(row, "committed_tail"))


def write_bundle(records: Iterable[Row], out: Path) -> Counter[str]:
    path, digest = out / "records.jsonl.gz", hashlib.sha256()
    counts: Counter[str] = Counter()
    with gzip.open(path, "wt", compresslevel=1, encoding="ascii") as lines:
        for item in records:
            counts[item["t"]] += 1
            lines.write(json.dumps(item) + "\n")
    with path.open("rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    entry = {"path": path.name, "rows": sum(counts.values()), "bytes": path.stat().st_size}
    manifest = {
        "format": "wkim-bundle",
        "version": 1,
        "scope": "full",
        "created_ms": int(time.time() * 1000),
        "source": {"product": "WuKongIM", "version": "3"},
        "files": [{**entry, "sha256": digest.hexdigest()}],
    }
    (out / "manifest.json").write_text(json.dumps(manifest))
    return counts


def convert_data(folders: list[Path], out: Path, report: Report) -> None:
    out.mkdir(parents=True, exist_ok=True)
    if {path.name for path in out.iterdir()} - {"index.db", "records.jsonl.gz"}:  # those of an interrupted run
        raise ValueError(f"{out} is not empty")
    index = out / "index.db"
    index.unlink(missing_ok=True)
    try:
        with contextlib.closing(sqlite3.connect(index)) as db:
            old = Exports(folders, db, report)
            parts = channels, users, histories, members, conversations
            counts = write_bundle((item for part in parts for item in part(old)), out)
    finally:
        index.unlink(missing_ok=True)
    print("carried:", ", ".join(f"{kind} {count}" for kind, count in counts.items()) or "nothing")
    print("not carried, because wkdb does not export them: streamed text and other events; the flags, setting,")
    print("  topic and expiry of messages; retention boundaries; plugin bindings")
    print(f"Wrote {out}. Next: wkim-server import -c wk.yaml {out}")


def main() -> int:
    parser = argparse.ArgumentParser(prog="wkim-from-v3", description=__doc__)
    commands = parser.add_subparsers(required=True, dest="command")
    config = commands.add_parser("config", help="convert one node's wukongim.toml; needs Python 3.11")
    config.add_argument("source", type=Path, metavar="FILE")
    config.add_argument("--out", type=Path, required=True, help="the new wk.yaml")
    data = commands.add_parser("data", help="convert the output of wkdb export into a bundle")
    data.add_argument("source", type=Path, nargs="+", metavar="EXPORT", help="one folder for every node")
    data.add_argument("--out", type=Path, required=True, help="the new bundle")
    args, report = parser.parse_args(), Report()
    os.umask(0o077)  # both results hold secrets
    try:
        (convert_config if args.command == "config" else convert_data)(args.source, args.out, report)
    except ImportError:
        parser.exit(2, "wkim-from-v3: reading TOML needs Python 3.11 or later\n")
    except (OSError, ValueError, sqlite3.Error) as error:
        parser.exit(2, f"wkim-from-v3: {error}\n")
    except (KeyError, TypeError, AttributeError) as error:
        parser.exit(2, f"wkim-from-v3: a field of the input is missing or has the wrong type: {error}\n")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
