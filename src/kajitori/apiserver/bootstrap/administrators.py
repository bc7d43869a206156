"""Binds the administrators' group to cluster-admin, once. Unlike membership in system:masters, this can be revoked."""

from contextlib import suppress

from kajitori.api.errors import AlreadyExists
from kajitori.api.kinds import core, rbac
from kajitori.api.meta import Object, annotations_of
from kajitori.api.well_known import ANNOTATION_ADMINISTRATORS_BOUND
from kajitori.apiserver.requests.interfaces import Objects

_HOME = "kube-system"


async def bind_administrators(objects: Objects, group: str) -> None:
    """Creates the binding. An annotation on the namespace kube-system records this, so that a binding deleted later
    stays deleted."""
    if annotations_of(await objects.get(core.NAMESPACE, _HOME)).get(ANNOTATION_ADMINISTRATORS_BOUND) == group:
        return
    role = {"apiGroup": rbac.ROLE.group, "kind": "ClusterRole", "name": "cluster-admin"}
    subjects = [{"apiGroup": rbac.ROLE.group, "kind": "Group", "name": group}]
    with suppress(AlreadyExists):
        binding = {"metadata": {"name": group}, "roleRef": role, "subjects": subjects}
        await objects.create(rbac.CLUSTER_ROLE_BINDING, binding)

    def remember(namespace: Object) -> Object:
        annotations = {**annotations_of(namespace), ANNOTATION_ADMINISTRATORS_BOUND: group}
        return {**namespace, "metadata": {**namespace["metadata"], "annotations": annotations}}

    await objects.update(core.NAMESPACE, _HOME, "", remember)
