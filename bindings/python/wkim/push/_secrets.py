"""Finds secrets of push.yaml that a deployment left unfilled.  The library judges them, as it does a node's."""
import contextlib
from collections.abc import Mapping
from typing import Any

from .._library import LIB
from .._native import configuration
from .._service import REPORT

NODE_KEYS = {"secret": "webhook.secret", "managerToken": "managerToken"}


def warnings(values: Mapping[str, Any]) -> list[str]:
    """`values` are the file's own, in which a key that is given but empty differs from one that is absent."""
    reports: list[str] = []
    given = {theirs: values[ours] or "" for ours, theirs in NODE_KEYS.items() if ours in values}
    given["httpOn"] = False  # there is no API of ours to warn about
    # wkim-push also runs without libwkim.  The nodes have the same secrets, and report them too.
    with contextlib.suppress(OSError), configuration(given) as config:
        LIB.wkim_config_check(config, REPORT(lambda _user, _level, text: reports.append(text.decode())), None)
    found = []
    for ours, theirs in NODE_KEYS.items():
        for report in reports:
            _, is_about_key, cause = report.partition(f"config: {theirs}: ")
            if is_about_key and report.endswith(" [flag]"):
                found.append(f"{ours}: {cause[:-len(' [flag]')]}")
    return found
