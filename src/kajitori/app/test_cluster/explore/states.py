"""Compares the objects of two runs, apart from what differs by chance. Pure."""

import re
from base64 import b64decode
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import orjson

from kajitori.api.difference import difference
from kajitori.api.meta import Object, name_of, namespace_of, uid_of, without_managed_fields
from kajitori.api.redaction import HIDDEN, redacted
from kajitori.app.test_cluster.explore.copies import describe_mismatches, find_copies, list_texts
from kajitori.app.test_cluster.explore.times import mask_times, newest_creation_s

VALUE_MAX = 200
"""The characters of a value that are shown."""
SECRET_MIN = 6
"""Shorter values of Secrets are not searched for in other text."""
_TOKEN_VOLUME = re.compile(r"kube-api-access-\w{5}")
_UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_LAST_PART = re.compile(r"(\.[\w-]+|\[[^\[]*\])$")
_BOOKKEEPING = frozenset(("resourceVersion", "managedFields", "generation", "observedGeneration"))
_UNORDERED = frozenset(("conditions", "finalizers", "ownerReferences", "endpoints", "addresses"))
_OPTIONAL_MAPS = ("labels", "annotations")


class Key(NamedTuple):
    """Objects with generated or random names share a key."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"


class IgnoreRule:
    """`KIND[/NAME][:FIELD]`, where `*` stands for any text. A field includes everything below it."""

    def __init__(self, text: str) -> None:
        """Raises ValueError."""
        found = re.fullmatch(r"([A-Za-z0-9*]+)(?:/([^:/\s]+))?(?::(\S+))?", text)
        if found is None:
            raise ValueError(f"cannot ignore {text!r}: write KIND[/NAME][:FIELD], such as ConfigMap/web:data.count")
        self.is_for_objects = not found[3]
        self._object = re.compile(_translate_glob(f"{found[1]}/{found[2] or '*'}"), re.IGNORECASE)
        self._field = re.compile(_translate_glob(found[3] or "*") + r"([.\[].*)?")

    def matches(self, key: Key, path: str = "") -> bool:
        return bool(self._object.fullmatch(f"{key.kind}/{key.name}") and self._field.fullmatch(path))


def _translate_glob(pattern: str) -> str:
    return ".*".join(map(re.escape, pattern.split("*")))


class ExpectedState:
    """The objects of two runs without faults. A value that differs between them only has to agree with its copies."""

    def __init__(self, first: Sequence[Object], second: Sequence[Object], ignore: Sequence[IgnoreRule] = ()) -> None:
        self._ignore = ignore
        self._examples = (first, second)
        one, other = _normalize(first), _normalize(second)
        self._constant = {
            _key_of(obj): (obj, normal) for obj, normal in zip(first, one, strict=True) if _refers_to_nothing(normal)
        }
        """Objects with their normal form. Most are the cluster's own or large CRDs, which no run changes."""
        self._stable = {*map(_key_of, one)} & {*map(_key_of, other)}
        self._stable_namespaces = {*map(namespace_of, one)} & {*map(namespace_of, other)}
        self._stable_names = {(obj["kind"], name_of(obj)) for obj in one} & {
            (obj["kind"], name_of(obj)) for obj in other
        }
        self._random_kinds = {obj["kind"] for obj in (*one, *other) if _key_of(obj) not in self._stable}
        self._expected = self._group(one)
        self._repeated = self._group(other)
        self._varying: dict[Key, list[Object]] = {}
        for key, objects in self._expected.items():
            pairs = self._pair(key, objects, self._repeated.get(key, []))
            self._varying[key] = [change for pair in pairs for change in _list_variations(*pair)]
        self._copies = find_copies(self._read_texts(first), self._read_texts(second))

    def compare(self, objects: Sequence[Object]) -> list[str]:
        """One line for each difference, without the values of Secrets."""
        if objects in self._examples:
            return []
        actual = self._group(_normalize(objects, self._constant))
        known = [*self._examples[0], *objects]
        keys = sorted({*self._expected, *actual})
        lines = [line for key in keys for line in self._describe(key, actual.get(key, []), known)]
        return lines + (describe_mismatches(self._copies, self._read_texts(objects)) if self._copies else [])

    def _read_texts(self, objects: Sequence[Object]) -> dict[str, str]:
        """The strings of objects that vary, by object and field. Objects that share a key cannot be told apart."""
        now_s = newest_creation_s(objects)
        texts = {}
        for key, (obj, *others) in self._group(_normalize(objects, keeps_unknown_uids=True)).items():
            varies = self._varying.get(key) or _UID.search(orjson.dumps(obj).decode())
            for path, text in list_texts(obj) if varies and not others else ():
                if not any(rule.matches(_key_of(obj), path) for rule in self._ignore):
                    texts[f"{key}: {path}"] = mask_times(text, now_s)
        return texts

    def _group(self, objects: Iterable[Object]) -> dict[Key, list[Object]]:
        groups = defaultdict(list)
        for obj in objects:
            key = _key_of(obj)
            if not any(rule.matches(key) for rule in self._ignore if rule.is_for_objects):
                groups[self._mask_random_names(key)].append(obj)
        return groups

    def _mask_random_names(self, key: Key) -> Key:
        if key in self._stable or key.kind not in self._random_kinds:
            return key
        namespace = key.namespace if not key.namespace or key.namespace in self._stable_namespaces else "*"
        return Key(key.kind, namespace, key.name if (key.kind, key.name) in self._stable_names else "*")

    def _describe(self, key: Key, actual: list[Object], known: Sequence[Object]) -> Iterator[str]:
        expected = self._expected.get(key, [])
        fewest, most = sorted((len(expected), len(self._repeated.get(key, []))))
        if len(actual) < fewest:
            yield f"missing: {key}" + (f" ({len(actual)} instead of {fewest})" if fewest > 1 else "")
        elif len(actual) > most:
            yield f"duplicate: {key} ({len(actual)} instead of {most})" if most else f"leaked: {key}"
        for old, new in self._pair(key, expected, actual):
            if paths := self._changed_paths(key, old, new):
                shown = {change["path"]: change for change in difference(redacted(old), redacted(new, old))}
                yield from (f"changed: {key}: {path} {_format_change(shown.get(path), known)}" for path in paths)

    def _pair(self, key: Key, expected: list[Object], actual: list[Object]) -> Iterator[tuple[Object, Object]]:
        """Pairs the objects that have no equivalent, the most similar ones first."""
        olds, news = dict(enumerate(expected)), dict(enumerate(actual))
        distances = []
        for old in list(olds):
            for new in list(news):
                if not (paths := self._changed_paths(key, olds[old], news[new])):
                    del olds[old], news[new]
                    break
                distances.append((len(paths), old, new))
        for _, old, new in sorted(distances):
            if old in olds and new in news:
                yield olds.pop(old), news.pop(new)

    def _changed_paths(self, key: Key, old: Object, new: Object) -> list[str]:
        varying = self._varying.get(key, ())
        paths = [
            change["path"] for change in difference(old, new) if not any(_covers(each, change) for each in varying)
        ]
        return [path for path in paths if not any(rule.matches(_key_of(new), path) for rule in self._ignore)]


def _list_variations(old: Object, new: Object) -> list[Object]:
    """A map or list in which each run has an entry that the other lacks has random keys, and varies as a whole."""
    changes = difference(old, new)
    removed, added = (
        {_LAST_PART.sub("", each["path"]) for each in changes if side not in each} for side in ("new", "old")
    )
    return [*changes, *({"path": parent} for parent in removed & added)]


def _covers(variation: Object, change: Object) -> bool:
    """A field whose value varies, such as a password, must still exist if both runs without faults have it."""
    parent = variation["path"]
    if change["path"] == parent:
        return "new" in change or "new" not in variation
    return bool(change["path"].startswith((f"{parent}.", f"{parent}[")))


def _format_change(change: Object | None, known: Sequence[Object]) -> str:
    if change is None:
        return f"is {HIDDEN}"
    old, new = (orjson.dumps(change[side]).decode() if side in change else "absent" for side in ("old", "new"))
    old, new = (hide_secret_values(text, known) for text in (old, new))
    shared = next((at for at, (one, other) in enumerate(zip(old, new, strict=False)) if one != other), 0)
    if (start := shared - VALUE_MAX // 2) > 0:
        old, new = f"...{old[start:]}", f"...{new[start:]}"
    return f"is {_truncate(new)}, expected {_truncate(old)}"


def hide_secret_values(text: str, objects: Iterable[Object]) -> str:
    """Hides copies of the values of the Secrets among `objects`, as in a connection string or a log."""
    secrets = (obj for obj in objects if (obj["apiVersion"], obj["kind"]) == ("v1", "Secret"))
    forms = set()
    for encoded in (value or "" for secret in secrets for value in (secret.get("data") or {}).values()):
        plain = b64decode(encoded).decode(errors="replace")
        forms |= {encoded, *plain.splitlines(), orjson.dumps(plain).decode()[1:-1]}
    for form in sorted(forms, key=len, reverse=True):
        if len(form) >= SECRET_MIN:
            text = text.replace(form, HIDDEN)
    return text


def _truncate(text: str) -> str:
    return text if len(text) <= VALUE_MAX else f"{text[:VALUE_MAX]}..."


def _key_of(obj: Object) -> Key:
    return Key(obj["kind"], namespace_of(obj), name_of(obj))


def _refers_to_nothing(normal: Object) -> bool:
    """Whether the normal form has no uid but its own, and so does not depend on which other objects exist."""
    return orjson.dumps(normal).count(b"uid>") == 1


def _normalize(
    objects: Sequence[Object],
    known: Mapping[Key, tuple[Object, Object]] | None = None,
    *,
    keeps_unknown_uids: bool = False,
) -> list[Object]:
    """Replaces times, uids and generated names wherever they occur. A reference to a deleted object stays different
    from one to its successor of the same name. `known` has objects with their earlier results."""
    done, remaining = [], []
    for obj in objects:
        if known and (earlier := known.get(_key_of(obj))) and earlier[0] == obj:
            done.append(earlier[1])
        else:
            remaining.append(obj)
    uids = {uid_of(obj) for obj in objects}
    text = _TOKEN_VOLUME.sub(
        "kube-api-access-*", orjson.dumps([without_managed_fields(obj) for obj in remaining]).decode()
    )
    if names := _generated_names(objects):
        pattern = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
        text = re.sub(pattern, lambda found: names[found[0]], text)
    unknown = "" if keeps_unknown_uids else "<unknown uid>"
    text = _UID.sub(lambda found: "<uid>" if found[0] in uids else unknown or found[0], text)
    return done + [_normalize_object(obj) for obj in mask_times(orjson.loads(text), newest_creation_s(objects))]


def _generated_names(objects: Iterable[Object]) -> Mapping[str, str]:
    """The pods of a StatefulSet have a `generateName`, but no random suffix."""
    names = [name_of(obj) for obj in objects if obj["metadata"].get("generateName")]
    return {name: f"{name[:-5]}*" for name in names if re.search(r"[b-z2-9]{5}$", name)}


def _normalize_object(obj: Object) -> Object:
    result: Object = _drop_bookkeeping(obj)
    for name in _OPTIONAL_MAPS:  # so that a difference names the entry
        result["metadata"].setdefault(name, {})
    if isinstance(status := obj.get("status"), dict) and "observedGeneration" in status:
        is_current = status["observedGeneration"] == obj["metadata"].get("generation")
        result["status"]["observedGeneration"] = "<current>" if is_current else "<outdated>"
    return result


def _is_finished_transition(condition: Any) -> bool:
    """An operator that never observed the transition has no such condition, which means the same."""
    is_false = isinstance(condition, dict) and condition.get("status") == "False"
    return is_false and str(condition.get("type")).endswith(("ing", "InProgress"))


def _drop_bookkeeping(value: Any, field: str = "") -> Any:
    if isinstance(value, dict) and field not in ("data", "openAPIV3Schema"):
        return {name: _drop_bookkeeping(item, name) for name, item in value.items() if name not in _BOOKKEEPING}
    if not isinstance(value, list):
        return value
    items = [_drop_bookkeeping(item) for item in value]
    if field == "conditions":
        items = [item for item in items if not _is_finished_transition(item)]
    if field in _UNORDERED:
        items.sort(key=lambda item: orjson.dumps(item, option=orjson.OPT_SORT_KEYS))
    return items
