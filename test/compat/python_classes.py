"""Prints the fields and properties of each class of the package wkim as JSON, without loading the library."""
import dataclasses
import json
from unittest import mock

with mock.patch("ctypes.CDLL"), mock.patch("ctypes.PyDLL"):
    import wkim.codec
    import wkim.sync


def describe(kind):
    if dataclasses.is_dataclass(kind):
        return [f"{field.name}: {field.type}" for field in dataclasses.fields(kind)]
    return getattr(kind, "_fields", [name for name in dir(kind) if isinstance(getattr(kind, name, None), property)])


print(json.dumps({f"{module.__name__}.{name}": describe(kind)
                  for module, names in ((wkim, wkim.__all__), (wkim.sync, ["Node", "Service"]), (wkim.codec, ["Packet"]))
                  for name in names if isinstance(kind := getattr(module, name, None), type)}))
