"""The form in which objects are compared: without what differs in every run."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import orjson

from kajitori.api.meta import Object, name_of, spec_of, status_of, uid_of, without_managed_fields
from kajitori.api.objects.pods import is_terminal
from kajitori.explore.verdict.keys import Key, key_of
from kajitori.explore.verdict.lists import index_schemas, sort_lists
from kajitori.explore.verdict.times import mask_times, newest_creation_s

_TOKEN_VOLUME = re.compile(r"kube-api-access-\w{5}")
UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_BOOKKEEPING = frozenset(("resourceVersion", "managedFields", "generation", "observedGeneration"))
_OPTIONAL_MAPS = ("labels", "annotations")


def refers_to_nothing(normal: Object) -> bool:
    """Whether the normal form has no uid but its own, and so does not depend on which other objects exist."""
    return orjson.dumps(normal).count(b"uid>") == 1


def normalize(
    objects: Sequence[Object],
    known: Mapping[Key, tuple[Object, Object]] | None = None,
    *,
    keeps_unknown_uids: bool = False,
) -> list[Object]:
    """Replaces times, uids, allocated addresses and generated names wherever they occur. A reference to a deleted
    object stays different from one to its successor of the same name. `known` has objects with their earlier results.
    """
    done = []
    remaining = []
    for obj in objects:
        if known and (earlier := known.get(key_of(obj))) and earlier[0] == obj:
            done.append(earlier[1])
        else:
            remaining.append(obj)
    uids = {uid_of(obj) for obj in objects}
    text = _TOKEN_VOLUME.sub(
        "kube-api-access-*", orjson.dumps([without_managed_fields(obj) for obj in remaining]).decode()
    )
    text = _mask_addresses(text, objects)
    if names := _generated_names(objects):
        pattern = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
        text = re.sub(pattern, lambda found: names[found[0]], text)
    unknown = "" if keeps_unknown_uids else "<unknown uid>"
    text = UID.sub(lambda found: "<uid>" if found[0] in uids else unknown or found[0], text)
    masked = mask_times(orjson.loads(text), newest_creation_s(objects))
    schemas = index_schemas(objects)
    return done + [sort_lists(_normalize_object(obj), schemas) for obj in masked]


def _mask_addresses(text: str, objects: Iterable[Object]) -> str:
    """A replaced pod gets another address, which a correct operator copies into its status or configuration."""
    masks = {address: f"<address of {key_of(obj)}>" for obj in objects for address in _list_allocated_addresses(obj)}
    if not masks:
        return text
    addresses = "|".join(map(re.escape, masks))
    return re.sub(rf"(?<![\d.])(?:{addresses})(?![\da-f])", lambda found: masks[found[0]], text)


def _list_allocated_addresses(obj: Object) -> list[str]:
    match obj["apiVersion"], obj["kind"]:
        case "v1", "Service":
            return [address for address in spec_of(obj).get("clusterIPs") or () if address != "None"]
        case "v1", "Pod" if not spec_of(obj).get("hostNetwork"):
            # The address of a finished pod may belong to another one by now.
            return [] if is_terminal(obj) else [each["ip"] for each in status_of(obj).get("podIPs") or ()]
    return []


def _generated_names(objects: Iterable[Object]) -> Mapping[str, str]:
    """The pods of a StatefulSet have a `generateName`, but no random suffix."""
    names = [name_of(obj) for obj in objects if obj["metadata"].get("generateName")]
    return {name: f"{name[:-5]}*" for name in names if re.search(r"[b-z2-9]{5}$", name)}


def _normalize_object(obj: Object) -> Object:
    result: Object = _drop_bookkeeping(obj)
    for name in _OPTIONAL_MAPS:  # so that a difference names the entry
        result["metadata"].setdefault(name, {})
    if (obj["apiVersion"], obj["kind"]) == ("v1", "Secret"):
        result.setdefault("data", {})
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
    return items
