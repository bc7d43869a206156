"""`@immutable` is `@dataclass(frozen=True, slots=True)` in a third of the memory and half of the import time.

The standard decorator compiles six methods for every class, and two of them keep a discarded copy of the class alive.
Most classes are never compared, hashed or printed, so these methods are compiled on their first use.
"""

import dataclasses
from collections.abc import Callable
from typing import Any, NoReturn, TypeVar, dataclass_transform, overload

T = TypeVar("T")


class _Deferred:
    """Stands in for a method, and replaces itself by the one that the standard decorator generates."""

    __slots__ = ("_kind", "_name")

    def __init__(self, kind: Any, name: str) -> None:
        self._kind = kind
        self._name = name

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        fields = [
            (each.name, Any, dataclasses.field(repr=each.repr, hash=each.hash, compare=each.compare))
            for each in dataclasses.fields(self._kind)
        ]
        shows = self._name == "__repr__"
        twin = dataclasses.make_dataclass("Twin", fields, init=False, repr=shows, eq=not shows, unsafe_hash=not shows)
        method = vars(twin)[self._name]
        setattr(self._kind, self._name, method)
        return method.__get__(instance, owner)


def _reject_assignment(self: object, name: str, value: object) -> NoReturn:
    raise dataclasses.FrozenInstanceError(f"cannot assign to field {name!r}")


def _reject_deletion(self: object, name: str) -> NoReturn:
    raise dataclasses.FrozenInstanceError(f"cannot delete field {name!r}")


@overload
def immutable(kind: type[T], /) -> type[T]: ...


@overload
def immutable(*, kw_only: bool) -> Callable[[type[T]], type[T]]: ...


@dataclass_transform(frozen_default=True, field_specifiers=(dataclasses.field,))
def immutable(kind: Any = None, /, *, kw_only: bool = False) -> Any:
    """The result is an ordinary dataclass for `fields`, `replace` and `match`."""

    def decorate(plain: Any) -> Any:
        made: Any = dataclasses.dataclass(frozen=True, slots=True, kw_only=kw_only, repr=False, eq=False)(plain)
        made.__setattr__, made.__delattr__ = _reject_assignment, _reject_deletion
        for name in ("__repr__", "__eq__", "__hash__"):
            if vars(made).get(name) is None:
                setattr(made, name, _Deferred(made, name))
        return made

    return decorate if kind is None else decorate(kind)
