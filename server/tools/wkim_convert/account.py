"""Counts what was read, carried and left out. Every message that is read is either carried or counted with a reason."""

from __future__ import annotations

import sys
from collections import Counter

from wkim_from_v3.report import Findings, Report

NAMES = {"message": "messages", "log": "chats", "member": "members of groups", "profile": "profiles",
         "reaction": "reactions", "pin": "pins"}


class Unreadable(ValueError):
    """One row or message cannot be converted. The value is kept apart, so that equal reasons can be counted."""

    def __init__(self, reason: str, value: object = None) -> None:
        super().__init__(reason if value is None else f"{reason}: {quoted(value)}")
        self.reason, self.value = reason, value


def quoted(value: object) -> str:
    """A user's text for a terminal: short, and without control characters."""
    text = repr(value)
    return text if len(text) <= 80 else text[:77] + "..."


class Account(Report):
    def __init__(self, lossy: bool) -> None:
        super().__init__()
        self.lossy, self.stopped = lossy, False
        self.messages_read = 0
        self.messages_added = 0  # where one message of the old system becomes several
        self.remarks = Findings()  # what the user should know, but need not act on
        self.unreadable = Findings()
        self.has_unreadable_messages = False
        self.notes: list[str] = []

    def leave_out(self, reason: str, case: object = None) -> None:
        """Counts a message that is not carried. With a case, the user is also warned."""
        self.left_out[reason] += 1
        if case is not None:
            self.warn(f"left out, because {reason}", case)

    def omit(self, what: str, case: object) -> None:
        """Counts something other than a message that is not carried."""
        self.remarks.add(f"not carried: {what}", case)

    def refuse(self, error: Unreadable, place: str, is_message: bool = False) -> None:
        """The conversion goes on to find all faults, but writes a bundle only with --lossy."""
        self.unreadable.add(error.reason, place if error.value is None else f"{quoted(error.value)} in {place}")
        if is_message:
            self.has_unreadable_messages = True
            self.leave_out(error.reason)

    def stop_if_unreadable(self) -> None:
        if self.unreadable.counts and not self.lossy:
            self.stopped = True
            raise ValueError(f"{self.unreadable.lines()[0]}. Nothing was converted: correct that, or give --lossy to "
                             "convert the rest")

    def print_counts(self, written: Counter[str]) -> None:
        left_out = sum(self.left_out.values())
        assert self.messages_read + self.messages_added == written["message"] + left_out, "a message is not accounted for"
        for note in self.notes + self.remarks.lines():
            print("note:", note)
        print(f"read: {self.messages_read} messages")
        print("carried:", ", ".join(f"{written[kind]} {name}" for kind, name in NAMES.items()))
        if written["file"]:
            print(f"attached: {written['file']} files")
        if self.messages_added:
            print(f"added: {self.messages_added} messages, for files and for replies that were also sent to the channel")
        print(f"left out: {left_out} messages")
        for reason, count in self.left_out.most_common():
            print(f"  {count}, because {reason}")

    def finish(self) -> int:
        warned = super().finish()
        for line in self.unreadable.lines()[1 if self.stopped else 0:]:  # the reason for stopping is printed last
            print("warning: skipped:" if self.lossy else "error:", line, file=sys.stderr)
        return 1 if warned or self.unreadable.counts else 0
