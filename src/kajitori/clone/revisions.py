"""Keeps rollouts from starting by themselves. A controller starts one if no ReplicaSet or ControllerRevision has its
template: because that kind was not read, or because unknown fields were removed. Hashes are never computed again."""

import copy
from collections import Counter

from kajitori.api.kinds.apps import CONTROLLER_REVISION, DAEMON_SET, DEPLOYMENT, REPLICA_SET, STATEFUL_SET
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, annotations_of, controller_of, labels_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.pods import is_active
from kajitori.api.resource import Resource
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH, LABEL_POD_TEMPLATE_HASH
from kajitori.clone.inventory import Inventory
from kajitori.controllers.daemonset.controller import GENERATION_ANNOTATION, GENERATION_LABEL
from kajitori.controllers.deployment.revisions import by_age, make_replica_set, revision_of, same_template
from kajitori.controllers.history import REVISION_HASH_LABEL, find_current, make_revision, snapshot

EARLIER = "kajitori.dev/earlier-revision"
"""The annotation that tells the template of an old ReplicaSet from the present one, where nothing else does."""
_ADDED = "current revisions of workloads, so that no rollout starts"


def by_controller(inventory: Inventory, resource: Resource) -> dict[str, list[Object]]:
    """Objects by their controller's uid, the oldest first."""
    found: dict[str, list[Object]] = {}
    for obj in by_age(inventory.of(resource)):
        if owner := controller_of(obj):
            found.setdefault(owner["uid"], []).append(obj)
    return found


def match_revisions(inventory: Inventory) -> None:
    pods = by_controller(inventory, POD)
    _add_replica_sets(inventory, pods)
    sets = by_controller(inventory, REPLICA_SET)
    for deployment in inventory.of(DEPLOYMENT):
        equal = [each for each in sets.get(uid_of(deployment), ()) if same_template(deployment, each)]
        for earlier in sorted(equal, key=lambda each: (revision_of(each), -equal.index(each)))[:-1]:
            earlier["spec"]["template"]["metadata"].setdefault("annotations", {})[EARLIER] = name_of(earlier)
            inventory.changed(earlier, "old templates that now equal the current one have an annotation")
    revisions = by_controller(inventory, CONTROLLER_REVISION)
    for resource in (STATEFUL_SET, DAEMON_SET):
        for owner in inventory.of(resource):
            # An owner that its controller has not seen yet is about to roll out in the source too.
            if status_of(owner).get("observedGeneration", 1) >= owner["metadata"]["generation"]:
                past = sorted(revisions.get(uid_of(owner), ()), key=lambda each: each["revision"])
                _match_revision(inventory, owner, past, pods.get(uid_of(owner), []))


def _add_replica_sets(inventory: Inventory, pods: dict[str, list[Object]]) -> None:
    """From the references of their pods. The set with the newest pod counts as the current one."""
    revisions = Counter[str]()
    for own in sorted(pods.values(), key=lambda own: own[-1]["metadata"]["creationTimestamp"]):
        reference, digest = controller_of(own[0]) or {}, labels_of(own[0]).get(LABEL_POD_TEMPLATE_HASH)
        name, namespace = reference["name"], namespace_of(own[0])
        if reference["kind"] != REPLICA_SET.kind or inventory.get(REPLICA_SET, name, namespace) or not digest:
            continue
        deployment = inventory.get(DEPLOYMENT, name.removesuffix(f"-{digest}"), namespace)
        if deployment is not None and not inventory.was_read(REPLICA_SET, namespace):
            revisions[uid_of(deployment)] += 1
            made = make_replica_set(deployment, sum(map(is_active, own)), revisions[uid_of(deployment)])
            made["metadata"] |= {"name": name, "uid": reference["uid"]}
            spec = made["spec"]
            for labels in (made["metadata"]["labels"], spec["selector"]["matchLabels"]):
                labels[LABEL_POD_TEMPLATE_HASH] = digest
            spec["template"]["metadata"]["labels"][LABEL_POD_TEMPLATE_HASH] = digest
            inventory.add(REPLICA_SET, _ADDED, made)


def _match_revision(inventory: Inventory, owner: Object, past: list[Object], pods: list[Object]) -> None:
    is_daemon = owner["kind"] == DAEMON_SET.kind
    if is_daemon:
        current = past[-1] if past else None
        digest = _daemon_hash(owner, pods)
        name = digest and f"{name_of(owner)}-{digest}"
    else:
        name = status_of(owner).get("updateRevision") or ""
        current, digest = next((each for each in past if name_of(each) == name), None), name.rpartition("-")[2]
    if current is not None:
        if find_current(owner, past) is not current:
            current["data"] = snapshot(owner)
            inventory.changed(current, "current revisions have their workload's template as this version reads it")
    elif name and inventory.get(CONTROLLER_REVISION, name, namespace_of(owner)) is None:
        label, number = (
            LABEL_CONTROLLER_REVISION_HASH if is_daemon else REVISION_HASH_LABEL,
            past[-1]["revision"] + 1 if past else 1,
        )
        made = make_revision(copy.deepcopy(owner), number, None, label)
        made["metadata"]["name"], made["metadata"]["labels"][label] = name, digest
        inventory.add(CONTROLLER_REVISION, _ADDED, made)


def _daemon_hash(daemonset: Object, pods: list[Object]) -> str:
    """The hash of the pods with the present template; empty if there are none."""
    status, generation = status_of(daemonset), annotations_of(daemonset).get(GENERATION_ANNOTATION)
    is_updated = status.get("updatedNumberScheduled", 0) >= status.get("currentNumberScheduled", 0)
    current = [pod for pod in pods if is_updated or labels_of(pod).get(GENERATION_LABEL) == generation]
    return labels_of(current[-1]).get(LABEL_CONTROLLER_REVISION_HASH, "") if current else ""
