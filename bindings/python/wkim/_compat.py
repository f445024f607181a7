"""Ways to extend a released class without breaking the programs that use or subclass it."""
from __future__ import annotations

import dataclasses
import functools
import sys
from typing import TYPE_CHECKING, Any, Callable, Generic, Optional, TypeVar, cast

T = TypeVar("T")
__all__ = ["Overridable", "added_later", "growing"]

# A dataclass that may gain fields, and so takes them by keyword only, where Python can enforce that.
if TYPE_CHECKING or sys.version_info < (3, 10):
    from dataclasses import dataclass as growing
else:
    growing = functools.partial(dataclasses.dataclass, kw_only=True)


class Overridable(Generic[T]):
    """A computed attribute.  Unlike a property, it gives way to an instance attribute of the same name."""

    def __init__(self, compute: Callable[[Any], T]) -> None:
        self._compute = compute
        self.__doc__ = compute.__doc__

    def __get__(self, instance: object, owner: Optional[type] = None) -> T:
        return cast(T, self) if instance is None else self._compute(instance)


def added_later(kind: Any, *names: str) -> None:
    """Lets a derived dataclass declare required fields, although these fields before them have defaults."""
    if sys.version_info >= (3, 10):
        for name in names:
            added: dataclasses.Field[Any] = kind.__dataclass_fields__[name]
            added.kw_only = True
