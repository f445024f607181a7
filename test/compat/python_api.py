"""Prints how the Python package in NEW breaks programs written for the one in OLD.

usage: python_api.py OLD NEW
"""
import sys

import griffe

Kind = griffe.BreakageKind
# A dataclass compares, hashes and copies its fields without these.
GENERATED = ("__eq__", "__hash__", "__getstate__", "__setstate__", "__post_init__", "__slots__")


def load(path):
    package = griffe.load("wkim", search_paths=[path], allow_inspection=False)
    for module in package.modules.values():
        if not module.name.startswith("_"):
            module.public = True  # wkim.sync and wkim.codec are not in __all__
    return package


def is_harmless(breakage, exported):
    changed, old, new = breakage.obj, breakage.old_value, breakage.new_value
    if breakage.kind is Kind.ATTRIBUTE_CHANGED_VALUE:  # a field got a default, or kept it
        return old is None or str(old).startswith(f"field(default={new},")
    if breakage.kind is Kind.CLASS_REMOVED_BASE:  # its members are compared one by one
        return not exported & ({base.canonical_path for base in old} - {base.canonical_path for base in new})
    if breakage.kind is Kind.PARAMETER_MOVED:  # a base has gained a field
        return changed.name == "__init__" and any("dataclass" in base.labels for base in changed.parent.resolved_bases)
    if breakage.kind is Kind.OBJECT_REMOVED and changed.is_attribute and str(changed.value).startswith("TypeVar("):
        return True  # It only served the package's own annotations.
    return breakage.kind is Kind.OBJECT_REMOVED and changed.name in GENERATED and "dataclass" in changed.parent.labels


if __name__ == "__main__":
    released, current = map(load, sys.argv[1:])
    exported = {member.canonical_path for name, member in released.members.items() if name in released.exports}
    for breakage in griffe.find_breaking_changes(released, current):
        if not is_harmless(breakage, exported):
            print(f"{breakage.obj.path}: {breakage.kind.value}: {breakage.old_value} -> {breakage.new_value}")
