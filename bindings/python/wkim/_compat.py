"""Ways to extend a released class without breaking the programs that use or subclass it."""
from __future__ import annotations

import dataclasses
import functools
import inspect
import sys
from typing import TYPE_CHECKING, Any, Callable, Generic, Optional, TypeVar, cast

T = TypeVar("T")
__all__ = ["Overridable", "added_later", "growing", "if_given", "taking"]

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


def if_given(**arguments: Any) -> dict[str, Any]:
    """Those that are not empty or false.  Pass a method's newer arguments through this, as an override may not know them."""
    return {name: value for name, value in arguments.items() if value}


def taking(argument: str, method: Callable[..., T], instance: object) -> Callable[..., T]:
    """The instance's version of a method, for a call that cannot do without a newer argument.
    An override that was written before that argument existed is passed over."""
    found: Callable[..., T] = getattr(instance, method.__name__)
    try:
        inspect.signature(found).bind_partial(**{argument: None})
    except TypeError:
        return functools.partial(method, instance)
    return found


def added_later(*fields: Any) -> None:
    """Lets a derived dataclass declare required fields, although these fields before them have defaults."""
    if sys.version_info >= (3, 10):
        for field in fields:
            field.kw_only = True
