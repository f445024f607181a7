"""Splits the lines of a table into cells, in the three formats that have a separator.

"csv" puts a cell with special characters in quotes. "escaped" writes a backslash before them, as PostgreSQL's COPY and
MySQL do. "plain" does neither, as `sqlite3` and `psql -A` do. The same bytes can be valid in two formats and mean
different texts, so each reader can also say whether a file could have been written in its format."""

from __future__ import annotations

import csv
import re
from collections.abc import Iterator
from dataclasses import dataclass

WRITERS = {"csv": "a spreadsheet, psql --csv or sqlite3 -csv", "escaped": "PostgreSQL's COPY, mysql --batch or INTO OUTFILE",
           "plain": "sqlite3 or psql -A"}
NULL = "\\N"
ESCAPE = re.compile(r"\\(.)", re.DOTALL)
ESCAPED = {"0": "\0", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}
QUOTED_AS_IN_CSV = re.compile(r'"[^"]*(""[^"]*)+"')


class Misfit(Exception):
    """No program writes such a row in this format."""


@dataclass(frozen=True)
class Header:
    cells: list[str]
    separator: str
    spaced: bool  # a space follows each separator
    quoted: bool
    line: int


def csv_cells(lines: Iterator[str], header: Header) -> Iterator[list[str]]:
    try:
        yield from csv.reader(lines, delimiter=header.separator, skipinitialspace=header.spaced, strict=True)
    except csv.Error as error:
        raise Misfit(f"{error}; a text with a quote, a separator or a line break belongs in quotes, with each \" doubled") from None


def plain_cells(lines: Iterator[str], header: Header) -> Iterator[list[str]]:
    return (line.removesuffix("\n").split(header.separator) for line in lines)


def unescaped(cell: str, header: Header) -> str:
    """With quotes, only MySQL's INTO OUTFILE has escapes, and it has no letters for line breaks and tabs."""
    def character(found: re.Match[str]) -> str:
        if found[1] in '\\\n"' + header.separator:
            return found[1]
        if found[1] not in ("0" if header.quoted else ESCAPED):
            raise Misfit(f"a backslash stands before {found[1]!r}")
        return ESCAPED[found[1]]

    return cell if cell == NULL else ESCAPE.sub(character, cell)


def escaped_cells(lines: Iterator[str], header: Header) -> Iterator[list[str]]:
    mark = re.escape(header.separator)
    bare, enclosed = (rf"[^\\{end}]*(?:\\.[^\\{end}]*)*" for end in (mark, '"'))
    cell = re.compile(rf'(?:"({enclosed})"|(?!")({bare})){mark}' if header.quoted else f"({bare}){mark}", re.DOTALL)
    for line in lines:
        parts = [line]
        while (len(parts[-1]) - 1 - len(parts[-1][:-1].rstrip("\\"))) % 2 and parts[-1].endswith("\n"):
            parts.append(next(lines, ""))  # the line break was escaped
        row, cells, at = "".join(parts).removesuffix("\n") + header.separator, [], 0
        while at < len(row):
            if not (found := cell.match(row, at)):
                raise Misfit("a quote or a backslash ends nothing")
            cells.append(unescaped(found[found.lastindex or 0], header))
            at = found.end()
        yield cells


READERS = {"csv": csv_cells, "escaped": escaped_cells, "plain": plain_cells}


def is_plausible(cells: list[str], header: Header) -> bool:
    """Whether a database would write this row. Unlike a spreadsheet, it gives every row all cells."""
    return len(cells) == len(header.cells) and not any(cell[:1] == '"' and QUOTED_AS_IN_CSV.fullmatch(cell) for cell in cells)
