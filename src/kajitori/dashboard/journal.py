"""The calls that read the journal. They raise NoJournal where there is none."""

from collections import defaultdict

from kajitori.api.columns.pods import pod_status
from kajitori.api.errors import NotFound
from kajitori.api.kinds import core
from kajitori.api.meta import Object, ObjectKey, name_of, namespace_of, status_of
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.api.objects.pods import node_name
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.differences import describe_field
from kajitori.dashboard.editing import yaml_of
from kajitori.dashboard.params import Params
from kajitori.dashboard.permissions import is_allowed
from kajitori.dashboard.rows import row_of
from kajitori.history import reading
from kajitori.history.config_maps import config_map_users
from kajitori.history.journey import journey as journey_of
from kajitori.history.objects import is_status_update
from kajitori.kit.translations import Message, in_all_languages
from kajitori.why.kinds import CHILDREN
from kajitori.why.view import View

CONFIG_MAPS_MAX = 25
"""Each one costs a query of the journal."""
_FILTERED_PAGE = 200
_ORDER = ("stale", "unknown", "current", "updates")
_WITH_REPLICAS = {(each.api_version, each.kind) for each in CHILDREN if each.scale}


async def changes(cluster: Cluster, params: Params) -> Object:
    """One page. Without status updates it can be shorter than `limit`, although `more` follow."""
    limit, is_filtered = params.number("limit"), params.flag("withoutStatus")
    found = await reading.changes(
        cluster.client,
        *_selection(params),
        after=params.number("after"),
        before=params.number("before"),
        limit=max(limit, _FILTERED_PAGE) if is_filtered else limit,
        detail="none" if params.text("detail") == "none" else "changes",
        actor=params.text("actor"),
    )
    kept = [change for change in found["items"] if not (is_filtered and is_status_update(change))]
    shown = kept[: limit or None]
    covered = shown if len(shown) < len(kept) else found["items"]
    paging = {"more": found["more"] or len(shown) < len(kept), "next": covered[-1]["revision"] if covered else 0}
    # The journal rejects a query for one forbidden kind, but leaves such kinds out of a query for all.
    everything = {"verb": "list", "group": "*", "resource": "*", "namespace": params.segment("namespace")}
    is_restricted = not (shown or params.text("resource") or await is_allowed(cluster, everything))
    return found | paging | {"items": list(map(_with_texts, shown)), "isRestricted": is_restricted}


async def states(cluster: Cluster, params: Params) -> Object:
    """An object before and after one write, as YAML."""
    revision = params.number("revision")
    found = await reading.changes(
        cluster.client, *_selection(params), after=max(revision - 1, 0), before=revision + 1, detail="states"
    )
    if not found["items"]:
        raise NotFound(Message(t"revision {revision} is no longer in the journal"))
    return {side: yaml_of(found["items"][0][side]) for side in ("before", "after")}


async def journey(cluster: Cluster, params: Params) -> Object:
    try:
        found = await journey_of(cluster.client, params.segment("namespace"), params.number("revision"))
    except LookupError as error:
        raise NotFound(str(error)) from error
    return found | {"steps": [step | {"change": _with_texts(step["change"])} for step in found["steps"]]}


async def moment(cluster: Cluster, params: Params) -> Object:
    """A namespace at a revision, as rows."""
    namespace = params.segment("namespace", required=True)
    found = await reading.snapshot(cluster.client, namespace, revision=params.number("revision"))
    items = [{"apiVersion": o["apiVersion"], "kind": o["kind"], "row": row_of(o, _cells(o))} for o in found["items"]]
    return found | {"items": items}


async def past_object(cluster: Cluster, params: Params) -> Object:
    (namespace, resource, name), revision = _selection(params), params.number("revision")
    found = await reading.snapshot(cluster.client, namespace, revision=revision, resource=resource)
    for obj in found["items"]:
        if name_of(obj) == name:
            return {"text": yaml_of(obj)}
    raise NotFound(Message(t"the journal does not have {resource} {name!r} at revision {revision}"))


async def config_map_uses(cluster: Cluster, params: Params) -> Object:
    """The uses of one ConfigMap, or of all that pods name; those with old values first. Without a namespace, those of
    the whole cluster."""
    chosen = params.segment("name")
    namespace = params.segment("namespace", required=bool(chosen))
    view = View(cluster.client)
    notes = view.notes
    users: defaultdict[ObjectKey, list[Object]] = defaultdict(list)
    for pod in await view.if_allowed(core.POD, namespace) or ():
        for name in {name for plural, _, name in targets_of_pod(pod) if plural == core.CONFIG_MAP.plural}:
            users[ObjectKey(namespace_of(pod), name)].append(pod)
    keys = sorted(key for key in users if key.name not in ("", "kube-root-ca.crt"))
    keys = [ObjectKey(namespace, chosen)] if chosen else keys
    if len(keys) > CONFIG_MAPS_MAX:
        notes.append(
            Message(t"only {CONFIG_MAPS_MAX} of {len(keys)} ConfigMaps were checked: open the others one by one")
        )
    items: list[Object] = []
    for key in keys[:CONFIG_MAPS_MAX]:
        found = await config_map_users(cluster.client, key.namespace, key.name, users[key])
        for use in found["items"]:
            changed = [_describe_key(each) for each in use["keys"]]
            items.append(use | {"namespace": key.namespace, "configMap": key.name, "keys": changed})
        notes += found["notes"]
    items.sort(key=lambda use: _ORDER.index(use["state"]))
    return {"items": items, "notes": [in_all_languages(each) for each in notes]}


def _describe_key(changed: Object) -> Object:
    values = {side: changed[side] for side in ("old", "new") if changed.get(side) is not None}
    return describe_field({"path": changed["key"], **values})


def _with_texts(change: Object) -> Object:
    fields = list(map(describe_field, change.get("changes") or ()))
    return change | {"changes": fields} if fields else change


def _selection(params: Params) -> tuple[str, str, str]:
    return params.segment("namespace"), params.text("resource"), params.text("name")


def _cells(obj: Object) -> list[str]:
    kind = obj["apiVersion"], obj["kind"]
    if kind == ("v1", "Pod"):
        return list(filter(None, (pod_status(obj), node_name(obj))))
    if kind in _WITH_REPLICAS:
        ready = f"{status_of(obj).get('readyReplicas', 0)}/{obj['spec'].get('replicas', 1)}"
        return [ready, *(container.get("image", "") for container in obj["spec"]["template"]["spec"]["containers"])]
    return []
