"""Keeps the released names of parameters and fields working. Both decorators take `old_name="current_name"`."""

from collections.abc import Callable
from functools import wraps
from operator import attrgetter
from typing import Any, TypeVar, cast

_Function = TypeVar("_Function", bound=Callable[..., Any])
_Class = TypeVar("_Class", bound=type[Any])


def renamed_parameters(**current_names: str) -> Callable[[_Function], _Function]:
    def decorate(function: _Function) -> _Function:
        @wraps(function)
        def call(*arguments: Any, **named: Any) -> Any:
            for old, current in current_names.items():
                if old in named:
                    named[current] = named.pop(old)
            return function(*arguments, **named)

        vars(call)["renamed_parameters"] = current_names
        return cast(_Function, call)

    return decorate


def renamed_fields(**current_names: str) -> Callable[[_Class], _Class]:
    """For a dataclass: its attributes, and the parameters of its constructor."""

    def decorate(cls: _Class) -> _Class:
        for old, current in current_names.items():
            setattr(cls, old, _alias(current))
        cls.__init__ = renamed_parameters(**current_names)(cls.__init__)
        return cls

    return decorate


def _alias(current: str) -> property:
    return property(attrgetter(current), lambda instance, value: setattr(instance, current, value))
