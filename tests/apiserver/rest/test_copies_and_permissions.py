"""The user, his permissions, the options and other objects have the same effect on a copy as on any other create."""

import re
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, cast

import orjson
import pytest

from kajitori.apiserver.admission.plugin import Chain
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.rest.copies import Copies
from tests.support.apiserver.secured_server import SecuredCluster, secured_cluster

Body = dict[str, Any]
Change = Callable[[SecuredCluster], Awaitable[None]]

HOME = "/api/v1/namespaces/team"
PODS = f"{HOME}/pods"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
OWN = ("name", "uid", "resourceVersion", "creationTimestamp")


def pod(metadata: Body | None = None, **spec: Any) -> Body:
    containers = [{"name": "c", "image": "i"}]
    return {"metadata": {"generateName": "p-", **(metadata or {})}, "spec": {"containers": containers, **spec}}


async def create(cluster: SecuredCluster, path: str, body: Body, who: str = "root") -> Response:
    await cluster.clock.settle()  # so that memory has all earlier writes
    return await cluster.ask(who, "POST", path, body)


def seen(response: Response) -> Any:
    """Returns all that the client learns, without the parts that each object has for itself."""
    document = orjson.loads(response.body)
    own = [document["metadata"].get(field) or "-" for field in OWN]
    text = re.sub(r"\b[px]-[a-z0-9]{5}\b", "", orjson.dumps(document).decode())
    for value in own:
        text = text.replace(f'"{value}"', '""')
    return response.status, text, [value for name, value in response.headers if name.lower() == "warning"]


async def copied_and_long(cluster: SecuredCluster, path: str, body: Body, who: str = "root") -> tuple[Any, Any]:
    """The response that the server gives after equal creates, and the one that it gives without any memory."""
    copied = await create(cluster, path, body, who)
    cluster.server.backend.copies = Copies()
    return seen(copied), seen(await create(cluster, path, body, who))


async def label_namespace(cluster: SecuredCluster, **labels: str) -> None:
    named = {f"pod-security.kubernetes.io/{key}": value for key, value in labels.items()}
    change = {"metadata": {"labels": named}}
    assert (await cluster.ask("root", "PATCH", HOME, change, patch=True)).status == 200


async def enforce(cluster: SecuredCluster) -> None:
    await label_namespace(cluster, enforce="restricted")


async def warn(cluster: SecuredCluster) -> None:
    await label_namespace(cluster, warn="restricted")


async def hook(cluster: SecuredCluster) -> None:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    client = {"url": "https://127.0.0.1:1/"}
    webhook = {"name": "a.b.c", "rules": [rule], "clientConfig": client, "sideEffects": "None"}
    body = {"metadata": {"name": "w"}, "webhooks": [{**webhook, "admissionReviewVersions": ["v1"]}]}
    path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    await cluster.make(path, {**body, "webhooks": [{**body["webhooks"][0], "matchConditions": NEVER}]})


NEVER = [{"name": "broken", "expression": "object.spec.nothing == 'x'"}]
"""A condition that fails, so that the webhook rejects without being called."""


async def move_node(cluster: SecuredCluster) -> None:
    change = {"metadata": {"labels": {"topology.kubernetes.io/zone": "z"}}}
    assert (await cluster.ask("root", "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == 200


async def add_overhead(cluster: SecuredCluster) -> None:
    path = "/apis/node.k8s.io/v1/runtimeclasses"
    assert (await cluster.ask("root", "DELETE", f"{path}/slow")).status == 200
    await cluster.make(path, {"metadata": {"name": "slow"}, "handler": "h", "overhead": {"podFixed": {"cpu": "1"}}})


async def forget_account(cluster: SecuredCluster) -> None:
    assert (await cluster.ask("root", "DELETE", f"{HOME}/serviceaccounts/app")).status == 200


async def add_quota(cluster: SecuredCluster) -> None:
    await cluster.make(f"{HOME}/resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"pods": "1"}}})


@pytest.mark.parametrize(
    ("change", "body"),
    [
        (enforce, pod()),
        (warn, pod()),
        (hook, pod()),
        (move_node, pod(nodeName="node-1")),
        (add_overhead, pod(runtimeClassName="slow")),
        (forget_account, pod(serviceAccountName="app")),
        (add_quota, pod()),
    ],
)
async def test_a_changed_object_has_the_same_effect_as_without_copies(
    tmp_path: Path, change: Change, body: Body
) -> None:
    async with secured_cluster(tmp_path) as cluster:
        await cluster.make("/apis/node.k8s.io/v1/runtimeclasses", {"metadata": {"name": "slow"}, "handler": "h"})
        before = [seen(await create(cluster, PODS, body)) for _ in range(2)]
        assert before[0] == before[1]
        await change(cluster)
        copied, long = await copied_and_long(cluster, PODS, body)
        assert copied == long != before[0]


@pytest.mark.parametrize(
    "query",
    [
        "fieldManager=other",
        "fieldValidation=Strict",
        "fieldValidation=Warn",
        "dryRun=All",
        "fieldManager=%01",
        "pretty=1",
    ],
)
async def test_options_count_though_the_body_is_equal(tmp_path: Path, query: str) -> None:
    body = pod(strange="field")

    async with secured_cluster(tmp_path) as cluster:
        for _ in range(2):
            assert (await create(cluster, f"{PODS}?fieldValidation=Ignore", body)).status == 201
        for _ in range(2):
            copied, long = await copied_and_long(cluster, f"{PODS}?{query}", body)
            assert copied == long


@pytest.mark.parametrize(
    ("path", "body"),
    [
        (f"{HOME}/configmaps", {"data": {"a": "b"}}),
        (f"{HOME}/secrets", {"stringData": {"a": "b"}}),
        (f"{HOME}/events", {"involvedObject": {"namespace": "team"}, "reason": "r"}),
        ("/apis/batch/v1/namespaces/team/jobs", {"spec": {"template": {"spec": pod(restartPolicy="Never")["spec"]}}}),
        (
            f"{HOME}/persistentvolumeclaims",
            {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}},
        ),
        ("/api/v1/namespaces", {}),
        (f"{RBAC}/namespaces/team/roles", {"rules": [{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]}),
    ],
)
async def test_copies_of_other_kinds(tmp_path: Path, path: str, body: Body) -> None:
    async with secured_cluster(tmp_path) as cluster:
        named = {"metadata": {"generateName": "x-"}, **body}
        for _ in range(2):
            assert (await create(cluster, path, named)).status == 201
        copied, long = await copied_and_long(cluster, path, named)
        assert copied == long


async def test_each_copy_of_a_service_has_its_own_address_and_port(tmp_path: Path) -> None:
    body = {"metadata": {"generateName": "s-"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}

    async with secured_cluster(tmp_path) as cluster:
        made = [orjson.loads((await create(cluster, f"{HOME}/services", body)).body)["spec"] for _ in range(3)]
        assert len({spec["clusterIP"] for spec in made}) == len({spec["ports"][0]["nodePort"] for spec in made}) == 3


async def test_a_lost_right_counts_though_the_body_is_equal(tmp_path: Path) -> None:
    role = {"rules": [{"verbs": ["get"], "apiGroups": [""], "resources": ["secrets"]}]}
    body = {"metadata": {"generateName": "r-"}, **role}

    async with secured_cluster(tmp_path) as cluster:
        for _ in range(2):
            assert (await create(cluster, f"{RBAC}/namespaces/team/roles", body, "admin")).status == 201
        for _ in range(2):  # an editor may not make roles, and nobody one with more permissions than his own
            assert (await create(cluster, f"{RBAC}/namespaces/team/roles", body, "editor")).status == 403
            assert (await create(cluster, PODS, pod(), "editor")).status == 201
        assert (await cluster.ask("root", "DELETE", f"{RBAC}/namespaces/team/rolebindings/edit")).status == 200
        assert (await create(cluster, PODS, pod(), "editor")).status == 403


async def test_the_right_to_block_an_owner_is_asked_for_each_time(tmp_path: Path) -> None:
    """OwnerReferencesPermissionEnforcement is off by default."""
    async with secured_cluster(tmp_path) as cluster:
        chain = cast(Chain, cluster.server.backend.admission[0])
        cluster.server.backend.admission = [chain.configured(["OwnerReferencesPermissionEnforcement"], [])]
        rule = {"verbs": ["update"], "apiGroups": [""], "resources": ["pods/finalizers"]}
        await cluster.make(f"{RBAC}/namespaces/team/roles", {"metadata": {"name": "block"}, "rules": [rule]})
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "block"}
        subject = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "editor"}
        binding = {"metadata": {"name": "block"}, "roleRef": reference, "subjects": [subject]}
        await cluster.make(f"{RBAC}/namespaces/team/rolebindings", binding)
        owner = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "u", "blockOwnerDeletion": True}
        body = pod({"ownerReferences": [owner]})
        for _ in range(2):
            assert (await create(cluster, PODS, body, "editor")).status == 201
        assert (await cluster.ask("root", "DELETE", f"{RBAC}/namespaces/team/rolebindings/block")).status == 200
        assert (await create(cluster, PODS, body, "editor")).status == 403


async def test_the_memory_has_a_bound(tmp_path: Path) -> None:
    """Every part of a request that is kept counts, and not only its body."""
    async with secured_cluster(tmp_path) as cluster:
        copies = cluster.server.backend.copies = Copies()
        await create(cluster, f"{PODS}?x={'x' * 10_000}", pod())
        await create(cluster, PODS, pod({"annotations": {"a": "x" * 10_000}}))
        assert not len(copies)
        await create(cluster, PODS, pod())
        assert len(copies) == 1
