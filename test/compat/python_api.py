"""Prints how the Python package in NEW breaks programs written for the one in OLD.

usage: python_api.py OLD NEW
"""
import sys

import griffe

griffe.stdlib_decorators["wkim._compat.Overridable"] = {"property"}


def load(path):
    package = griffe.load("wkim", search_paths=[path], allow_inspection=False)
    for module in package.modules.values():
        if not module.name.startswith("_"):
            module.public = True  # wkim.sync and wkim.codec are not in __all__
    return package


if __name__ == "__main__":
    for breakage in griffe.find_breaking_changes(*map(load, sys.argv[1:])):
        if breakage.kind is griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE and (
                breakage.old_value is None or breakage.obj.path.endswith(".Node.addresses")):
            continue  # a field got a default; griffe does not see assignments outside __init__
        print(f"{breakage.obj.path}: {breakage.kind.value}: {breakage.old_value} -> {breakage.new_value}")
