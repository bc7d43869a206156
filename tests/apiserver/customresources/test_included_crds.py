"""CRDs that come with the cluster: the Gateway API's."""

import copy
from typing import Any

import pytest

from kajitori.api.errors import AlreadyExists, Invalid
from kajitori.api.gateway import kinds
from kajitori.api.gateway.definitions import GATEWAY_CLASS, definitions
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION as CRD
from kajitori.api.meta import Object, condition_is
from kajitori.apiserver.authz.ingress import IngressAuthorizer
from kajitori.apiserver.requests.interfaces import Attributes, User, Verdict
from kajitori.client.interface import PatchType
from tests.support.apiserver.included_crds import alpha_release, plane_with_crds


def route(**rule: Any) -> Object:
    meta = {"name": "web", "namespace": "default"}
    spec = {"parentRefs": [{"name": "gateway"}], "rules": [rule]}
    return {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": meta, "spec": spec}


def gateway(*listeners: Object) -> Object:
    meta = {"name": "gateway", "namespace": "default"}
    spec = {"gatewayClassName": "kajitori", "listeners": list(listeners)}
    return {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": meta, "spec": spec}


HTTP = {"name": "http", "protocol": "HTTP", "port": 80}
WEB = {"name": "web", "port": 80}
TO_PATH = {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/"}
REWRITE = {"type": "URLRewrite", "urlRewrite": {"path": TO_PATH}}
SECURE = {"name": "s", "protocol": "HTTPS", "port": 443, "tls": {"certificateRefs": [{"name": "t"}]}}


async def test_every_kind_is_served_and_its_defaults_are_filled_in() -> None:
    async with plane_with_crds() as (plane, _):
        for found in (await plane.client.list(CRD)).items:
            assert condition_is(found, "Established"), found["status"]
            assert condition_is(found, "KubernetesAPIApprovalPolicyConformant"), found["status"]
        assert len((await plane.client.list(CRD)).items) == len(kinds.EVERY)
        made = await plane.client.create(kinds.GATEWAY, gateway(HTTP))
        assert made["spec"]["listeners"][0]["allowedRoutes"] == {"namespaces": {"from": "Same"}}
        assert [c["type"] for c in made["status"]["conditions"]] == ["Accepted", "Programmed"]
        made = await plane.client.create(kinds.HTTP_ROUTE, route(backendRefs=[WEB]))
        assert made["spec"]["rules"][0]["matches"] == [{"path": {"type": "PathPrefix", "value": "/"}}]


GOOD = [
    route(backendRefs=[WEB], timeouts={"request": "10s", "backendRequest": "2s"}),
    route(matches=[{"path": {"type": "Exact", "value": "/a~b(c)'%20"}}], backendRefs=[WEB]),
    route(matches=[{"path": {"type": "RegularExpression", "value": "//[a"}}]),
    route(matches=[{"path": {"value": "/a"}}], filters=[REWRITE], backendRefs=[WEB]),
    gateway(HTTP, SECURE, {"name": "t", "protocol": "TCP", "port": 90}),
    gateway({**SECURE, "protocol": "TLS", "tls": {"mode": "Passthrough"}}),
]
BAD = {
    "backendRequest": route(backendRefs=[WEB], timeouts={"request": "1s", "backendRequest": "2s"}),
    "a path must not contain //": route(matches=[{"path": {"value": "/a//b"}}]),
    "a path must begin with /": route(matches=[{"path": {"value": "a"}}]),
    "need percent-encoding": route(matches=[{"path": {"value": "/ä"}}]),
    "a Service reference requires a port": route(backendRefs=[{"name": "web"}]),
    "exactly one match": route(matches=[{}, {"path": {"value": "/a"}}], filters=[REWRITE], backendRefs=[WEB]),
    "must not have backendRefs": route(filters=[{"type": "RequestRedirect", "requestRedirect": {}}], backendRefs=[WEB]),
    "cors must be specified if and only if type is CORS": route(filters=[{"type": "CORS"}]),
    "only one filter of type URLRewrite": route(
        matches=[{"path": {"value": "/a"}}], filters=[REWRITE, REWRITE], backendRefs=[WEB]
    ),
    "tls must not be specified for HTTP": gateway({**HTTP, "tls": {"certificateRefs": [{"name": "t"}]}}),
    "must differ": gateway(HTTP, {**HTTP, "name": "again"}),
    "requires certificateRefs": gateway({**SECURE, "tls": {}}),
    "tls.mode": gateway({**SECURE, "tls": {"mode": "Passthrough"}}),
}


async def test_valid_documents_are_accepted_and_invalid_ones_rejected() -> None:
    async with plane_with_crds() as (plane, _):
        for number, document in enumerate(GOOD):
            document = {**document, "metadata": {**document["metadata"], "name": f"good-{number}"}}
            await plane.client.create(plane.resource(document), copy.deepcopy(document))
        for reason, document in BAD.items():
            with pytest.raises(Invalid, match=reason):
                await plane.client.create(plane.resource(document), copy.deepcopy(document))


async def test_crd_changed_by_a_user_is_not_overwritten() -> None:
    async with plane_with_crds() as (plane, custom):
        newer = [copy.deepcopy(found) for found in definitions()]
        for definition in newer:
            definition["spec"]["names"]["categories"] = ["newer"]
        first, second = (found["metadata"]["name"] for found in newer[:2])
        own = {"spec": {"names": {"categories": ["mine"]}}}
        await plane.client.patch(CRD, first, own, patch_type=PatchType.MERGE)
        await custom.include(newer)
        assert (await plane.client.get(CRD, first))["spec"]["names"]["categories"] == ["mine"]
        assert (await plane.client.get(CRD, second))["spec"]["names"]["categories"] == ["newer"]


async def test_joined_node_reads_objects_that_gateways_may_reference() -> None:
    async with plane_with_crds() as (plane, _):
        authorizer = IngressAuthorizer(plane.server.objects, plane.registry)
        node = User("system:node:n1", ("system:nodes", "system:authenticated"))

        def may(resource: str, name: str, namespace: str = "default") -> bool:
            asked = Attributes(node, "watch", "", "v1", resource, namespace=namespace, name=name)
            return authorizer.authorize(asked)[0] is Verdict.ALLOW

        assert not may("secrets", "site")
        tls = {"certificateRefs": [{"name": "site"}, {"name": "far", "namespace": "other"}]}
        made = gateway({"name": "https", "protocol": "HTTPS", "port": 443, "tls": tls})
        ca = {"group": "", "kind": "ConfigMap", "name": "people"}
        made["spec"]["tls"] = {"frontend": {"default": {"validation": {"caCertificateRefs": [ca]}}}}
        await plane.client.create(kinds.GATEWAY, made)
        await plane.client.create(kinds.GATEWAY_CLASS, GATEWAY_CLASS)
        await plane.virtual.advance(1)
        assert may("secrets", "site")
        assert may("configmaps", "people")
        for resource, name, namespace in (
            ("secrets", "people", "default"),
            ("configmaps", "site", "default"),
            ("secrets", "far", "default"),
            ("secrets", "far", "other"),
            ("secrets", "site", "other"),
            ("secrets", "", "default"),
        ):
            assert not may(resource, name, namespace)

        async def grant(name: str, namespace: str, source: str, kind: str, only: str = "") -> None:
            target = {"group": "", "kind": kind} | ({"name": only} if only else {})
            spec = {"from": [{"group": kinds.GROUP, "kind": source, "namespace": namespace}], "to": [target]}
            head = {"apiVersion": kinds.REFERENCE_GRANT.api_version, "kind": kinds.REFERENCE_GRANT.kind}
            document = {**head, "metadata": {"name": name, "namespace": "other"}, "spec": spec}
            await plane.client.create(kinds.REFERENCE_GRANT, document)
            await plane.virtual.advance(1)

        for name, *wrong in (
            ("from-elsewhere", "third", "Gateway", "Secret"),
            ("for-others", "default", "ListenerSet", "Secret"),
            ("to-services", "default", "Gateway", "Service"),
            ("to-one", "default", "Gateway", "Secret", "near"),
        ):
            await grant(name, *wrong)
            assert not may("secrets", "far", "other"), name
        await grant("right", "default", "Gateway", "Secret", "far")
        assert may("secrets", "far", "other")
        assert not may("secrets", "near", "other"), "no Gateway names it"
        assert not may("configmaps", "far", "other")
        await plane.client.delete(kinds.REFERENCE_GRANT, "right", "other")
        await plane.virtual.advance(1)
        assert not may("secrets", "far", "other")


@pytest.mark.parametrize(
    ("controller", "verdict"),
    [
        (kinds.CONTROLLER, Verdict.ALLOW),
        ("example.com/other", Verdict.NO_OPINION),
        (None, Verdict.NO_OPINION),
    ],
)
async def test_joined_node_reads_only_the_secrets_of_served_gateways(controller, verdict) -> None:
    async with plane_with_crds() as (plane, _):
        authorizer = IngressAuthorizer(plane.server.objects, plane.registry)
        if controller:
            await plane.client.create(kinds.GATEWAY_CLASS, GATEWAY_CLASS | {"spec": {"controllerName": controller}})
        await plane.client.create(kinds.GATEWAY, gateway(SECURE))
        for parent in ("gateway", "missing"):
            listener = SECURE | {"tls": {"certificateRefs": [{"name": f"of-{parent}"}]}}
            head = {"apiVersion": kinds.LISTENER_SET.api_version, "kind": kinds.LISTENER_SET.kind}
            spec = {"parentRef": {"name": parent}, "listeners": [listener]}
            document = {**head, "metadata": {"name": parent, "namespace": "default"}, "spec": spec}
            await plane.client.create(kinds.LISTENER_SET, document)
        await plane.virtual.advance(1)
        node = User("system:node:n1", ("system:nodes",))
        for name, expected in {"t": verdict, "of-gateway": verdict, "of-missing": Verdict.NO_OPINION}.items():
            asked = Attributes(node, "get", "", "v1", "secrets", namespace="default", name=name)
            assert authorizer.authorize(asked)[0] is expected, name


@pytest.mark.parametrize("patch_type", [PatchType.APPLY, PatchType.MERGE, None])
async def test_another_release_replaces_a_crd_unless_objects_would_be_lost(patch_type) -> None:
    async with plane_with_crds() as (plane, custom):

        def install(crd):
            if patch_type is None:
                return plane.client.create(CRD, crd)
            return plane.client.patch(CRD, crd["metadata"]["name"], crd, patch_type=patch_type, field_manager="user")

        # Earlier releases stored these CRDs without managers.
        await plane.client.patch(CRD, kinds.TCP_ROUTE.qualified_name, {"metadata": {"managedFields": [{}]}})
        await custom.include(definitions())
        for kind in (kinds.TLS_ROUTE, kinds.TCP_ROUTE):
            await install(alpha_release(kind))
            await custom.include(definitions())
            assert (await plane.client.get(CRD, kind.qualified_name))["status"]["storedVersions"] == ["v1alpha2"]
            assert (await plane.client.list(kinds.earlier_version(kind))).items == []
            with pytest.raises(AlreadyExists):
                await plane.client.create(CRD, alpha_release(kind))
        made = await plane.client.create(kinds.HTTP_ROUTE, route(backendRefs=[WEB]))
        with pytest.raises(Invalid, match="objects are stored in v1"):
            await install(alpha_release(kinds.HTTP_ROUTE))
        assert await plane.client.get(kinds.HTTP_ROUTE, "web", "default") == made
