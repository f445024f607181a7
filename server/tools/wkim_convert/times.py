"""Reads the times that databases and spreadsheets write. A time that can mean two things is refused."""

from __future__ import annotations

import functools
import re
import time
import zoneinfo
from datetime import datetime, timedelta, timezone, tzinfo
from decimal import Decimal

from .account import Unreadable

EARLIEST = datetime(1980, 1, 1, tzinfo=timezone.utc)  # anything before is a placeholder, or a number of another kind
EPOCH, MICROSECOND = datetime(1970, 1, 1, tzinfo=timezone.utc), timedelta(microseconds=1)
MONTHS = "january february march april may june july august september october november december".split()

# Go and Java add the zone's name to its offset.
OFFSET = re.compile(r"z|utc|gmt|(?:utc|gmt)? ?([-+])(\d{1,2})(?::?([0-5]\d))?(?: [a-z]{3,5}|\[[\w/+-]+\])?", re.IGNORECASE)
NUMBER = re.compile(r"(\d{9,19}|\d{1,3}(?:([,. '’])\d{3}){3,6})(?:[.,](\d+))?", re.ASCII)
EXPONENT = re.compile(r"\d[.,]\d{6,}e\+?\d\d?", re.ASCII)  # a spreadsheet rounds to fewer digits
CLOCK = r"""(?:(?:t|,?\ (?:at\ )?)(?P<h>\d{1,2}(?=[:.])|\d\d)[:.]?(?P<min>\d\d)(?:[:.]?(?P<s>\d\d)(?:[.,](?P<f>\d+))?)?
            \ ?(?P<half>[ap]\.?m\.?)?\ ?(?P<zone>z|[-+].*|utc.*|gmt.*)?)?"""
FORMS = [re.compile(date + CLOCK, re.VERBOSE | re.ASCII) for date in (
    r"(?P<y>\d{4})[-/.年]\ ?(?P<m>\d\d?)[-/.月]\ ?(?P<d>\d\d?)日?",
    r"(?P<y>\d{4})(?P<m>\d\d)(?P<d>\d\d)(?=t)",
    r"(?P<d>\d\d?)\.\ ?(?P<m>\d\d?)\.\ ?(?P<y>\d{4})",  # wherever dates have dots, the day is first
    r"(?P<a>\d\d?)[-/.](?P<b>\d\d?)[-/.](?P<y>\d{4}|\d\d)",
    r"(?:[a-z]+,?\ )?(?P<d>\d\d?)[-. ]+(?P<name>[a-z]{3,9})[-., ]+(?P<y>\d{4})",
    r"(?:[a-z]+,?\ )?(?P<name>[a-z]{3,9})\.?\ (?P<d>\d\d?),?\ (?P<y>\d{4})",
)]


@functools.lru_cache(maxsize=256)
def fixed_zone(text: str) -> tzinfo | None:
    found = OFFSET.fullmatch(text)
    if not found or int(found[2] or 0) > 15:
        return None
    offset = timedelta(hours=int(found[2] or 0), minutes=int(found[3] or 0))
    return timezone(-offset if found[1] == "-" else offset)


def zone_named(name: str) -> tzinfo:
    try:
        return fixed_zone(name) or zoneinfo.ZoneInfo(name)
    except (zoneinfo.ZoneInfoNotFoundError, ValueError, OSError):
        raise ValueError(f"--zone {name} is unknown: give UTC, an offset such as +08:00, or a name such as "
                         "Europe/Berlin, which needs the package tzdata") from None


def unix_microseconds(found: re.Match[str]) -> int:
    """Seconds, or their thousandths and so on. The ranges of plausible times do not overlap, so the size tells which."""
    whole = int(found[1].replace(found[2] or ",", ""))
    millionths = whole * 10**6 + int((found[3] or "")[:6].ljust(6, "0"))
    while whole >= 10**11:
        whole, millionths = whole // 1000, millionths // 1000
    return millionths


class Clock:
    def __init__(self, zone: str | None, order: str | None) -> None:
        self.zone, self.order = zone_named(zone) if zone else None, order
        self.plausible = range((EARLIEST - EPOCH) // MICROSECOND, int(time.time() + 86400) * 10**6)
        self.in_doubt = False  # the last time lies in an hour that a change of the clocks has repeated or skipped

    def microseconds(self, text: str) -> int:
        self.in_doubt = False
        plain = " ".join(text.lower().split())
        if found := NUMBER.fullmatch(plain):
            value = unix_microseconds(found)
        elif EXPONENT.fullmatch(plain) and (found := NUMBER.fullmatch(f"{Decimal(plain.replace(',', '.')):f}")):
            value = unix_microseconds(found)
        else:
            value = (self.moment(plain, text) - EPOCH) // MICROSECOND
        if value not in self.plausible:
            raise Unreadable(f"the time is before {EARLIEST.year} or in the future", text)
        return value

    def moment(self, plain: str, text: str) -> datetime:
        for form in FORMS:
            if found := form.fullmatch(plain):
                break
        else:
            if re.fullmatch(r"[\d.,]+e\+?\d+", plain):
                raise Unreadable("a spreadsheet has rounded the time; save the column as text", text)
            raise Unreadable("the time is neither ISO 8601 nor Unix seconds or milliseconds", text)
        year, month, day = self.date(found, text)
        hour, minute, second, fraction, half, offset = found.group("h", "min", "s", "f", "half", "zone")
        zone = fixed_zone(offset) if offset else self.zone
        if not zone:
            raise Unreadable("the time's zone is invalid" if offset else "the time has no zone; give one with --zone", text)
        hour = int(hour or 0)
        if half and hour <= 12:
            hour = hour % 12 + (12 if half[0] == "p" else 0)
        try:
            moment = datetime(year, month, day, hour, int(minute or 0), int(second or 0),
                              int(fraction[:6].ljust(6, "0")) if fraction else 0, zone)
        except ValueError:
            raise Unreadable("there is no such date or time", text) from None
        if isinstance(zone, zoneinfo.ZoneInfo):
            self.in_doubt = moment.utcoffset() != moment.replace(fold=1).utcoffset()
        return moment

    def date(self, found: re.Match[str], text: str) -> tuple[int, int, int]:
        year, parts = int(found["y"]), found.re.groupindex
        if "m" in parts:
            return year, int(found["m"]), int(found["d"])
        if "name" in parts:
            month = next((n for n, name in enumerate(MONTHS, 1) if name.startswith(found["name"])), 0)
            return year, month, int(found["d"])
        a, b = int(found["a"]), int(found["b"])
        # With a year of two digits, even the year's place is open.
        if not self.order and (year < 100 or (a != b and max(a, b) <= 12)):
            raise Unreadable("the date is ambiguous; give --dates dmy or --dates mdy", text)
        if len(found["y"]) == 2:
            year += 1900 if year >= EARLIEST.year % 100 else 2000
        day_first = self.order == "dmy" if self.order else a > 12
        return (year, b, a) if day_first else (year, a, b)
