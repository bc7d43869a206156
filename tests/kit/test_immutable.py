"""`@immutable` behaves like the standard decorator."""

import copy
import pickle
from dataclasses import FrozenInstanceError, dataclass, field, replace

import pytest

from kajitori.kit.immutable import immutable


@immutable(kw_only=True)
class Point:
    x: int
    secret: str = field(default="", repr=False)
    note: str = field(default="", compare=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class Standard:
    x: int
    secret: str = field(default="", repr=False)
    note: str = field(default="", compare=False)


def test_its_methods_are_the_standard_ones():
    values = {"x": 1, "secret": "s", "note": "n"}
    point, standard = Point(**values), Standard(**values)
    for _ in range(2):
        assert hash(point) == hash(standard)
        assert repr(point) == repr(standard).replace("Standard", "Point")
        assert point == replace(point, note="other") == copy.deepcopy(point) == pickle.loads(pickle.dumps(point))
        assert point != replace(point, secret="other")
        assert point != standard


def test_it_cannot_be_changed():
    with pytest.raises(FrozenInstanceError, match="cannot assign to field 'x'"):
        Point(x=1).x = 2
    with pytest.raises(FrozenInstanceError, match="cannot delete field 'x'"):
        del Point(x=1).x


def test_own_methods_are_kept():
    @immutable
    class Named:
        name: str

        def __repr__(self):
            return self.name

    assert repr(Named("a")) == "a"
    assert {Named("a"), Named("a")} == {Named("a")}
