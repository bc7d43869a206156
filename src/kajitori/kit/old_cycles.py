"""Frees reference cycles among frozen objects in short steps, where one `gc.collect` would take a second per gigabyte.

A walk from the roots hides the live objects from Python's collector (`PyObject_GC_UnTrack`). The collector then runs
on the rest, which is small, and the hidden objects are tracked again. Only the collector decides what is garbage, and
it takes a reference from a hidden object for one from outside. So a live object that the walk misses, because the
program runs between the steps, only costs time.
"""

import ctypes
import gc
import sys
import types
from array import array
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Generator, Iterable, Iterator
from contextvars import Context
from itertools import chain, filterfalse, islice
from typing import Any

STEP = 4000
"""Objects in one step, which takes a few milliseconds."""
_LOOKS_PER_OBJECT = 10
"""Skipping this many untracked objects takes as long as hiding one."""
LATER_PASSES = 2
LARGE_BLOCKS = 700_000
"""Allocations up to which one collection of everything is short enough: about 50 ms."""
IS_TESTED = (
    sys.implementation.name == "cpython"
    and sys.version_info[:2] <= (3, 14)
    and getattr(sys, "_is_gil_enabled", lambda: True)()  # `_reveal` relies on the lock
)
_CONTAINERS = frozenset({dict, list, tuple, set, frozenset, deque, OrderedDict, defaultdict, Context})
_OTHERS = frozenset(
    {
        array,
        type,
        property,
        types.BuiltinFunctionType,
        types.CellType,
        types.FunctionType,
        types.GenericAlias,
        types.GetSetDescriptorType,
        types.MemberDescriptorType,
        types.MethodDescriptorType,
        types.MethodType,
        types.ModuleType,
        types.WrapperDescriptorType,
    }
)
"""These must be tracked when they are freed, so a hidden object is referred to until it is tracked again."""
_IMMUTABLE_TYPE, _HEAP_TYPE = 1 << 8, 1 << 9

_BY_ADDRESS = ctypes.PYFUNCTYPE(None, ctypes.c_void_p)
_untrack: Callable[[int], None] = _BY_ADDRESS(("PyObject_GC_UnTrack", ctypes.pythonapi))
_track: Callable[[int], None] = _BY_ADDRESS(("PyObject_GC_Track", ctypes.pythonapi))


def is_large() -> bool:
    return sys.getallocatedblocks() > LARGE_BLOCKS


def collect_in_steps(roots: Iterable[object]) -> Generator[None, None, None]:
    """Yields after each step, and leaves all survivors frozen. If it is closed early, it tracks everything again.

    A small process, or another interpreter than the tested ones, makes one ordinary collection instead.
    """
    hidden: list[list[object]] = []
    try:
        if IS_TESTED and is_large():
            yield from _Walk(hidden).steps(roots)
        gc.unfreeze()
        gc.collect()
        gc.freeze()
        while hidden:
            _reveal(hidden.pop())
            yield
            gc.collect()  # new garbage must not be frozen with the next ones
    finally:
        while hidden:
            _reveal(hidden.pop())


class _Walk:
    """Hides containers, arrays, code and instances of Python classes. Other objects stay tracked, because the
    interpreter or an extension may assume that they are. Their number grows only with tasks and timers.
    """

    def __init__(self, hidden: list[list[object]]) -> None:
        self._hidden = hidden
        self._pending: list[Iterator[Any]] = []
        self._seen: set[int] = set()
        self._large: list[object] = []
        self._kinds: dict[int, tuple[type, bool, bool]] = {}

    def steps(self, roots: Iterable[object]) -> Iterator[None]:
        """The later passes find what was added during the one before: an insertion tracks a dictionary again.

        That also makes it young, and the next collection would look at all its items. So large containers are hidden
        last, and revealed in the same step.
        """
        yield from self._follow(iter(roots))
        for _ in range(LATER_PASSES):
            yield from self._follow(chain.from_iterable(self._hidden[:]))
            for obj in self._large[:]:
                yield from self._follow(_referents([obj]))
        self._hidden.append(self._large)
        for obj in self._large:
            _untrack(id(obj))

    def _follow(self, objects: Iterator[object]) -> Iterator[None]:
        pending = self._pending
        pending.append(objects)
        while pending:
            step: list[object] = []
            _untrack(id(step))
            self._hidden.append(step)
            room = STEP
            while pending and room > 0:
                looked_at = list(islice(pending[-1], STEP))
                if len(looked_at) < STEP:
                    pending.pop()
                large, found = len(self._large), list(filter(gc.is_tracked, looked_at))
                self._hide(found, step)
                room = room - len(found) - len(looked_at) // _LOOKS_PER_OBJECT if len(self._large) == large else 0
            if not step:
                self._hidden.pop()
            yield

    def _hide(self, found: list[Any], step: list[object]) -> None:
        seen, kinds, small = self._seen, self._kinds, []
        for obj in found:
            kind, address = type(obj), id(obj)
            if address in seen or not gc.is_tracked(obj):
                continue
            if id(kind) not in kinds:
                kinds[id(kind)] = kind, _may_hide(kind), type(kind) is type and kind in _CONTAINERS
            _, may_hide, is_container = kinds[id(kind)]
            if is_container and len(obj) > STEP:
                seen.add(address)
                self._large.append(obj)
                self._pending.append(_referents([obj]))
                continue
            small.append(obj)
            if may_hide:
                step.append(obj)
                _untrack(address)
            else:
                seen.add(address)
        if small:
            self._pending.append(_referents(small))


def _referents(objects: list[object]) -> Iterator[object]:
    """The objects that these refer to. Each is asked only when its turn comes."""
    return chain.from_iterable(map(gc.get_referents, objects))


def _may_hide(kind: type) -> bool:
    """Whether all bases are known or written in Python. A subclass of `weakref.ref` must stay tracked."""
    return all(
        base.__flags__ & (_HEAP_TYPE | _IMMUTABLE_TYPE) == _HEAP_TYPE or base in _CONTAINERS or base in _OTHERS
        for base in kind.__mro__[:-1]
    )


def _reveal(objects: list[object]) -> None:
    """Tracking an object twice is fatal. No Python code, and so no other thread, runs between check and call."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        deque(map(_track, map(id, filterfalse(gc.is_tracked, objects))), maxlen=0)
        gc.freeze()
    finally:
        if was_enabled:
            gc.enable()
