"""A whole server responds the same with and without its caches, whichever they are."""

import re
from dataclasses import replace

import orjson

from tests.support.apiserver.every_kind import POD, WIDGETS
from tests.support.apiserver.secured_server import DAY_S, secured_cluster
from tests.support.caches import without_caches

TEAM = "/api/v1/namespaces/team"
RANDOM = re.compile(rb"[0-9a-f-]{36,}|(web|kube-api-access)-\w{5}|resourceVersion\W+\d+")
AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
CREATE = {"who": "root", "path": f"{TEAM}/pods", "body": {"metadata": {"generateName": "web-"}, **POD}}
VARIANTS = [
    {"who": "editor"},
    {"who": "viewer"},
    {"path": "/api/v1/namespaces/other/pods"},
    {"path": f"{TEAM}/configmaps"},
    {"path": f"{TEAM}/pods?fieldManager=other"},
    {"body": {"metadata": {"generateName": "web-", "labels": {"a": "b"}}, **POD}},
    {"headers": {"user-agent": "other"}},
    {"headers": {"content-type": "text/plain"}},
]
CHANGES = [
    ("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", WIDGETS),
    ("PATCH", f"{TEAM}/serviceaccounts/default", {"imagePullSecrets": [{"name": "s"}]}),
    ("DELETE", f"{TEAM}/serviceaccounts/app", None),
    ("POST", f"{TEAM}/serviceaccounts", {"metadata": {"name": "app"}}),
    ("DELETE", "/apis/rbac.authorization.k8s.io/v1/namespaces/team/rolebindings/edit", None),
    ("PATCH", TEAM, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}),
    ("DELETE", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com", None),
]


async def send(cluster, who, path, body=None, headers=()):
    request = cluster.request(who, "POST" if body else "GET", path, orjson.dumps(body) if body else b"")
    response = await cluster.server._pipeline(replace(request, headers=request.headers | dict(headers)))
    return who, path, response.status, RANDOM.sub(b"", response.body)


async def probe(cluster):
    requests = [CREATE | each for variant in VARIANTS for each in ({}, variant)]
    requests += [{"who": who, "path": f"{TEAM}/secrets/s"} for who in cluster.identities]
    requests += [
        {"who": "root", "path": path, "headers": {"accept": accept}}
        for path in ("/apis", "/apis/apps", "/apis/apps/v1", "/apis/example.com/v1")
        for accept in ("application/json", "application/yaml", f"{AGGREGATED},application/json")
    ]
    return [await send(cluster, **each) for each in requests]


async def record_responses(folder):
    async with secured_cluster(folder) as cluster:
        responses = await probe(cluster)
        for method, path, body in CHANGES:
            assert (await cluster.ask("root", method, path, body, patch=method == "PATCH")).status < 300
            await cluster.clock.advance(1)
            responses += await probe(cluster)
        cluster.clock.step_wall_clock(400 * DAY_S)
        return responses + await probe(cluster)


async def test_responses_do_not_depend_on_caches(tmp_path):
    cached = await record_responses(tmp_path)
    with without_caches():
        plain = await record_responses(tmp_path)
    for one, other in zip(cached, plain, strict=True):
        assert one == other
    assert {status for _, _, status, _ in cached} >= {200, 201, 401, 403, 404, 415}
