"""Reads single objects, and lists the kinds."""

import re
from dataclasses import replace

from kajitori.api.meta import Object, annotations_of, controller_uid_of, uid_of, without_managed_fields
from kajitori.api.redaction import redacted
from kajitori.api.selectors import from_label_selector, from_label_set
from kajitori.api.well_known import ANNOTATION_REVISION
from kajitori.client.discovery import served_kinds
from kajitori.client.kinds import to_kind
from kajitori.dashboard.capacity import limits_of
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.health import health_of
from kajitori.dashboard.params import Params, Target

_SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z])")


async def kinds(cluster: Cluster, _: Params) -> list[Object]:
    """Every kind that can be listed, in its preferred version."""
    return [
        {
            "apiVersion": each.api_version,
            "group": each.group,
            "kind": each.kind,
            "plural": each.plural,
            "namespaced": each.namespaced,
            "names": sorted(to_kind(each).names),
            "verbs": sorted(each.verbs),
        }
        for each in await served_kinds(cluster.client)
        if "list" in each.verbs
    ]


async def description(cluster: Cluster, params: Params) -> str:
    """The first two sentences of a kind's schema, for the kinds that the page has no text for."""
    target, kind = Target.of(params), params.text("kind")
    document = await cluster.json(f"/openapi/v3{target.root}")
    for schema in document["components"]["schemas"].values():
        if [each["kind"] for each in schema.get("x-kubernetes-group-version-kind", ())] == [kind]:
            return " ".join(_SENTENCE_END.split(" ".join(schema.get("description", "").split()))[:2])
    return ""


async def read(cluster: Cluster, params: Params) -> Object:
    obj = await cluster.json(Target.of(params, named=True).path())
    facts = {"health": health_of(obj), "selector": pod_selector(obj), "limits": limits_of(obj)}
    return {"object": redacted(without_managed_fields(obj)), **facts}


async def revisions(cluster: Cluster, params: Params) -> list[Object]:
    """The revisions to which a Deployment, StatefulSet or DaemonSet can be rolled back, the newest first."""
    target = Target.of(params, named=True)
    owner = await cluster.json(target.path())
    plural = "replicasets" if target.plural == "deployments" else "controllerrevisions"
    listed = await cluster.json(replace(target, plural=plural, name="").path(labelSelector=pod_selector(owner)))
    found = []
    for each in listed["items"] or ():
        if controller_uid_of(each) == uid_of(owner):
            template = each.get("data", each)["spec"]["template"]
            number = each.get("revision") or annotations_of(each).get(ANNOTATION_REVISION, "")
            images = [container.get("image", "") for container in template["spec"]["containers"]]
            if str(number).isdecimal():
                found.append({"revision": int(number), "images": images, "time": each["metadata"]["creationTimestamp"]})
    return sorted(found, key=lambda each: -each["revision"])


def pod_selector(obj: Object) -> str:
    """The label selector for the pods of a workload or Service; empty if it has none."""
    spec = obj.get("spec")
    if not isinstance(spec, dict) or not isinstance(selector := spec.get("selector"), dict):
        return ""
    if obj["apiVersion"] == "v1":
        return str(from_label_set(selector))
    return str(from_label_selector(selector)) if obj["apiVersion"] in ("apps/v1", "batch/v1", "policy/v1") else ""
