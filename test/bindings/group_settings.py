"""Every setting of a group is in each place that CONTRIBUTING.md lists under "A new setting of a group".

A setting is a member of wkim_group_request that the action SETTINGS reads, or a numbered tag of im_roles."""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
NO_SETTINGS = {"remove_url", "slow_mode"}  # The first belongs to url, and only rooms have the second.
UNTAGGED = {"who_adds", "who_sends", "max_members", "history"}  # These are older than the recipe.
C_END, PYTHON_END, WHOLE = r"\n}", r"\n\n\n", ("", r"\Z")

# Each place has its files, the patterns that begin and end its part of them, and what stands before the name there.
PLACES = {
    "group_take_settings": ("lib/node/api/group.c", *WHOLE, r"\bg->"),
    "the check for an empty change": ("lib/node/api/group.c", r"return g->who_adds \|\|", r"\?", "->"),
    "apply_settings": ("lib/im/group/apply.c", r"int apply_settings\(", C_END, r"\br\."),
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
# The settings in UNTAGGED need not be in these.
TAG_PLACES = {
    "the check of the feature level": ("lib/node/api/group.c", r"\nint wkim_group_change\(", C_END, r"\b[rg]\."),
    "im_group_type_fits": ("lib/im/group_requests.h", r"bool im_group_type_fits\(", C_END, "r->"),
    "im_roles_valid": ("lib/im/channel/roles_row.c", r"bool im_roles_valid\(", C_END, r"roles\."),
    "import_group": ("lib/node/api/import_rows.c", r"int import_group\(", C_END, r"roles\."),
    "the bundle's description": ("docs/reference/bundle.toml", r'name = "group"', r"\n\[\[", r"\| `"),
    "the feed's manual": ("docs/features/feed.md", "A group with roles has", r"\n\n", "`"),
    "the example of /group/info": ("lib/http/api/group.def", '"/group/info"', r"\.maybe", '"'),
    "Python's GroupInfo": ("bindings/python/wkim/_social.py", "class GroupInfo", PYTHON_END, ""),
    "Python's test": ("bindings/python/test/test_people.py", *WHOLE, ""),
    "Go's test": ("bindings/go/people_test.go", *WHOLE, ""),
    "the test in C++": ("bindings/cpp/test/features.cpp", *WHOLE, ""),
    "the random commands": ("test/support/commands_groups.c", *WHOLE, r"\br\."),
}
EXCUSED = {
    ("history", "im_roles_settings_json"): "it is in the channel's row, and only the event of its change has it",
    ("url", "the check of the feature level"): "every level from the floor up has it",
    ("url", "import_group"): "every level from the floor up has it",
}


def part(paths: str, begin: str, end: str) -> str:
    found = re.search(f"{begin}.*?{end}", "".join((ROOT / path).read_text() for path in paths.split()), re.S)
    if not found:
        sys.exit(f"FAIL {paths} has no part that begins with {begin}: update PLACES in test/bindings/group_settings.py")
    return found[0]


def settings() -> set[str]:
    readers = [part("lib/node/api/group.c", rf"static int {name}\(", C_END) for name in ("group_take_url", "group_take_settings")]
    tags = re.findall(r"X\(tag\d\w*, (\w+)", part("lib/im/group_requests.h", "#define IM_ROLES_FIELDS", "IM_REQUEST"))
    return {*re.findall(r"\bg->(\w+)", "".join(readers)), *tags} - NO_SETTINGS


def spelling(name: str, path: str) -> str:
    return f"(?i:{name.replace('_', '')})" if path.endswith("_test.go") else f"(?:sets_)?{name}"


def forgotten(name: str) -> list[str]:
    places = PLACES if name in UNTAGGED else PLACES | TAG_PLACES
    return [f"{place} ({path})" for place, (path, begin, end, before) in places.items()
            if (name, place) not in EXCUSED and not re.search(rf"{before}\b{spelling(name, path)}\b", part(path, begin, end))]


def main() -> int:
    names, failed = sorted(settings()), 0
    assert "who_adds" in names, names
    assert len(forgotten("no_such_setting")) == len(PLACES | TAG_PLACES), "a place accepts a setting that does not exist"
    for name in names:
        places = forgotten(name)
        failed += bool(places)
        for place in places:
            print(f"FAIL the setting {name} is missing from {place}")
    print(f"{len(names) - failed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main())
