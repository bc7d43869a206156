"""Describes the content of a namespace without random names, times and addresses. Pure."""

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from kajitori.api.meta import Object, controller_of, name_of, uid_of

Picture = Counter[str]
"""Counts lines of the form `Kind name .path = value`."""

_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")
_ADDRESS = re.compile(r"\b(10|239|192|172)(\.\d{1,3}){3}\b")
_CERTIFICATE = re.compile(r"-----BEGIN.*-----END [A-Z ]*-----")
_RANDOM_END = re.compile(r"-[bcdfghjklmnpqrstvwxz2456789]{5}\b")
_ENCODED = re.compile(r"[A-Za-z0-9+/=]{100,}")
_STEP = re.compile(r" from \d+ to \d+$")
"""The steps of a rollout vary with the moments at which pods become ready."""
_SPAN = re.compile(r"\b(\d+m)?\d+(\.\d+)?m?s\b")
_HASHES = ("pod-template-hash", "controller.kubernetes.io/hash")
_OF_THE_SERVER = ("uid", "resourceVersion", "creationTimestamp", "managedFields", "selfLink", "generation")
_REVISION = "deployment.kubernetes.io/revision"


def picture(objects: Sequence[Object], names: dict[str, str]) -> Picture:
    """The picture of a namespace's objects, including events. Pass the same `names` for each picture of a cluster,
    because events may refer to objects that are gone.
    """
    _learn_names([obj for obj in objects if obj["kind"] != "Event"], names)
    lines: Picture = Counter()
    for obj in objects:
        if obj["kind"] == "Event":
            about = obj["involvedObject"]
            message = _STEP.sub("", obj["message"].removeprefix("(combined from similar events): "))
            line = f"Event {about.get('kind')} {about.get('name')} {obj['type']} {obj['reason']}: {message}"
            lines[plain(line, names)] = 1
            continue
        subject = f"{obj['kind']} {names.get(name_of(obj), name_of(obj))}"
        for path, value in _flat(_without_server_fields(obj)):
            if path.endswith(("odePort", ".resourceVersion")):
                value = "any"
            lines[f"{subject} {plain(path, names)} = {plain(value, names)}"] += 1
    return lines


def differences(ours: Picture, theirs: Picture) -> list[str]:
    """Lines of which one picture has more than the other, with the difference: `+` for ours, `-` for theirs. For an
    object that exists on one side only, a single line with its kind is enough.
    """
    found = [*_more("+", ours, theirs), *_more("-", theirs, ours)]
    return sorted(found, key=lambda line: (line.split(" ", 1)[1], line[0]))


def _more(sign: str, some: Picture, others: Picture) -> Iterator[str]:
    lines = some - others
    surplus = {line.partition(" .kind = ")[0]: count for line, count in lines.items() if " .kind = " in line}
    for line, count in lines.items():
        subject, _, field = line.partition(" .")
        if field.startswith("kind = ") or count % surplus.get(subject, count + 1):
            yield f"{sign}{count} {line}"


def _without_server_fields(obj: Object) -> Object:
    metadata = {key: value for key, value in obj["metadata"].items() if key not in _OF_THE_SERVER}
    found = obj | {"metadata": metadata}
    if seen := (obj.get("status") or {}).get("observedGeneration"):
        newest = seen == obj["metadata"].get("generation")
        found["status"] = obj["status"] | {"observedGeneration": "the newest" if newest else "an older one"}
    return found


def _learn_names(objects: Sequence[Object], names: dict[str, str]) -> None:
    """Choose a plain word for everything that a cluster names freely: names with random ends, hashes, uids."""
    by_uid = {uid_of(obj): obj for obj in objects}

    def name(obj: Object) -> str:
        known = name_of(obj)
        if known in names:
            return names[known]
        owner = by_uid.get((controller_of(obj) or {}).get("uid", ""))
        stem = name(owner) if owner else ""
        if obj["kind"] == "ReplicaSet" and owner:
            found = f"{stem}-r{obj['metadata'].get('annotations', {}).get(_REVISION, '?')}"
        elif obj["kind"] == "ControllerRevision":
            found = f"{stem}-r{obj['revision']}"
        elif obj["kind"] == "Job" and owner:
            found = f"{stem}-time"
        elif (generated := obj["metadata"].get("generateName")) and _RANDOM_END.fullmatch(known[len(generated) - 1 :]):
            found = (f"{stem}-" if owner and generated.startswith(name_of(owner)) else generated) + "*"
            if index := obj["metadata"].get("annotations", {}).get("batch.kubernetes.io/job-completion-index"):
                found += f"({index})"
        else:
            found = known
        names[known] = found
        return found

    for obj in objects:
        names[uid_of(obj)] = f"uid of {name(obj)}"
        for label in _HASHES if obj["kind"] != "ControllerRevision" else (*_HASHES, "controller-revision-hash"):
            if value := obj["metadata"].get("labels", {}).get(label):
                names.setdefault(value, "hash")


def plain(text: str, names: Mapping[str, str]) -> str:
    """The text without names, addresses and times that a cluster chooses."""
    for known in sorted((known for known in names if known != names[known] and known in text), key=len, reverse=True):
        text = text.replace(known, names[known])
    text = _ENCODED.sub("data", _CERTIFICATE.sub("certificate", text))
    text = _RANDOM_END.sub("-*", _ADDRESS.sub("address", _TIME.sub("time", text)))
    return _SPAN.sub("span", re.sub(r"simulated-\d+", "node", text))


def _flat(value: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """The leaves of a value with their paths; items of a list are identified by their name or type if they have one."""
    if isinstance(value, dict) and value:
        for key, inner in value.items():
            yield from _flat(inner, f"{path}.{key}")
    elif isinstance(value, list) and value:
        for inner in value:
            reported = inner.get("name") or inner.get("type") or "" if isinstance(inner, dict) else ""
            yield from _flat(inner, f"{path}[{reported}]")
    else:
        yield path, json.dumps(value)
