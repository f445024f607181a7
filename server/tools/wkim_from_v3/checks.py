"""Checks an export against itself.

An export can lack histories and still match its checksums: a node may have been forgotten, and
builds before v3.0.0-beta.12 skip channels while they page through their list. Version 3 keeps
metadata and messages in separate stores, so the metadata shows what the messages should be.
Every direct chat that was written to must have a history, and every sequence number that a read
position, an edit or a summary mentions must lie within its history."""

from __future__ import annotations

from collections.abc import Iterator

from .bundle import PERSON
from .exports import (
    BINDINGS,
    CHANNELS,
    CHATS,
    COMMANDS,
    EDITS,
    LATEST,
    TASKS,
    Channel,
    Exports,
    Row,
    channel_of,
    name_of,
    number,
)

PAGE_SIZES = 1000, 10_000, 100_000, 1_000_000  # the export's default, and the ones that people choose
SEQ_MAX = 2**53


def highest_mentioned(row: Row) -> int:
    reached = "read_seq", "deleted_to_seq", "ack_seq", "last_message_seq", "committed_tail", "message_seq"
    first_visible = number(row, "join_seq") or number(row, "start_seq")
    return max(first_visible - 1, *(number(row, name) for name in reached))


def is_started_direct_chat(kind: str, row: Row) -> bool:
    """Version 3 lists a direct chat for its two users when it takes the first message."""
    name, channel_type = channel_of(row)
    listed = kind in (CHATS, TASKS) and not number(row, "activated_at")
    return channel_type == PERSON and "@" in name and (listed or number(row, "directory_projection_state") > 0)


def note_chats(old: Exports) -> None:
    """Fills the table `chats` with every channel that the metadata names."""
    upsert = """insert into chats values (?, ?, ?, ?) on conflict (id, type) do update
                set mentioned = max(mentioned, excluded.mentioned), was_used = was_used or excluded.was_used"""
    for kind in CHANNELS, CHATS, BINDINGS, LATEST, TASKS, EDITS:
        for row in old.rows(kind):
            channel, mentioned = channel_of(row), highest_mentioned(row)
            if mentioned > SEQ_MAX:
                old.report.missing.add("a sequence number is beyond any history", name_of(channel))
                mentioned = 0
            old.db.execute(upsert, (*channel, mentioned, mentioned > 0 or is_started_direct_chat(kind, row)))


def sort_order(key: str) -> tuple[int, bytes]:
    return len(key.encode()), key.encode()


def faulty_pages(old: Exports, export: int, size: int) -> list[tuple[str, str | None]]:
    """The last key before each page, and the page's own last key or None if it is the final one.

    The faulty export walks the keys by length and then by text, but drops from each page the keys whose text is not
    above the last one of the page before. If the catalog has such a key, it was not made that way, and the list is empty."""
    ends: list[str] = []
    for position, key in old.db.execute("select position, key from catalog where export = ? order by position", (export,)):
        if ends and key <= ends[-1]:
            return []
        if position % size == 0:
            ends.append(key)
    return list(zip(ends, [*ends[1:], None], strict=False))


def without_history(old: Exports) -> Iterator[tuple[Channel, bool]]:
    query = "select id, type, was_used from chats left join logs using (id, type) where key is null"
    return (((name, kind), bool(was_used)) for name, kind, was_used in old.db.execute(query))


def check_histories_exist(old: Exports) -> None:
    """A group that nobody has read leaves no trace in the metadata, so its place in the catalog must tell."""
    pages = [
        page
        for export, rows in enumerate(old.catalog_sizes)
        for size in PAGE_SIZES
        if size <= rows
        for page in faulty_pages(old, export, size)
    ]
    ranges = [(before, sort_order(before), end and sort_order(end)) for before, end in pages]
    for channel, was_used in without_history(old):
        key = f"{channel[1]}:{channel[0]}"
        order = sort_order(key)
        if was_used:
            old.report.missing.add("a chat that had messages has no history", name_of(channel))
        elif any(key <= before and low < order and (not high or order < high) for before, low, high in ranges):
            old.report.missing.add("a channel has no history, and is one that a faulty export skips", name_of(channel))


def check_last_numbers(old: Exports) -> None:
    query = "select id, type, mentioned, last from chats join logs using (id, type) where mentioned > last"
    for name, kind, mentioned, last in old.db.execute(query):
        if last:
            case = f"{name_of((name, kind))} ends at {last}, but number {mentioned} was used"
            old.report.missing.add("a read position, edit or last number is beyond the history", case)
        elif not old.find(LATEST, name, kind):
            old.report.warn(
                "an emptied chat continues after its highest read position. If clients hold later messages, "
                "import with --skip-seq",
                name_of((name, kind)),
            )


def check_chats_are_listed(old: Exports) -> None:
    query = "select id from logs left join chats using (id, type) where type = ? and last > 0 and not coalesce(was_used, 0)"
    for (name,) in old.db.execute(query, (PERSON,)):
        if not name.endswith(COMMANDS):
            old.report.warn("a direct chat is in nobody's list; is an export missing?", name_of((name, PERSON)))


def check(old: Exports) -> None:
    for (key,) in old.db.execute("select key from runs left join logs using (key) where id is null limit 1"):
        raise ValueError(f"no export says which channel {key} is. Export the nodes again")
    note_chats(old)
    check_histories_exist(old)
    check_last_numbers(old)
    check_chats_are_listed(old)


def remedy(old: Exports) -> str:
    (channels,) = old.db.execute("select (select count(*) from chats) + (select count(*) from logs)").fetchone()
    page_size = max(2 * channels, 10_000)  # the metadata does not name every command channel
    return f"""the export is incomplete, so no bundle was written. Stop all nodes, and export every one of them again:
  wkdb --config wukongim.toml export --page-size {page_size} --output DIR    (before v3.0.0-beta.12)
  wkcli db --config wukongim.toml export --output DIR    (later builds)
Without a --page-size above its number of channels, wkdb skips histories. Then pass the exports of all nodes.
If you did both and the same is reported, version 3 does not have these messages either: add --lossy."""
