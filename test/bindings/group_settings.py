"""Every setting of a group is in each place that CONTRIBUTING.md lists under "A new setting of a group".

A setting is a member of wkim_group_request that the action SETTINGS reads."""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
NO_SETTINGS = {"remove_url", "slow_mode"}  # The first belongs to url, and only rooms have the second.
C_END, PYTHON_END, WHOLE = r"\n}", r"\n\n\n", ("", r"\Z")

# Each place has its files, the patterns that begin and end its part of them, and what stands before the name there.
PLACES = {
    "wkim_group": ("include/wkim/group.h", "typedef struct wkim_group {", C_END, ""),
    "the library's reply": ("lib/node/api/group.c", r"WK_REPLY_ANSWER\(r, GROUP, group, \.owner", ";", r"\."),
    "the remote interface": ("lib/remote/interface.def", r"\(wkim_group_request,", r"\nWK_", ""),
    "im_roles_settings_json": ("lib/im/channel/roles_row.c", "void im_roles_settings_json", C_END, '"'),
    "the webhook's description": ("lib/http/events.def", r'\.maybe = "ban role', ",", ""),
    "the fields of /group/settings": ("lib/http/api/group.c", r"settings_fields\[\]", C_END, r"F\("),
    "the request of /group/settings": ("lib/http/api/group.c", r"\.request_id = b\.", ";", r"\."),
    "the answer of /group/info": ("lib/http/api/group.c", *WHOLE, '"'),
    "the routes' description": ("lib/http/api/group.def", *WHOLE, ""),
    "Python's call": ("bindings/python/wkim/_async_groups.py", *WHOLE, r"(?=\w+=)"),
    "Python's reply": ("bindings/python/wkim/_social.py", *WHOLE, r"\bgroup\."),
    "Python's GroupEvent": ("bindings/python/wkim/_social.py", "class GroupEvent", PYTHON_END, ""),
    "Go's call": ("bindings/go/group.go bindings/go/invite.go", *WHOLE, r"(?=\w+: )"),
    "Go's reply": ("bindings/go/group.go bindings/go/invite.go", *WHOLE, r"\(c\."),
    "Go's GroupEvent": ("bindings/go/hook_events.go", "type GroupEvent struct", C_END, 'json:"'),
    "the call in C++": ("bindings/cpp/group.hpp", *WHOLE, r"\br\."),
    "the reply in C++": ("bindings/cpp/group.hpp", *WHOLE, r"\bg\."),
    "group_event in C++": ("bindings/cpp/hook.hpp", r"GroupEvent group_event\(", C_END, r'j\["'),
    "the adapter": ("bindings/typescript/src/groups.ts", *WHOLE, ""),
    "the test of the routes": ("test/api/test_groups.py test/api/test_invitations.py", *WHOLE, ""),
    "the manual": ("docs/features/groups.md", *WHOLE, "`"),
}
EXCUSED = {
    ("history", "im_roles_settings_json"): "it is in the channel's row, and only the event of its change has it",
}


def part(paths: str, begin: str, end: str) -> str:
    found = re.search(f"{begin}.*?{end}", "".join((ROOT / path).read_text() for path in paths.split()), re.S)
    if not found:
        sys.exit(f"FAIL {paths} has no part that begins with {begin}: update PLACES in test/bindings/group_settings.py")
    return found[0]


def settings() -> set[str]:
    readers = [part("lib/node/api/group.c", rf"static int {name}\(", C_END) for name in ("group_take_url", "group_take_settings")]
    return set(re.findall(r"\bg->(\w+)", "".join(readers))) - NO_SETTINGS


def forgotten(name: str) -> list[str]:
    return [f"{place} ({path})" for place, (path, begin, end, before) in PLACES.items()
            if (name, place) not in EXCUSED and not re.search(rf"{before}\b{name}\b", part(path, begin, end))]


def main() -> int:
    names, failed = sorted(settings()), 0
    assert "who_adds" in names, names
    assert len(forgotten("who_pins")) == len(PLACES), "a place accepts a setting that does not exist"
    for name in names:
        places = forgotten(name)
        failed += bool(places)
        for place in places:
            print(f"FAIL the setting {name} is missing from {place}")
    print(f"{len(names) - failed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main())
