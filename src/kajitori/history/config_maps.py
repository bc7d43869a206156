"""Finds the containers that still run with an old value of a ConfigMap.

Environment variables and subPath mounts are set when a container starts. Other mounts follow the ConfigMap.
"""

import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import accumulate

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, status_of, uid_of
from kajitori.api.objects.pods import containers_of
from kajitori.api.times import parse_timestamp
from kajitori.client.interface import Client
from kajitori.client.paging import list_all
from kajitori.history.reading import NoJournal, changes

_CHANGES_MAX = 200
_REFINED_MAX = 50
"""Pods whose own history is read because they started in the same second as a change."""
_STATUSES = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


@dataclass(frozen=True, slots=True)
class _Version:
    """The ConfigMap from `since_s` to the next version. `state` is empty if it did not exist, and None if unknown."""

    since_s: float
    state: Object | None


@dataclass(frozen=True, slots=True)
class _Use:
    via: str
    keys: frozenset[str] | None
    """None for all."""


async def config_map_users(client: Client, namespace: str, name: str, pods: Sequence[Object] | None = None) -> Object:
    """Each use by a running container, with the keys that have changed since its start. `pods` saves the list of the
    namespace's pods. Raises StatusError."""
    current: Object = {}
    with suppress(NotFound):
        current = await client.get(core.CONFIG_MAP, name, namespace)
    notes: list[str] = []
    versions = await _versions(client, namespace, name, current, notes)
    items, refined = [], set[str]()
    for pod in await list_all(client, core.POD, namespace) if pods is None else pods:
        for container, started in _running(pod):
            for use in _uses(pod, container, name):
                # A status has whole seconds.
                span_s = parse_timestamp(started), parse_timestamp(started) + 1.0
                state, keys = _state_of_use(use, versions, span_s, current)
                if state == "unknown" and not notes and len(refined | {uid_of(pod)}) <= _REFINED_MAX:
                    refined.add(uid_of(pod))
                    span_s = await _narrowed(client, pod, container["name"], started, span_s)
                    state, keys = _state_of_use(use, versions, span_s, current)
                about = {"pod": name_of(pod), "container": container["name"], "via": use.via, "startedAt": started}
                items.append({**about, "state": state, "keys": keys})
    return {"items": items, "notes": notes}


async def _versions(client: Client, namespace: str, name: str, current: Object, notes: list[str]) -> list[_Version]:
    """The oldest first."""
    try:
        page = await changes(client, namespace, core.CONFIG_MAP.plural, name, limit=_CHANGES_MAX, detail="states")
    except (NoJournal, Forbidden) as error:
        notes.append(f"earlier values are unknown: {error}")
        return [_Version(-math.inf, None)]
    revision = int(current["metadata"]["resourceVersion"]) if current else None
    state: Object | None = current
    versions: list[_Version] = []
    for change in page["items"]:
        if revision is not None and change["revision"] > revision and not versions:
            continue  # it was written after `current` was read
        if change["revision"] != revision and not (state == {} and change["type"] == "deleted"):
            versions.append(_Version(_lost_until(page["gaps"], revision), state))
            state = None
        versions.append(_Version(parse_timestamp(change["time"]), state))
        state = {} if change["type"] == "created" else change["before"]
        revision = int(state["metadata"]["resourceVersion"]) if state else None
    since_s = math.inf if page["more"] else _lost_until(page["gaps"], revision)
    versions += (_Version(since_s, state), _Version(-math.inf, None))
    starts_s = accumulate((version.since_s for version in versions), min)
    return [_Version(start_s, version.state) for start_s, version in zip(starts_s, versions, strict=True)][::-1]


def _lost_until(gaps: list[Object], revision: int | None) -> float:
    """A time by which this unrecorded revision had been written: the end of the first gap that contains it."""
    ends = [gap for gap in gaps if gap["time"] and gap["reason"] != "unattributed"]
    if revision is None:
        return max((parse_timestamp(gap["time"]) for gap in ends), default=-math.inf)
    return min((parse_timestamp(gap["time"]) for gap in ends if revision <= gap["toRevision"]), default=math.inf)


def _running(pod: Object) -> Iterator[tuple[Object, str]]:
    """The running containers, each with its start time."""
    status = status_of(pod)
    states = {each["name"]: each.get("state") or {} for field in _STATUSES for each in status.get(field) or ()}
    for container in containers_of(pod["spec"]):
        if started := (states.get(container["name"], {}).get("running") or {}).get("startedAt"):
            yield container, started


def _uses(pod: Object, container: Object, name: str) -> Iterator[_Use]:
    references = [(each.get("valueFrom") or {}).get("configMapKeyRef") or {} for each in container.get("env") or ()]
    if keys := frozenset(each["key"] for each in references if each.get("name") == name):
        yield _Use("env", keys)
    if any((each.get("configMapRef") or {}).get("name") == name for each in container.get("envFrom") or ()):
        yield _Use("envFrom", None)
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
    for mount in container.get("volumeMounts") or ():
        volume = volumes.get(mount["name"], {})
        for each in (volume, *((volume.get("projected") or {}).get("sources") or ())):
            if (source := each.get("configMap") or {}).get("name") != name:
                continue
            path, items = (mount.get("subPath") or "").strip("/").removeprefix("./"), source.get("items")
            if mount.get("subPathExpr") or path == ".":
                yield _Use("subPath", frozenset(item["key"] for item in items) if items else None)
            elif not path:
                yield _Use("volume", None)
            elif not items:
                yield _Use("subPath", frozenset({path}))
            elif keys := frozenset(item["key"] for item in items if f"{item['path']}/".startswith(f"{path}/")):
                yield _Use("subPath", keys)


def _state_of_use(
    use: _Use, versions: list[_Version], span_s: tuple[float, float], current: Object
) -> tuple[str, list[Object]]:
    """The state of a use by a container that started within the span, and the keys that differ."""
    if use.via == "volume":
        return "updates", []
    ends_s = [*(version.since_s for version in versions[1:]), math.inf]
    possible = [
        each.state
        for each, end_s in zip(versions, ends_s, strict=True)
        if each.since_s < span_s[1] and end_s > span_s[0]
    ]
    now, outcomes = _values(current, use), []
    for state in possible:
        if state is None:
            return "unknown", []
        old = _values(state, use)
        differing = sorted(key for key in old.keys() | now.keys() if old.get(key) != now.get(key))
        outcomes.append([{"key": key, "old": old.get(key), "new": now.get(key)} for key in differing])
    if outcomes and all(outcomes):
        return "stale", outcomes[-1]
    return "unknown" if any(outcomes) or not outcomes else "current", []


def _values(state: Object, use: _Use) -> dict[str, str]:
    """Binary data is in base64, and never in the environment."""
    binary = state.get("binaryData") or {} if use.via == "subPath" else {}
    values = {**(state.get("data") or {}), **binary}
    return {key: value for key, value in values.items() if use.keys is None or key in use.keys}


async def _narrowed(
    client: Client, pod: Object, container: str, started: str, span_s: tuple[float, float]
) -> tuple[float, float]:
    """A container starts after its pod was bound, and before its status says so."""
    earliest_s, latest_s = span_s
    namespace = pod["metadata"]["namespace"]
    page = await changes(client, namespace, "pods", name_of(pod), limit=_CHANGES_MAX, detail="states")
    for change in page["items"]:
        if change["uid"] != uid_of(pod):
            continue
        time_s = parse_timestamp(change["time"])
        if change["type"] == "created" or change["subresource"] == "binding":
            earliest_s = max(earliest_s, time_s)
        elif change["after"] and (container, started) in ((c["name"], at) for c, at in _running(change["after"])):
            latest_s = min(latest_s, time_s)
    return (earliest_s, latest_s) if earliest_s <= latest_s else span_s
