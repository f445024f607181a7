"""Reads the rows of a CSV or JSON Lines file, as databases and spreadsheets save them."""

from __future__ import annotations

import csv
import itertools
import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import TextIO

from .account import Account, Unreadable, quoted
from .charsets import encoding_of

Row = dict[str, str]

ROW_MAX = 4 << 20  # characters
TITLE_LINES_MAX = 100
SEPARATORS = ",;\t|"
ONE_A_LINE = "write each object on one line, as `jq -c '.[]'` does"
UNDECODED = re.compile(r"[\udc80-\udcff]")


@dataclass(frozen=True)
class Columns:
    required: tuple[tuple[str, ...], ...]  # one of each
    optional: tuple[str, ...] = ()
    aliases: dict[str, str] = field(default_factory=dict)
    are_messages: bool = False

    def known(self) -> set[str]:
        return {*itertools.chain(*self.required), *self.optional}

    def names(self, headings: list[str]) -> list[str]:
        """An alias counts only in place of a missing column."""
        names = [heading.strip("\ufeff").strip().strip("`'\"").lower() for heading in headings]
        for alias, name in self.aliases.items():
            if alias in names and name not in names:
                names[names.index(alias)] = name
        return names

    def lacking(self, names: list[str]) -> list[str]:
        return [" or ".join(choice) for choice in self.required if not set(choice) & set(names)]


def cell_of(name: str, value: object) -> str:
    """A JSON value as CSV would have it."""
    if isinstance(value, str):
        return value
    if value is None or value != value:  # data frames write NaN for a missing value
        return ""
    if isinstance(value, dict) and name == "payload":
        return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        return repr(value)
    raise Unreadable(f"{name} is neither a text nor a number", value)


class File:
    """One pass over a table. `line` is where the current row begins."""

    def __init__(self, path: Path, text: TextIO, columns: Columns, account: Account) -> None:
        self.path, self.text, self.columns, self.account = path, text, columns, account
        self.known, self.size = columns.known(), path.stat().st_size
        self.line = self.lines_read = self.row_length = 0
        self.damaged = False  # the current row has bytes that its encoding does not allow
        self.unknown: set[str] = set()

    def place(self) -> str:
        return f"{self.path}, line {self.line}"

    def next_row(self) -> None:
        self.line, self.row_length, self.damaged = self.lines_read + 1, 0, False

    def lines(self) -> Iterator[str]:
        self.text.seek(0)
        self.lines_read = 0
        while line := self.text.readline(ROW_MAX + 1):
            self.lines_read += 1
            self.row_length += len(line)
            if self.row_length > ROW_MAX:
                raise ValueError(f"{self.place()}: the row has more than {ROW_MAX} characters; is a quote not closed?")
            self.damaged = self.damaged or (not line.isascii() and bool(UNDECODED.search(line)))
            if self.lines_read % 8192 == 0 and (done := self.text.buffer.tell()) < self.size:
                self.account.progress(f"MiB of {self.path.name} read", done >> 20, (self.size >> 20) + 1)
            yield line

    def rows(self) -> Iterator[Row | Unreadable]:
        start = self.text.read(65536).lstrip("\ufeff \t\n")
        if not start:
            raise ValueError(f"{self.path} is empty")
        if re.match(r"(\[\s*)?\{ *\n", start):
            raise ValueError(f"{self.path} is JSON, but not JSON Lines: {ONE_A_LINE}")
        return self.json_rows() if re.match(r"(```.*\n|(#|//).*\n)*(\[\s*)?\{", start) else self.csv_rows()

    def json_rows(self) -> Iterator[Row | Unreadable]:
        keys: list[str] = []
        names: list[str] = []
        self.next_row()
        for line in self.lines():
            if line := line.strip("\ufeff \t\n\x1a[,]"):  # many tools write an array with an object on each line
                try:
                    given = json.loads(line)
                    if list(given.keys()) != keys:
                        names = self.checked_names(list(given))
                        keys = list(given)
                    yield {name: cell_of(name, v) for name, v in zip(names, given.values()) if name in self.known}
                except Unreadable as error:
                    yield error
                except (ValueError, AttributeError, RecursionError):
                    yield Unreadable(f"the line is no JSON object; {ONE_A_LINE}", line)
            self.next_row()

    def checked_names(self, headings: list[str]) -> list[str]:
        names = self.columns.names(headings)
        for name in self.known:
            if names.count(name) > 1:
                raise Unreadable("two columns have the same name", name)
        if len(self.unknown) < 100:
            self.unknown.update(name for name in names if name and name not in self.known)
        return names

    def find_header(self, lines: Iterator[str]) -> tuple[list[str], str, bool]:
        """Returns its cells, the separator, and whether a space follows each separator. Titles above it are skipped."""
        nearest: tuple[list[str], list[str], int] | None = None
        for line in itertools.islice(lines, TITLE_LINES_MAX):
            for separator in SEPARATORS:
                try:
                    cells = next(csv.reader([line], delimiter=separator, skipinitialspace=True), [])
                except csv.Error:
                    continue
                lacking = self.columns.lacking(self.columns.names(cells))
                if not lacking and (len(cells) > 1 or not any(other in line for other in SEPARATORS)):
                    return cells, separator, line.count(separator + " ") >= line.count(separator) > 0
                if not nearest or (len(lacking), -len(cells)) < (len(nearest[0]), -len(nearest[1])):
                    nearest = lacking, cells, self.lines_read
            self.next_row()
        assert nearest
        raise ValueError(f"{self.path} has no header with the columns that are needed: line {nearest[2]} has "
                         f"{quoted(nearest[1])}, and lacks: {'; '.join(nearest[0])}")

    def csv_rows(self) -> Iterator[Row | Unreadable]:
        self.next_row()
        lines = self.lines()
        header, separator, spaced = self.find_header(lines)
        try:
            names = self.checked_names(header)
        except Unreadable as error:
            raise ValueError(f"{self.place()}: {error}") from None
        while not names[-1]:
            names.pop()
        wanted = [(n, name) for n, name in enumerate(names) if name in self.known]
        width, first = len(names), wanted[0][0]
        reader = csv.reader(lines, delimiter=separator, skipinitialspace=spaced, strict=True)
        while True:
            self.next_row()
            try:
                cells = next(reader, None)
            except csv.Error as error:  # nothing tells where the next row begins
                raise ValueError(f"{self.place()}: the row is not valid CSV ({error}); a text with a quote, a "
                                 'separator or a line break belongs in quotes, with each " doubled') from None
            if cells is None:
                return
            cells += [""] * (width - len(cells))
            if not "".join(cells).strip(" \t\n\xa0\x1a"):
                continue
            if cells[first] == header[first] and self.columns.names(cells[:width]) == names:
                continue  # files that were joined repeat their header
            if len(cells) > width and "".join(cells[width:]).strip():
                yield Unreadable(f"the row has more cells than the header; a text with {separator!r} belongs in quotes")
            else:
                yield {name: cells[n] for n, name in wanted}


class Reader:
    def __init__(self, encoding: str | None, account: Account) -> None:
        self.encoding, self.account = encoding, account
        csv.field_size_limit(ROW_MAX)
        try:
            "a".encode(encoding or "utf-8")
        except LookupError:
            raise ValueError(f"--encoding {encoding} is unknown; examples are cp1252, cp1251, gb18030 and big5") from None

    def read(self, path: Path, columns: Columns, take: Callable[[Row, int], None]) -> None:
        """Calls take(row, line) for each row. It may raise Unreadable, which is reported with the line."""
        if path.exists() and not path.is_file():
            raise ValueError(f"{path} is not a regular file; a table is read twice, so it cannot come from a pipe")
        encoding = encoding_of(path, self.encoding, self.account)
        with path.open(encoding=encoding, errors="surrogateescape") as text:
            file = File(path, text, columns, self.account)
            try:
                for row in file.rows():
                    self.account.messages_read += columns.are_messages
                    try:
                        if file.damaged:
                            raise Unreadable(f"the row is not valid {encoding}; if the file has another encoding, "
                                             "give --encoding")
                        if isinstance(row, Unreadable):
                            raise row
                        take(row, file.line)
                    except Unreadable as error:
                        self.account.refuse(error, file.place(), columns.are_messages)
                    except UnicodeEncodeError:
                        self.account.refuse(Unreadable("a text has half of a surrogate pair"), file.place(),
                                            columns.are_messages)
            except UnicodeError as error:
                raise ValueError(f"{path} is not valid {encoding} after line {file.lines_read}: {error}") from None
        if file.unknown:
            self.account.notes.append(f"these columns of {path} are not carried: {quoted(sorted(file.unknown))}")
