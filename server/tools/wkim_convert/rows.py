"""Reads the rows of a table with separators (formats.py) or of a JSON Lines file, as databases and spreadsheets save them."""

from __future__ import annotations

import codecs
import contextlib
import csv
import itertools
import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import TextIO, cast

from . import formats
from .account import Account, Unreadable, quoted
from .formats import Header, Misfit

Row = dict[str, str]

ROW_MAX = 4 << 20  # characters
TITLE_LINES_MAX = 100
SEPARATORS = ",;\t|"
ONE_A_LINE = "write each object on one line, as `jq -c '.[]'` does"
MONGO_TYPES = {"$oid", "$date", "$numberInt", "$numberLong", "$numberDouble", "$numberDecimal"}
RULE = re.compile(r"[-+|:= ─┼]*[-─]{3}[-+|:= ─┼]*")
OTHER_FILES = {b"PK\x03\x04": "a spreadsheet or a ZIP file", b"\xd0\xcf\x11\xe0": "a spreadsheet",
               b"\x1f\x8b": "compressed", b"SQLite format": "a database"}

# Stands for bytes that the encoding does not allow, so that their line can be named. No valid text has it.
UNDECODED = "\udc80"
codecs.register_error("undecoded", lambda error: (UNDECODED, cast(UnicodeDecodeError, error).end))


@dataclass(frozen=True)
class Source:
    """A table's file. It is UTF-8, unless `option` has named another encoding."""

    path: Path
    encoding: str | None
    option: str

    @contextlib.contextmanager
    def opened(self, newline: str | None) -> Iterator[TextIO]:
        with self.path.open(encoding=self.encoding or "utf-8", errors="undecoded", newline=newline) as text:
            if text.read(1) != "\ufeff":
                text.seek(0)
            yield text

    def misread(self) -> str:
        """What follows "the row" or the number of a line."""
        return (f"is not {self.encoding or 'UTF-8'} text; save the file as UTF-8, or name its encoding with {self.option}. "
                f'Excel\'s "Unicode Text" needs {self.option} utf-16 (utf-16-le or utf-16-be without a byte order mark). '
                f'Its "CSV" needs the code page of the system that saved it, such as {self.option} cp1252 (Western), '
                "cp1251 (Cyrillic), gb18030 (Chinese) or cp932 (Japanese)")

    def is_utf8_beyond_ascii(self) -> bool:
        with Source(self.path, None, self.option).opened("") as text:
            found = text.tell() > 0  # a byte order mark
            while block := text.read(1 << 20):
                if UNDECODED in block or "\0" in block:
                    return False
                found = found or not block.isascii()
        return found

    def check(self) -> None:
        try:
            is_other = codecs.lookup(self.encoding or "utf-8").name not in ("utf-8", "utf-8-sig")
            "a".encode(self.encoding or "utf-8")  # some codecs are not for text
        except LookupError:
            raise ValueError(f"{self.option} {self.encoding} is unknown; examples are utf-16, cp1252, cp1251, gb18030 "
                             "and big5") from None
        if self.path.exists() and not self.path.is_file():
            raise ValueError(f"{self.path} is not a regular file; a table is read twice, so it cannot come from a pipe")
        with self.path.open("rb") as file:
            start = file.read(16)
        for mark, kind in OTHER_FILES.items():
            if start.startswith(mark):
                raise ValueError(f"{self.path} is {kind}: save the table as CSV or JSON Lines")
        if is_other and self.is_utf8_beyond_ascii():  # a code page takes nearly any bytes, so no line would be refused
            raise ValueError(f"{self.path} is valid UTF-8, which {self.option} {self.encoding} would garble: leave that "
                             f"option out. If the file really is {self.encoding}, convert it to UTF-8 first")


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
    if isinstance(value, dict) and len(value) == 1 and value.keys() <= MONGO_TYPES:
        return cell_of(name, *value.values())
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        return repr(value)
    raise Unreadable(f"{name} is neither a text nor a number", value)


class File:
    """One pass over a table. `line` is where the current row begins."""

    def __init__(self, source: Source, columns: Columns, account: Account) -> None:
        self.source, self.path, self.columns, self.account = source, source.path, columns, account
        self.known, self.size = columns.known(), self.path.stat().st_size
        self.line = self.lines_read = self.row_length = 0
        self.damaged = False  # the current row has bytes that its encoding does not allow
        self.unknown: set[str] = set()
        self.format = "csv"

    def place(self) -> str:
        return f"{self.path}, line {self.line}"

    def next_row(self) -> None:
        self.line, self.row_length, self.damaged = self.lines_read + 1, 0, False

    def misread(self, line: int) -> ValueError:
        return ValueError(f"{self.path}, line {line}, {self.source.misread()}")

    def lines(self, newline: str | None = None) -> Iterator[str]:
        """Each ends with a line feed. With `newline`, no other characters end a line."""
        self.lines_read = 0
        with self.source.opened(newline) as text:
            while line := text.readline(ROW_MAX + 1):
                self.lines_read += 1
                self.row_length += len(line)
                if UNDECODED in line:
                    if not self.account.lossy:
                        raise self.misread(self.lines_read)
                    self.damaged = True
                if self.row_length > ROW_MAX:
                    raise ValueError(f"{self.place()}: the row has more than {ROW_MAX} characters; is a quote not closed?")
                if self.lines_read % 8192 == 0 and (done := text.buffer.tell()) < self.size:
                    self.account.progress(f"MiB of {self.path.name} read", done >> 20, (self.size >> 20) + 1)
                yield line.replace("\r\n", "\n") if newline == "\r\n" else line

    def rows(self, named: str | None) -> Iterator[Row | Unreadable]:
        with self.source.opened(None) as text:
            start = text.read(65536).lstrip("\ufeff \t\n")
        if not start:
            raise ValueError(f"{self.path} is empty")
        if re.match(r"(\[\s*)?\{ *\n", start):
            raise ValueError(f"{self.path} is JSON, but not JSON Lines: {ONE_A_LINE}")
        if not re.match(r"(```.*\n|(#|//).*\n)*(\[\s*)?\{(?!\0)", start):
            return self.separated_rows(named)
        if named and self.columns.are_messages:
            self.account.notes.append(f"{self.path} is JSON Lines, so --format does not apply to it")
        return self.json_rows()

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
                    yield {name: cell_of(name, v) for name, v in zip(names, given.values(), strict=False) if name in self.known}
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

    def find_header(self) -> Header:
        """Titles above the header are skipped."""
        self.next_row()
        nearest: tuple[list[str], list[str], int] | None = None
        for line in itertools.islice(self.lines(), TITLE_LINES_MAX):
            if "\0" in line:  # UTF-16 without a mark can be valid UTF-8
                raise self.misread(self.lines_read)
            for separator in SEPARATORS:
                try:
                    cells = next(csv.reader([line], delimiter=separator, skipinitialspace=True), [])
                except csv.Error:
                    continue
                lacking = self.columns.lacking(self.columns.names(cells))
                if not lacking and (len(cells) > 1 or not any(other in line for other in SEPARATORS)):
                    spaced = line.count(separator + " ") >= line.count(separator) > 0
                    return Header(cells, separator, spaced, line.startswith('"'), self.lines_read)
                if not nearest or (len(lacking), -len(cells)) < (len(nearest[0]), -len(nearest[1])):
                    nearest = lacking, cells, self.lines_read
            self.next_row()
        assert nearest
        read_as = f". Is it really {self.source.encoding}, as {self.source.option} says?" if self.source.encoding else ""
        raise ValueError(f"{self.path} has no header with the columns that are needed: line {nearest[2]} has "
                         f"{quoted(nearest[1])}, and lacks: {'; '.join(nearest[0])}. A table's first line must name its "
                         f"columns{read_as}")

    def line_end(self, header: Header) -> str:
        with self.source.opened("") as text:
            line = next(itertools.islice(text, header.line - 1, None))
        return line[len(line.rstrip("\r\n")):] or "\n"

    def cells(self, header: Header, format_name: str) -> Iterator[list[str]]:
        """The rows below the header, without empty ones. Outside CSV, a carriage return is part of a text."""
        lines = self.lines(None if format_name == "csv" else self.line_end(header))
        for _ in itertools.islice(lines, header.line):
            self.next_row()
        for cells in formats.READERS[format_name](lines, header):
            if "".join(cells).strip(" \t\n\xa0\x1a"):
                yield cells
            self.next_row()

    def contains(self, pattern: str) -> bool:
        with self.source.opened("") as text:
            return any(re.search(pattern, block + text.readline(ROW_MAX)) for block in iter(lambda: text.read(1 << 20), ""))

    def rivals(self, header: Header) -> list[str]:
        """The formats besides CSV that are worth a pass over the file. Only a database leaves quotes as they are, and
        it ends its lines with a line feed alone."""
        found = []
        bare = header.separator in "\t|" and not header.quoted and not header.spaced
        by_database = header.separator == "\t" or header.quoted or self.contains(r"\\N\b")
        raw_quotes = bare and self.line_end(header) == "\n" and self.contains('"')
        if by_database and (raw_quotes or self.contains(r"\\(?!N)")):
            found.append("escaped")
        if raw_quotes:
            found.append("plain")
        return found

    def difference(self, header: Header, rival: str) -> tuple[int, str, str] | None:
        """The first line that CSV and the rival format read differently, with both readings. There is none if the file
        cannot be in that format."""
        def as_csv() -> Iterator[list[str]]:
            with contextlib.suppress(Misfit, ValueError):
                yield from File(self.source, self.columns, self.account).cells(header, "csv")

        first, usual = None, as_csv()
        wanted = [n for n, name in enumerate(self.columns.names(header.cells)) if name in self.known]
        try:
            for cells in self.cells(header, rival):
                if not formats.is_plausible(cells, header):
                    return None
                if not first:
                    other = next(usual, []) + [""] * len(cells)
                    first = next(((self.line, other[n], cells[n]) for n in wanted if other[n] != cells[n]), None)
        except Misfit:
            return None
        return first

    def format_of(self, header: Header, named: str | None) -> str:
        """`named` stands for all files of a conversion, so the small tables follow it only where they are in doubt."""
        if named == "csv" or (named and self.columns.are_messages):
            return named
        found = {rival: first for rival in self.rivals(header) if (first := self.difference(header, rival))}
        if not found:
            return "csv"
        if named:
            return named
        line, usual, _ = min(found.values())
        readings = {"csv": usual, **{rival: text if at == line else usual for rival, (at, _, text) in found.items()}}
        choices = "".join(f"\n  --format {name:<8} if it is from {formats.WRITERS[name]}"
                          + (f", which gives {quoted(text)}" if text else "") for name, text in readings.items())
        raise ValueError(f"{self.path}, line {line}, can be read in more than one way; name the file's format:{choices}")

    def separated_rows(self, named: str | None) -> Iterator[Row | Unreadable]:
        header = self.find_header()
        try:
            names = self.checked_names(header.cells)
        except Unreadable as error:
            raise ValueError(f"{self.place()}: {error}") from None
        while not names[-1]:
            names.pop()
        wanted = [(n, name) for n, name in enumerate(names) if name in self.known]
        width, first = len(names), wanted[0][0]
        self.format = self.format_of(header, named)
        exact = self.format != "csv" or header.separator == "|"  # sqlite3 writes "|" and line breaks in texts as they are
        try:
            for cells in self.cells(header, self.format):
                count = len(cells)
                cells += [""] * (width - count)
                if cells[first] == header.cells[first] and self.columns.names(cells[:width]) == names:
                    continue  # files that were joined repeat their header
                if "---" in cells[0] + cells[1 % width] and RULE.fullmatch("".join(cells)):
                    yield Unreadable("the table is drawn for a terminal; save it with psql --csv, sqlite3 -csv or mysql --batch")
                elif count > width and "".join(cells[width:]).strip():
                    yield Unreadable(f"the row has more cells than the header; a text with {header.separator!r} belongs in "
                                     "quotes, as in CSV")
                elif exact and count != len(header.cells):
                    yield Unreadable("the row has not as many cells as the header; a text with a separator or a line "
                                     "break belongs in quotes, as in CSV")
                else:
                    yield {name: cells[n] for n, name in wanted}
        except Misfit as error:  # nothing tells where the next row begins
            kind = "CSV" if self.format == "csv" else f"in the format {self.format}"
            raise ValueError(f"{self.place()}: the row is not valid {kind} ({error}); --format names another format") from None


class Reader:
    def __init__(self, format_name: str | None, account: Account) -> None:
        self.format, self.account = format_name, account
        csv.field_size_limit(ROW_MAX)

    def read(self, source: Source, columns: Columns, take: Callable[[Row, int], None]) -> None:
        """Calls take(row, line) for each row. It may raise Unreadable, which is reported with the line."""
        source.check()
        file = File(source, columns, self.account)
        try:
            for row in file.rows(self.format):
                self.account.messages_read += columns.are_messages
                try:
                    if file.damaged:
                        raise Unreadable(f"the row {source.misread()}")
                    if isinstance(row, Unreadable):
                        raise row
                    if file.format == "escaped" and row.get("text") == "NULL":
                        self.account.warn("the text NULL is carried, but mysql --batch writes the same for no text",
                                          file.place())
                    take(row, file.line)
                except Unreadable as error:
                    self.account.refuse(error, file.place(), columns.are_messages)
                except UnicodeEncodeError:
                    self.account.refuse(Unreadable("a text has half of a surrogate pair"), file.place(),
                                        columns.are_messages)
        except UnicodeError:  # utf-16 and utf-32 need a byte order mark
            raise file.misread(file.lines_read + 1) from None
        if file.unknown:
            self.account.notes.append(f"these columns of {source.path} are not carried: {quoted(sorted(file.unknown))}")
