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
from tests.support.apiserver.secured_server import World, within

Body = dict[str, Any]
Change = Callable[[World], Awaitable[None]]

HOME = "/api/v1/namespaces/team"
PODS = f"{HOME}/pods"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
OWN = ("name", "uid", "resourceVersion", "creationTimestamp")


def pod(metadata: Body | None = None, **spec: Any) -> Body:
    containers = [{"name": "c", "image": "i"}]
    return {"metadata": {"generateName": "p-", **(metadata or {})}, "spec": {"containers": containers, **spec}}


async def create(world: World, path: str, body: Body, who: str = "root") -> Response:
    await world.clock.settle()  # so that memory has all earlier writes
    return await world.ask(who, "POST", path, body)


def seen(response: Response) -> Any:
    """Returns all that the client learns, without the parts that each object has for itself."""
    document = orjson.loads(response.body)
    own = [document["metadata"].get(field) or "-" for field in OWN]
    text = re.sub(r"\b[px]-[a-z0-9]{5}\b", "", orjson.dumps(document).decode())
    for value in own:
        text = text.replace(f'"{value}"', '""')
    return response.status, text, [value for name, value in response.headers if name.lower() == "warning"]


async def copied_and_long(world: World, path: str, body: Body, who: str = "root") -> tuple[Any, Any]:
    """The response that the server gives after equal creates, and the one that it gives without any memory."""
    copied = await create(world, path, body, who)
    world.server.backend.copies = Copies()
    return seen(copied), seen(await create(world, path, body, who))


async def label_namespace(world: World, **labels: str) -> None:
    named = {f"pod-security.kubernetes.io/{key}": value for key, value in labels.items()}
    change = {"metadata": {"labels": named}}
    assert (await world.ask("root", "PATCH", HOME, change, patch=True)).status == 200


async def enforce(world: World) -> None:
    await label_namespace(world, enforce="restricted")


async def warn(world: World) -> None:
    await label_namespace(world, warn="restricted")


async def hook(world: World) -> None:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    client = {"url": "https://127.0.0.1:1/"}
    webhook = {"name": "a.b.c", "rules": [rule], "clientConfig": client, "sideEffects": "None"}
    body = {"metadata": {"name": "w"}, "webhooks": [{**webhook, "admissionReviewVersions": ["v1"]}]}
    path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    await world.make(path, {**body, "webhooks": [{**body["webhooks"][0], "matchConditions": NEVER}]})


NEVER = [{"name": "broken", "expression": "object.spec.nothing == 'x'"}]
"""A condition that fails, so that the webhook rejects without being called."""


async def move_node(world: World) -> None:
    change = {"metadata": {"labels": {"topology.kubernetes.io/zone": "z"}}}
    assert (await world.ask("root", "PATCH", "/api/v1/nodes/node-1", change, patch=True)).status == 200


async def add_overhead(world: World) -> None:
    path = "/apis/node.k8s.io/v1/runtimeclasses"
    assert (await world.ask("root", "DELETE", f"{path}/slow")).status == 200
    await world.make(path, {"metadata": {"name": "slow"}, "handler": "h", "overhead": {"podFixed": {"cpu": "1"}}})


async def forget_account(world: World) -> None:
    assert (await world.ask("root", "DELETE", f"{HOME}/serviceaccounts/app")).status == 200


async def add_quota(world: World) -> None:
    await world.make(f"{HOME}/resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"pods": "1"}}})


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
def test_a_changed_object_has_the_same_effect_as_without_copies(tmp_path: Path, change: Change, body: Body) -> None:
    async def scenario(world: World) -> None:
        await world.make("/apis/node.k8s.io/v1/runtimeclasses", {"metadata": {"name": "slow"}, "handler": "h"})
        before = [seen(await create(world, PODS, body)) for _ in range(2)]
        assert before[0] == before[1]
        await change(world)
        copied, long = await copied_and_long(world, PODS, body)
        assert copied == long != before[0]

    within(tmp_path, scenario)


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
def test_options_count_though_the_body_is_equal(tmp_path: Path, query: str) -> None:
    body = pod(strange="field")

    async def scenario(world: World) -> None:
        for _ in range(2):
            assert (await create(world, f"{PODS}?fieldValidation=Ignore", body)).status == 201
        for _ in range(2):
            copied, long = await copied_and_long(world, f"{PODS}?{query}", body)
            assert copied == long

    within(tmp_path, scenario)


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
def test_copies_of_other_kinds(tmp_path: Path, path: str, body: Body) -> None:
    async def scenario(world: World) -> None:
        named = {"metadata": {"generateName": "x-"}, **body}
        for _ in range(2):
            assert (await create(world, path, named)).status == 201
        copied, long = await copied_and_long(world, path, named)
        assert copied == long

    within(tmp_path, scenario)


def test_each_copy_of_a_service_has_its_own_address_and_port(tmp_path: Path) -> None:
    body = {"metadata": {"generateName": "s-"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}

    async def scenario(world: World) -> None:
        made = [orjson.loads((await create(world, f"{HOME}/services", body)).body)["spec"] for _ in range(3)]
        assert len({spec["clusterIP"] for spec in made}) == len({spec["ports"][0]["nodePort"] for spec in made}) == 3

    within(tmp_path, scenario)


def test_a_lost_right_counts_though_the_body_is_equal(tmp_path: Path) -> None:
    role = {"rules": [{"verbs": ["get"], "apiGroups": [""], "resources": ["secrets"]}]}
    body = {"metadata": {"generateName": "r-"}, **role}

    async def scenario(world: World) -> None:
        for _ in range(2):
            assert (await create(world, f"{RBAC}/namespaces/team/roles", body, "admin")).status == 201
        for _ in range(2):  # an editor may not make roles, and nobody one with more permissions than his own
            assert (await create(world, f"{RBAC}/namespaces/team/roles", body, "editor")).status == 403
            assert (await create(world, PODS, pod(), "editor")).status == 201
        assert (await world.ask("root", "DELETE", f"{RBAC}/namespaces/team/rolebindings/edit")).status == 200
        assert (await create(world, PODS, pod(), "editor")).status == 403

    within(tmp_path, scenario)


def test_the_right_to_block_an_owner_is_asked_for_each_time(tmp_path: Path) -> None:
    """OwnerReferencesPermissionEnforcement is off by default."""

    async def scenario(world: World) -> None:
        chain = cast(Chain, world.server.backend.admission[0])
        world.server.backend.admission = [chain.configured(["OwnerReferencesPermissionEnforcement"], [])]
        rule = {"verbs": ["update"], "apiGroups": [""], "resources": ["pods/finalizers"]}
        await world.make(f"{RBAC}/namespaces/team/roles", {"metadata": {"name": "block"}, "rules": [rule]})
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "block"}
        subject = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "editor"}
        binding = {"metadata": {"name": "block"}, "roleRef": reference, "subjects": [subject]}
        await world.make(f"{RBAC}/namespaces/team/rolebindings", binding)
        owner = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "u", "blockOwnerDeletion": True}
        body = pod({"ownerReferences": [owner]})
        for _ in range(2):
            assert (await create(world, PODS, body, "editor")).status == 201
        assert (await world.ask("root", "DELETE", f"{RBAC}/namespaces/team/rolebindings/block")).status == 200
        assert (await create(world, PODS, body, "editor")).status == 403

    within(tmp_path, scenario)


def test_the_memory_has_a_bound(tmp_path: Path) -> None:
    """Every part of a request that is kept counts, and not only its body."""

    async def scenario(world: World) -> None:
        copies = world.server.backend.copies = Copies()
        await create(world, f"{PODS}?x={'x' * 10_000}", pod())
        await create(world, PODS, pod({"annotations": {"a": "x" * 10_000}}))
        assert not len(copies)
        await create(world, PODS, pod())
        assert len(copies) == 1

    within(tmp_path, scenario)
