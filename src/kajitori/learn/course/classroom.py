"""Prepares the cluster for a lesson, and cleans up after it. A cluster has one lesson at a time.

A lesson has its own namespace. Lessons run only where all nodes are simulated, so that none starts a container or
disturbs a real workload.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

from kajitori.api.errors import AlreadyExists, BadRequest, Conflict, Forbidden, NotFound, Timeout
from kajitori.api.kinds import apiextensions, core, networking, rbac
from kajitori.api.meta import Object, annotations_of, is_deleting, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.components import OF_NODE, STOPPED, stopped_on
from kajitori.api.objects.ingresses import CONTROLLER
from kajitori.api.objects.machines import SIMULATED
from kajitori.api.well_known import ANNOTATION_DEFAULT_INGRESS_CLASS
from kajitori.api.yaml_documents import editable_yaml, load_yaml
from kajitori.client.discovery import served_kinds
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.learn.course.lesson import Lesson
from kajitori.learn.course.variables import CACHED, ETCD_PATH, etcd_members
from kajitori.sim import behaviour
from kajitori.sim.node import FAILURE
from kajitori.why.facts.rbac import ACCOUNT_PREFIX

LABEL = "kajitori.dev/lesson"
"""Marks what a lesson has created outside its namespace, and the namespace itself."""
PLACEHOLDERS = "kajitori.dev/placeholders"
"""The annotation of a lesson's namespace with its placeholder images, separated by spaces. A run keeps the rule with
which it began, also if the lesson's file changes."""
TAINTS = "kajitori.dev/earlier-taints"
"""The annotation of a lesson's namespace with the keys of the taints that nodes had before it, separated by spaces."""
NODE_PREFIX = "lesson/"
"""Labels and taints of nodes with this prefix are removed after a lesson."""
CRD_GROUP = "lesson.kajitori.dev"
"""The CRDs of this API group are deleted after a lesson."""
WAIT_S, POLL_S = 60.0, 0.1
_CONDITION_TAINTS = "node.kubernetes.io/"
"""The prefix of the taints that a controller sets and removes."""
_INGRESS_CLASS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "IngressClass",
    "metadata": {
        "name": "kajitori",
        "labels": {LABEL: ""},
        "annotations": {ANNOTATION_DEFAULT_INGRESS_CLASS: "true"},
    },
    "spec": {"controller": CONTROLLER},
}


async def missing_for(client: Client, lesson: Lesson) -> str:
    """`nodes`, `etcd`, or "" if the cluster has what the lesson requires."""
    nodes = (await client.list(core.NODE, resource_version=CACHED)).items
    if len(nodes) < lesson.nodes or any(labels_of(node).get(SIMULATED) != "true" for node in nodes):
        return "nodes"
    etcd = await etcd_members(client) if lesson.etcd else None
    return "etcd" if lesson.etcd and not (etcd and etcd["controllable"] and len(etcd["members"]) == lesson.etcd) else ""


async def running(client: Client, lesson: Lesson) -> str:
    """The uid of the lesson's namespace, which identifies one run; empty if there is none."""
    listed = await client.list(core.NAMESPACE, label_selector=f"{LABEL}={lesson.name}", resource_version=CACHED)
    return next((uid_of(each) for each in listed.items if not is_deleting(each)), "")


async def start(client: Client, clock: Clock, lesson: Lesson) -> str:
    """Ends any lesson before it. Returns the run. Raises StatusError and Disconnected."""
    if missing := await missing_for(client, lesson):
        needed = Message(t"{lesson.etcd} etcd members")
        if missing == "nodes":
            needed = Message(t"at least {lesson.nodes} nodes, all simulated")
        problem = Message(t"the lesson {lesson.name} needs a test cluster with {needed}")
        raise BadRequest(problem + Message(": see `kajitori test --help`"))
    kinds = {(each.api_version, each.kind): each for each in await served_kinds(client) if each.namespaced}
    for obj in lesson.setup:
        if (obj["apiVersion"], obj["kind"]) not in kinds:
            raise BadRequest(
                Message(t"{lesson.file}: setup: {obj['kind']} in {obj['apiVersion']} is no namespaced kind")
            )
    await clean_up(client)
    await _start_components(client)
    name = lesson.namespace

    async def is_gone() -> bool:
        with suppress(NotFound):
            if not is_deleting(await client.get(core.NAMESPACE, name)):
                raise Conflict(Message(t"the namespace {name} exists, and is not that of a lesson: delete it first"))
            return False
        return True

    async def has_account() -> bool:
        return bool((await client.list(core.SERVICE_ACCOUNT, name, limit=1)).items)

    await until(
        clock,
        is_gone,
        Message(t"the namespace {name} is still being deleted: see `kajitori why namespace/{name}`"),
    )
    annotations = {} if lesson.placeholders is None else {PLACEHOLDERS: " ".join(lesson.placeholders)}
    nodes = (await client.list(core.NODE)).items
    annotations[TAINTS] = " ".join(sorted({each["key"] for node in nodes for each in node["spec"].get("taints") or ()}))
    metadata = {"name": name, "labels": {LABEL: lesson.name}, "annotations": annotations}
    namespace = await client.create(core.NAMESPACE, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    await _set_rules(client, [name], [rule | {"namespace": name} for rule in lesson.pod_rules])
    if not (await client.list(networking.INGRESS_CLASS)).items:
        with suppress(AlreadyExists):
            await client.create(networking.INGRESS_CLASS, _INGRESS_CLASS)
    await until(
        clock,
        has_account,
        Message(t"the namespace {name} gets no ServiceAccount: check the controller manager"),
    )
    for obj in lesson.setup:
        await client.create(kinds[obj["apiVersion"], obj["kind"]], obj, name)
    return uid_of(namespace)


async def clean_up(client: Client) -> None:
    """Does nothing if no lesson runs. Raises StatusError and Disconnected."""
    listed = await client.list(core.NAMESPACE, label_selector=LABEL, resource_version=CACHED)
    namespaces = [each for each in listed.items if not is_deleting(each)]
    if not (names := [name_of(each) for each in namespaces]):
        return
    await _start_etcd(client)
    await _start_components(client)
    for node in (await client.list(core.NODE, label_selector=f"{SIMULATED}=true")).items:
        if patch := _restoring(node, namespaces[0]):
            await client.patch(core.NODE, name_of(node), patch)
    await client.delete_collection(networking.INGRESS_CLASS, label_selector=LABEL)
    await _delete_crds(client)
    for namespace in namespaces:
        await _revoke_permissions(client, namespace)
    await _set_rules(client, names, [])
    for name in names:
        with suppress(NotFound):
            # The namespace controller waits for some seconds, during which the objects would still take part.
            await client.delete_collection(networking.INGRESS, name)
            await client.delete(core.NAMESPACE, name)


async def _delete_crds(client: Client) -> None:
    for crd in (await client.list(apiextensions.CUSTOM_RESOURCE_DEFINITION)).items:
        if crd["spec"]["group"] == CRD_GROUP:
            with suppress(NotFound):
                await client.delete(apiextensions.CUSTOM_RESOURCE_DEFINITION, name_of(crd), uid=uid_of(crd))


async def _revoke_permissions(client: Client, namespace: Object) -> None:
    """Removes the lesson's ServiceAccounts from the bindings that were created during it. A binding names them only by
    their namespace, so it would also apply to the next run."""
    for kind in (rbac.CLUSTER_ROLE_BINDING, rbac.ROLE_BINDING):
        for binding in (await client.list(kind)).items:
            is_earlier = binding["metadata"]["creationTimestamp"] < namespace["metadata"]["creationTimestamp"]
            subjects = binding.get("subjects") or []
            kept = [each for each in subjects if not _is_account_of(each, name_of(namespace))]
            if is_earlier or kept == subjects:
                continue
            with suppress(NotFound):
                if kept:
                    await client.update(kind, binding | {"subjects": kept})
                else:
                    await client.delete(kind, name_of(binding), namespace_of(binding) or None, uid=uid_of(binding))


def _is_account_of(subject: Object, namespace: str) -> bool:
    if subject["kind"] == "ServiceAccount":
        return bool(subject.get("namespace") == namespace)
    name: str = subject["name"]
    return name == f"system:serviceaccounts:{namespace}" or name.startswith(f"{ACCOUNT_PREFIX}{namespace}:")


async def _start_components(client: Client) -> None:
    """Starts the playground's components and nodes that the learner has stopped."""
    for node in (await client.list(core.NODE, label_selector=f"{SIMULATED}=true")).items:
        if annotations := {FAILURE if each in OF_NODE else STOPPED: None for each in stopped_on(node)}:
            await client.patch(core.NODE, name_of(node), {"metadata": {"annotations": annotations}})


async def _start_etcd(client: Client) -> None:
    """Starts the members of a test cluster that the learner has stopped."""
    with suppress(Forbidden):
        etcd = await etcd_members(client)
        for member in etcd["members"] if etcd and etcd["controllable"] else ():
            await client.raw("POST", f"{ETCD_PATH}/{member['name']}/start")


def _is_taint_of_lesson(taint: Object, namespace: Object) -> bool:
    """A mistyped taint lacks the prefix, but would keep the pods of all later lessons from its node."""
    earlier = annotations_of(namespace).get(TAINTS)
    is_new = earlier is not None and taint["key"] not in earlier.split()
    is_obstacle = taint["effect"] != "PreferNoSchedule" and not taint["key"].startswith(_CONDITION_TAINTS)
    return taint["key"].startswith(NODE_PREFIX) or (is_new and is_obstacle)


def _restoring(node: Object, namespace: Object) -> Object | None:
    """The merge patch that recovers and uncordons a node, and removes the labels and taints of lessons."""
    labels = {key: None for key in labels_of(node) if key.startswith(NODE_PREFIX)}
    taints = node["spec"].get("taints") or []
    kept = [each for each in taints if not _is_taint_of_lesson(each, namespace)]
    if not (labels or kept != taints or node["spec"].get("unschedulable") or FAILURE in annotations_of(node)):
        return None
    spec = {"unschedulable": None} | ({"taints": kept} if kept != taints else {})
    return {"metadata": {"labels": labels, "annotations": {FAILURE: None}}, "spec": spec}


async def _set_rules(client: Client, namespaces: Sequence[str], rules: Sequence[Object]) -> None:
    """Replaces the rules for the simulated pods of these namespaces, and keeps all others."""
    metadata = {"name": behaviour.NAME, "namespace": behaviour.NAMESPACE}
    config_map: Object = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}
    with suppress(NotFound):
        config_map = await client.get(core.CONFIG_MAP, behaviour.NAME, behaviour.NAMESPACE)
    data = config_map.get("data") or {}
    before = (load_yaml(data.get(behaviour.KEY, "")) or {}).get("pods") or []
    after = [*rules, *(each for each in before if each.get("namespace") not in namespaces)]
    if after != before:
        changed = config_map | {"data": data | {behaviour.KEY: editable_yaml({"pods": after})}}
        await (client.update if uid_of(config_map) else client.create)(core.CONFIG_MAP, changed)


async def until(clock: Clock, holds: Callable[[], Awaitable[bool]], problem: str) -> None:
    """Raises Timeout with the `problem` after WAIT_S."""
    until_s = clock.monotonic() + WAIT_S
    while not await holds():
        if clock.monotonic() > until_s:
            raise Timeout(problem)
        await clock.sleep(POLL_S)
