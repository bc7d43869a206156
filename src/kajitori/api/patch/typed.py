"""Operations on documents with a schema: list their fields, compare, merge, and remove fields.

The rules are structured-merge-diff's. An atomic map or list is one leaf, and so is an empty one. `k:` and `v:` elements
identify the items of keyed lists and of sets. Values that the schema does not declare are merged if they are maps, and
replaced if they are lists.
"""

from collections import deque
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Any, Final

from kajitori.api.json_equality import identical
from kajitori.api.meta import Object
from kajitori.api.patch.field_sets import LEAF, FieldSet, Path, from_fields_v1, key_of, value_of
from kajitori.api.patch.field_sets import field as field_element
from kajitori.api.schema.nodes import ANY, LIST, MAP, STRUCT, Node


class _Missing:
    """Marks an absent value, as opposed to null."""


MISSING: Final = _Missing()
_MAPS = frozenset((STRUCT, MAP, ANY))
_DEDUCED = Node(ANY)
CONTAINERS = frozenset((dict, list))


class InvalidList(ValueError):
    """A keyed list with an item that is not an object or lacks the keys, or a set with an item that is not a scalar."""


def _is_map(node: Node, value: Any) -> bool:
    return isinstance(value, dict) and node.kind in _MAPS


def _is_list(node: Node, value: Any) -> bool:
    return isinstance(value, list) and node.kind in (LIST, ANY)


def _atomic_list(node: Node) -> bool:
    return node.kind != LIST or node.list_type not in ("map", "set")


def child_of(node: Node, name: str) -> Node:
    """The type of a field or of a map's value."""
    known = node.fields.get(name)
    return known.node if known else node.element or _DEDUCED


def _element(node: Node) -> Node:
    return node.element or _DEDUCED


def element_of(node: Node, item: Any, path: Path = ()) -> str:
    """The path element for an item of a keyed list or a set."""
    if node.list_type == "set":
        if isinstance(item, dict):
            raise InvalidList("associative list without keys has an element that's a map type")
        if isinstance(item, list):
            raise InvalidList("not supported: associative list with lists as elements")
        if item is None:
            raise InvalidList("associative list without keys has an element that's an explicit null")
        return value_of(item)
    if not isinstance(item, dict):
        what = "a null element" if item is None else "non-map elements"
        raise InvalidList(f"associative list with keys may not have {what}")
    text = item.get(node.list_keys[0]) if node.key_prefix else None
    if type(text) is str and text.isprintable() and '"' not in text and "\\" not in text:  # JSON escapes nothing
        return f'{node.key_prefix}{text}"}}'
    keys: Object = {}
    defaults = _element(node).key_defaults
    for name in node.list_keys:
        if name in item:
            keys[name] = item[name]
        elif name in defaults:
            keys[name] = defaults[name]
    if not keys:
        listed = " ".join(f'"{name}"' for name in node.list_keys)
        raise InvalidList(
            f"associative list with keys has an element that omits all key fields [{listed}] "
            "(and doesn't have default values for any key fields)"
        )
    return key_of(keys)


def _items(node: Node, values: Any) -> dict[str, Any]:
    """The items by their path element, in order. Items with the same element form a tuple, which is one leaf."""
    if not isinstance(values, list):
        return {}
    found = {element_of(node, item): item for item in values}
    if len(found) == len(values):
        return found
    groups: dict[str, list[Any]] = {}
    for item in values:
        groups.setdefault(element_of(node, item), []).append(item)
    return {name: tuple(group) if len(group) > 1 else group[0] for name, group in groups.items()}


def field_set(node: Node, obj: Object) -> FieldSet:
    return from_fields_v1(applied_fields(node, obj))


def applied_fields(node: Node, obj: Object) -> Object:
    """The fields that a document sets, in fieldsV1 form: leaves, list items, and map entries that are not declared
    fields."""
    return _applied(node, obj, is_member=False) or {}


def _applied(node: Node, value: Any, *, is_member: bool) -> Object | None:
    """None if neither the value nor anything in it is a member."""
    found: Object = {".": LEAF} if is_member else {}
    if type(value) is dict and value and node.kind in _MAPS and not node.atomic:
        for name in sorted(value):
            child = value[name]
            if type(child) not in CONTAINERS:
                found[f"f:{name}"] = LEAF
            elif (below := _applied(child_of(node, name), child, is_member=name not in node.fields)) is not None:
                found[f"f:{name}"] = below
    elif type(value) is list and not _atomic_list(node):
        element = _element(node)
        for name, item in sorted(_items(node, value).items(), key=itemgetter(0)):
            found[name] = _applied(element, item, is_member=True) or LEAF
    else:
        return LEAF
    return LEAF if is_member and len(found) == 1 else found or None


@dataclass(slots=True)
class Comparison:
    """The paths that the second of two documents added, modified or removed."""

    added: set[Path] = field(default_factory=set)
    modified: set[Path] = field(default_factory=set)
    removed: set[Path] = field(default_factory=set)


def compare(node: Node, old: Any, new: Any) -> Comparison:
    found = Comparison()
    _compare(node, old, new, (), found)
    return found


def _all_paths(node: Node, value: Any, path: Path, found: set[Path]) -> None:
    """Collects all paths below a value that only one of two documents has."""
    if path:
        found.add(path)
    if not isinstance(value, dict | list):
        return
    if isinstance(value, dict):
        if not node.atomic and node.kind in _MAPS:
            for name, child in _children(node, value).items():
                _all_paths(child_of(node, name), child, (*path, f"f:{name}"), found)
    elif not _atomic_list(node):
        element = _element(node)
        for name, item in _items(node, value).items():
            _all_paths(element, item, (*path, name), found)


def _compare(node: Node, old: Any, new: Any, path: Path, found: Comparison) -> None:
    if old is MISSING:
        return _all_paths(node, new, path, found.added)
    if new is MISSING:
        return _all_paths(node, old, path, found.removed)
    if old == new and type(old) is type(new):
        return
    one = new if old is None else old
    if (type(old) is tuple) != (type(new) is tuple):  # duplicates replace an item as a whole, or the reverse
        _all_paths(node, old, path, found.removed)
        _all_paths(node, new, path, found.added)
    elif not _has_items(old) and not _has_items(new):
        found.modified.add(path)
    elif _is_map(node, one) and not node.atomic:
        for name, before, after in _pairs(node, old, new):
            _compare(child_of(node, name), before, after, (*path, field_element(name)), found)
    elif _is_list(node, one) and not _atomic_list(node):
        for name, before, after in _differing(_items(node, old), _items(node, new)):
            _compare(_element(node), before, after, (*path, name), found)
    else:
        found.modified.add(path)


def _has_items(value: Any) -> bool:
    return type(value) in CONTAINERS and bool(value)


def _pairs(node: Node, old: Any, new: Any) -> list[tuple[str, Any, Any]]:
    """The differing children of two maps. In an existing map, an absent field counts as null if Go always writes it."""
    return _differing(_children(node, old), _children(node, new))


def _differing(before: Object, after: Object) -> list[tuple[str, Any, Any]]:
    """Each name with its two values, unless they are plainly equal."""
    pairs = [
        (name, was, value)
        for name, value in after.items()
        if (was := before.get(name, MISSING)) is not value and (was != value or type(was) is not type(value))
    ]
    if not before.keys() <= after.keys():
        pairs += [(name, was, MISSING) for name, was in before.items() if name not in after]
    return pairs


def _children(node: Node, value: Any) -> Object:
    if not isinstance(value, dict):
        return {}
    return dict.fromkeys(node.nulls) | value if node.nulls else value


def changed_fields(node: Node, old: Any, new: Any, removed: list[str] | None = None) -> Object | None:
    """The added and modified fields that `compare` would find, but as a fieldsV1 trie; None if there are none. Its
    parts are shared and must not be changed.

    Most writes need only this, so it takes a single walk without building paths and sets. `removed` gets the names of
    removed children, at any depth.
    """
    if old is MISSING:
        return _all_fields(node, new)
    if old == new and type(old) is type(new):
        return None
    if not _has_items(new) and not _has_items(old):
        return {}
    one = new if old is None else old
    is_map = _is_map(node, one) and not node.atomic
    if is_map:
        pairs = _pairs(node, old, new)
    elif _is_list(node, one) and not _atomic_list(node):
        pairs = _differing(_items(node, old), _items(node, new))
    else:
        return {}
    found: Object = {}
    for name, before, after in sorted(pairs, key=itemgetter(0)):
        is_replaced = before is not MISSING and (type(before) is tuple) != (type(after) is tuple)
        if after is MISSING or is_replaced:
            if removed is not None:
                removed.append(name)
            if after is not MISSING:
                found[name] = _all_fields(_element(node), after)
            continue
        below: Object | None = LEAF
        if type(after) in CONTAINERS or type(before) in CONTAINERS:
            below = changed_fields(child_of(node, name) if is_map else _element(node), before, after, removed)
        if below is not None:
            found[f"f:{name}" if is_map else name] = below
    return found or None


def _all_fields(node: Node, new: Any) -> Object:
    """The fieldsV1 trie of a value that did not exist before."""
    if type(new) is dict and (new or node.nulls) and node.kind in _MAPS and not node.atomic:
        found = {".": LEAF}
        for name in sorted(new.keys() | node.nulls if node.nulls else new):
            value = new.get(name)
            found[f"f:{name}"] = _all_fields(child_of(node, name), value) if type(value) in CONTAINERS else LEAF
        return found
    if type(new) is list and new and not _atomic_list(node):
        found, element, items = {".": LEAF}, _element(node), _items(node, new)
        for name in sorted(items):
            found[name] = _all_fields(element, items[name])
        return found
    return LEAF


def merge(node: Node, live: Any, config: Any) -> Any:
    """Merges the configuration into the live document. The result shares parts with both."""
    if live is MISSING:
        return config
    if config is MISSING or identical(live, config):
        return live
    if config is None and _has_items(live) and _separable(node):
        return live  # a null does not remove the live contents
    if _is_map(node, config) and isinstance(live, dict) and not node.atomic and (live or config):
        merged = dict(live)
        for name, value in config.items():
            is_scalar = value is not None and type(value) not in CONTAINERS
            merged[name] = value if is_scalar else merge(child_of(node, name), live.get(name, MISSING), value)
        return merged
    if _is_list(node, config) and isinstance(live, list) and not _atomic_list(node) and (live or config):
        return _merge_lists(node, live, config)
    return config


def _separable(node: Node) -> bool:
    """Whether values of this type are merged piece by piece."""
    return not _atomic_list(node) if node.kind == LIST else node.kind in (STRUCT, MAP) and not node.atomic


def _merge_lists(node: Node, live: list[Any], config: list[Any]) -> list[Any]:
    """Merges lists by their items' keys. Shared items take the order of the configuration; the others stay near their
    old places. An applied item replaces all live ones with its key."""
    ours, theirs = _items(node, live), _items(node, config)
    left = list(ours) if len(ours) == len(live) else [element_of(node, item) for item in live]
    right = list(theirs)
    element = _element(node)
    if left == right:
        return [merge(element, ours[name], theirs[name]) for name in left]
    shared = deque(name for name in right if name in ours)
    result: list[Any] = []
    done: set[str] = set()
    at_left = at_right = 0
    while at_left < len(left) or at_right < len(right):
        if at_left < len(left):
            name = left[at_left]
            if name not in theirs:
                result.append(live[at_left])
                at_left += 1
                continue
            if name in done or (at_right < len(right) and name != right[at_right] and shared and name != shared[0]):
                at_left += 1
                continue
        if at_right < len(right):
            name = right[at_right]
            done.add(name)
            result.append(merge(element, ours.get(name, MISSING), theirs[name]))
            at_right += 1
            if shared and shared[0] == name:
                shared.popleft()
    return result


def remove(node: Node, obj: Any, paths: FieldSet) -> Any:
    """The document without these fields and items. A map or list that loses all its content becomes null.

    That is how applying null clears a field. Upstream kept empty ones in 1.36.0 to 1.36.2, and reverted that in 1.36.3.
    """
    trie: Object = {}
    for path in paths:
        at = trie
        for element in path:
            at = at.setdefault(element, {})
        at["."] = True
    return _remove(node, obj, trie)


def _remove(node: Node, value: Any, trie: Object) -> Any:
    if _is_map(node, value):
        if node.atomic:
            return None
        left: Any = {}
        for name, child in value.items():
            below = trie.get(field_element(name))
            if below is None:
                left[name] = child
            elif "." not in below:
                left[name] = _remove(child_of(node, name), child, below)
        return left or None
    if _is_list(node, value):
        if _atomic_list(node):
            return None
        kept = []
        for item in value:
            below = trie.get(element_of(node, item))
            if below is None:
                kept.append(item)
            elif "." not in below:
                kept.append(_remove(_element(node), item, below))
        return kept or None
    return value


def with_named_fields(node: Node, paths: FieldSet) -> FieldSet:
    """The set with every declared field on the way to one of its members."""
    found = set(paths)
    for path in {path[:-1] for path in paths}:
        at: Node | None = node
        for depth, element in enumerate(path):
            name = element[2:] if element.startswith("f:") else None
            if at is None:
                break
            if name is not None:
                if name in at.fields:
                    found.add(path[: depth + 1])
                at = at.child(name)
            else:
                at = at.element
    return frozenset(found)
