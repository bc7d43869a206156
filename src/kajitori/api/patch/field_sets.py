"""Sets of field paths, as `metadata.managedFields[].fieldsV1` writes them (structured-merge-diff's fieldpath).

A path is a tuple of elements in their written form: `f:<field or map key>`, and for items of lists by key and of sets
`k:<key fields as JSON>` and `v:<value as JSON>`. The root, the empty path, is never a member.
"""

from collections.abc import Iterable
from typing import Any

import orjson

from kajitori.api.meta import Object

Path = tuple[str, ...]
FieldSet = frozenset[Path]
EMPTY: FieldSet = frozenset()
LEAF: Object = {}
"""A member without members below it. Sets in fieldsV1 form share their parts, so they are never changed in place."""


def from_fields_v1(document: Object) -> FieldSet:
    """Parses fieldsV1. A path is a member if its object is empty or has a `.`."""
    found: set[Path] = set()
    _collect(document, (), found)
    return frozenset(found)


def _collect(node: Object, path: Path, found: set[Path]) -> None:
    if path and _is_member(node):
        found.add(path)
    for element, child in node.items():
        if element != ".":
            _collect(child, (*path, element), found)


def holds(document: Object, path: Path) -> bool:
    """Whether a path is a member of a set in fieldsV1 form."""
    node = _node_at(document, path)
    return node is not None and _is_member(node)


def reaches(document: Object, path: Path) -> bool:
    """Whether a set in fieldsV1 form has this path, or one below it."""
    return _node_at(document, path) is not None


def _node_at(document: Object, path: Path) -> Object | None:
    node: Object | None = document
    for element in path:
        if node is None:
            break
        node = node.get(element)
    return node


def overlap(one: Object, other: Object) -> bool:
    """Whether two sets in fieldsV1 form have a common member."""
    for element, mine in one.items():
        theirs = other.get(element)
        if theirs is None or element == ".":
            continue
        if (_is_member(mine) and _is_member(theirs)) or overlap(mine, theirs):
            return True
    return False


def united(one: Object, other: Object) -> Object:
    """The union of two sets in fieldsV1 form. It shares parts with both, and is `one` if that lacks nothing."""
    added: Object = {}
    for element, theirs in other.items():
        mine = one.get(element)
        if mine is None:
            added[element] = theirs
        elif mine != theirs:
            both = united(mine or _MEMBER, theirs or _MEMBER)
            if both is not mine and both is not _MEMBER:
                added[element] = both
    return dict(sorted((one | added).items())) if added else one


def difference(one: Object, other: Object) -> Object:
    """The members of a set in fieldsV1 form that another lacks. It shares parts with `one`."""
    left = dict(one)
    for element, theirs in other.items():
        mine = one.get(element)
        if mine is None:
            continue
        rest = {} if mine == theirs else difference(mine or _MEMBER, theirs or _MEMBER)
        if rest:
            left[element] = LEAF if rest == _MEMBER else rest
        else:
            del left[element]
    return left


def without_subtree(document: Object, path: Path) -> Object:
    """A set in fieldsV1 form without this path and everything below it."""
    gone = _node_at(document, path)
    if gone is None:
        return document
    for element in reversed(path):
        gone = {element: gone}
    return difference(document, gone)


_MEMBER: Object = {".": LEAF}


def _is_member(node: Object) -> bool:
    return not node or "." in node


def to_fields_v1(paths: Iterable[Path]) -> Object:
    """Writes a set as fieldsV1. Paths are sorted, so a path precedes those below it; that is how `.` gets set."""
    root: Object = {}
    for path in sorted(paths):
        node, was_there = root, bool(root)
        for element in path:
            child = node.get(element)
            if child is None:
                if was_there and not node:
                    node["."] = {}
                was_there = False
                child = node[element] = {}
            node = child
    return root


def field(name: str) -> str:
    return f"f:{name}"


def key_of(keys: Object) -> str:
    return f"k:{_text_of({name: _number(value) for name, value in keys.items()})}"


def value_of(item: Any) -> str:
    return f"v:{_text_of(_number(item))}"


def respelled(document: Object) -> Object:
    """A client's set with its list items spelled as `key_of` and `value_of` do. Go, for example, escapes `&`."""
    result: Object = {}
    for given, below in document.items():
        element, fields = _respelled_element(given), respelled(below)
        result[element] = (
            united({element: result[element]}, {element: fields})[element] if element in result else fields
        )
    return result


def _respelled_element(element: str) -> str:
    spell = {"k:": key_of, "v:": value_of}.get(element[:2])
    try:
        return spell(orjson.loads(element[2:])) if spell else element
    except orjson.JSONDecodeError, orjson.JSONEncodeError:
        return element  # no stored item has such a value


def _number(value: Any) -> Any:
    """Normalises 1.0 to 1, so that an item has one name however its number is written."""
    return int(value) if isinstance(value, float) and value.is_integer() else value


def _text_of(value: Any) -> str:
    return orjson.dumps(value, option=orjson.OPT_SORT_KEYS).decode()


def shown(path: Path) -> str:
    """The path in the form of a conflict message: `.spec.containers[name="a"].image`."""
    return "".join(_shown_element(element) for element in path)


def in_set_order(path: Path) -> tuple[Any, ...]:
    """A sort key in the order in which upstream walks a set: the members of a level come before the paths below
    them."""
    return (*((1, _element_order(element)) for element in path[:-1]), (0, _element_order(path[-1])))


def _element_order(element: str) -> tuple[Any, ...]:
    kind, _, text = element.partition(":")
    if kind == "k":
        keys = orjson.loads(text)
        return 1, tuple((name, isinstance(keys[name], str), keys[name]) for name in sorted(keys))
    return ("f", "k", "v", "i").index(kind), text


def _shown_element(element: str) -> str:
    kind, _, text = element.partition(":")
    if kind == "f":
        return f".{text}"
    if kind == "v":
        return f"[={text}]"
    if kind == "k":
        keys = orjson.loads(text)
        return f"[{','.join(f'{name}={_shown_value(keys[name])}' for name in sorted(keys))}]"
    return f"[{text}]"


def _shown_value(value: Any) -> str:
    """A key's value in a message. If it is not a scalar, which only invalid objects have, its contents are shown."""
    if isinstance(value, dict):
        return "".join(f"{name}={_shown_value(each)}" for name, each in value.items())
    if isinstance(value, list):
        return f"[{','.join(map(_shown_value, value))}]"
    return _text_of(value)


def without_below(paths: FieldSet, prefixes: Iterable[Path]) -> FieldSet:
    """The set without these paths and everything below them."""
    gone = frozenset(prefixes)
    for length in {len(prefix) for prefix in gone}:
        paths = frozenset([path for path in paths if path[:length] not in gone])
    return paths
