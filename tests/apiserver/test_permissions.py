"""Users without permission learn nothing: identities x verbs x resources, through the whole server, against
`permissions.txt`.

`+` means that the request passed authorization (it may still fail), `-` that it is forbidden (403), `!` that the user
is not authenticated (401). After an intended change, `python tests/apiserver/test_permissions.py` prints the new table.
"""

import asyncio
import base64
import random
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import orjson
import pytest

from kajitori.api.kinds import core
from kajitori.apiserver.authn.service_accounts import LEEWAY_S
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from tests.support.apiserver import new_objects
from tests.support.apiserver.secured_server import DAY_S, SecuredCluster, binding, secured_cluster

TABLE = Path(__file__).with_name("permissions.txt")


@dataclass(frozen=True)
class Row:
    """A request as the table names it. Writes are dry runs, so that no row affects another."""

    text: str
    method: str
    path: str
    body: Any = None
    patch: bool = False


POD_SPEC = {"spec": {"containers": [{"name": "c", "image": "i"}]}}
NOTE = {"metadata": {"annotations": {"note": "1"}}}


def verbs(title: str, collection: str, name: str, new: dict[str, Any]) -> list[Row]:
    """Every verb on a collection and one of its objects."""
    one, dry = f"{collection}/{name}", "?dryRun=All"
    return [
        Row(f"get {title}", "GET", one),
        Row(f"get {title} that is missing", "GET", f"{collection}/missing"),
        Row(f"list {title}", "GET", collection),
        Row(f"watch {title}", "GET", f"{collection}?watch=true&timeoutSeconds=1"),
        Row(f"create {title}", "POST", collection + dry, {"metadata": {"name": "new"}, **new}),
        Row(f"update {title}", "PUT", one + dry, {"metadata": {"name": name}, **new}),
        Row(f"patch {title}", "PATCH", one + dry, NOTE, patch=True),
        Row(f"delete {title}", "DELETE", one + dry),
        Row(f"deletecollection {title}", "DELETE", collection + dry),
    ]


TEAM, OTHER = "/api/v1/namespaces/team", "/api/v1/namespaces/other"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
CSR = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
AUTHORIZATION = "/apis/authorization.k8s.io/v1"
DRY = "?dryRun=All"
MAY = {"resourceAttributes": {"verb": "get", "resource": "pods", "namespace": "team"}}
ANY_ROLE = {"metadata": {"name": "any"}, "rules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]}
READ_ROLE = {"metadata": {"name": "read"}, "rules": [{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]}
APPROVED = {
    "status": {"conditions": [{"type": "Approved", "status": "True", "reason": "r", "message": "m"}]},
}

ROWS = [
    *verbs("secrets of team", f"{TEAM}/secrets", "s", {}),
    *verbs("secrets of other", f"{OTHER}/secrets", "s", {}),
    Row("list secrets of all", "GET", "/api/v1/secrets"),
    *verbs("configmaps of team", f"{TEAM}/configmaps", "c", {}),
    *verbs("configmaps of other", f"{OTHER}/configmaps", "c", {}),
    *verbs("pods of team", f"{TEAM}/pods", "p", POD_SPEC),
    *verbs("pods of other", f"{OTHER}/pods", "p", POD_SPEC),
    Row("list pods of node-1", "GET", "/api/v1/pods?fieldSelector=spec.nodeName=node-1"),
    Row("watch pods of node-2", "GET", "/api/v1/pods?watch=1&timeoutSeconds=1&fieldSelector=spec.nodeName=node-2"),
    Row("exec into a pod of team", "POST", f"{TEAM}/pods/p/exec?command=id&stdout=1"),
    Row("exec into a pod of team (GET)", "GET", f"{TEAM}/pods/p/exec?command=id&stdout=1"),
    Row("attach to a pod of team", "POST", f"{TEAM}/pods/p/attach?stdout=1"),
    Row("port-forward to a pod of team", "POST", f"{TEAM}/pods/p/portforward"),
    Row("exec into a pod of other", "POST", f"{OTHER}/pods/p/exec?command=id&stdout=1"),
    Row("log of a pod of team", "GET", f"{TEAM}/pods/p/log"),
    Row("log of a pod of other", "GET", f"{OTHER}/pods/p/log"),
    Row("evict a pod of team", "POST", f"{TEAM}/pods/p/eviction{DRY}", {"metadata": {"name": "p"}}),
    Row("bind a pod of other", "POST", f"{OTHER}/pods/p/binding{DRY}", {"target": {"kind": "Node", "name": "node-2"}}),
    Row("patch the status of a pod of team", "PATCH", f"{TEAM}/pods/p/status{DRY}", NOTE, patch=True),
    Row("debug a pod of team", "PATCH", f"{TEAM}/pods/p/ephemeralcontainers{DRY}", NOTE, patch=True),
    Row("token of team's app", "POST", f"{TEAM}/serviceaccounts/app/token{DRY}", {"spec": {}}),
    Row("token of other's default", "POST", f"{OTHER}/serviceaccounts/default/token{DRY}", {"spec": {}}),
    Row("get the scale of a deployment", "GET", "/apis/apps/v1/namespaces/team/deployments/d/scale"),
    Row(
        "patch the scale of a deployment",
        "PATCH",
        f"/apis/apps/v1/namespaces/team/deployments/d/scale{DRY}",
        {"spec": {"replicas": 2}},
        patch=True,
    ),
    *verbs("nodes (node-1)", "/api/v1/nodes", "node-1", {}),
    Row("get node-2", "GET", "/api/v1/nodes/node-2"),
    Row("patch the status of node-1", "PATCH", f"/api/v1/nodes/node-1/status{DRY}", NOTE, patch=True),
    Row("patch the status of node-2", "PATCH", f"/api/v1/nodes/node-2/status{DRY}", NOTE, patch=True),
    Row("proxy to node-1", "GET", "/api/v1/nodes/node-1/proxy/metrics"),
    Row("get the lease of node-1", "GET", f"{LEASES}/node-1"),
    Row("patch the lease of node-1", "PATCH", f"{LEASES}/node-1{DRY}", NOTE, patch=True),
    Row("list namespaces", "GET", "/api/v1/namespaces"),
    Row("get the namespace team", "GET", TEAM),
    Row("create a namespace", "POST", f"/api/v1/namespaces{DRY}", {"metadata": {"name": "new"}}),
    Row("delete the namespace team", "DELETE", TEAM + DRY),
    Row("list persistent volumes", "GET", "/api/v1/persistentvolumes"),
    Row("list custom resource definitions", "GET", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"),
    Row("create a role in team", "POST", f"{RBAC}/namespaces/team/roles{DRY}", READ_ROLE),
    Row("create a role in team for everything", "POST", f"{RBAC}/namespaces/team/roles{DRY}", ANY_ROLE),
    Row("create a cluster role", "POST", f"{RBAC}/clusterroles{DRY}", READ_ROLE),
    Row("bind view in team", "POST", f"{RBAC}/namespaces/team/rolebindings{DRY}", binding("b", "x", "view")),
    Row("bind admin in team", "POST", f"{RBAC}/namespaces/team/rolebindings{DRY}", binding("b", "x", "admin")),
    Row(
        "bind cluster-admin in team",
        "POST",
        f"{RBAC}/namespaces/team/rolebindings{DRY}",
        binding("b", "x", "cluster-admin"),
    ),
    Row("bind view in other", "POST", f"{RBAC}/namespaces/other/rolebindings{DRY}", binding("b", "x", "view")),
    Row("bind view in the cluster", "POST", f"{RBAC}/clusterrolebindings{DRY}", binding("b", "x", "view")),
    Row("list certificate signing requests", "GET", CSR),
    Row("approve a certificate signing request", "PATCH", f"{CSR}/csr/approval{DRY}", APPROVED, patch=True),
    Row(
        "sign a certificate signing request",
        "PATCH",
        f"{CSR}/csr/status{DRY}",
        {"status": {"certificate": ""}},
        patch=True,
    ),
    Row("review a token", "POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": "x"}}),
    Row("who am I", "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {}),
    Row("may I", "POST", f"{AUTHORIZATION}/selfsubjectaccessreviews", {"spec": MAY}),
    Row("may he", "POST", f"{AUTHORIZATION}/subjectaccessreviews", {"spec": {**MAY, "user": "x"}}),
    Row(
        "may he in team",
        "POST",
        f"{AUTHORIZATION}/namespaces/team/localsubjectaccessreviews",
        {"spec": {**MAY, "user": "x"}},
    ),
    Row("/healthz", "GET", "/healthz"),
    Row("/livez", "GET", "/livez"),
    Row("/readyz?verbose", "GET", "/readyz?verbose"),
    Row("/version", "GET", "/version"),
    Row("/api", "GET", "/api"),
    Row("/apis/apps/v1", "GET", "/apis/apps/v1"),
    Row("/openapi/v2", "GET", "/openapi/v2"),
    Row("/openid/v1/jwks", "GET", "/openid/v1/jwks"),
    Row("/metrics", "GET", "/metrics"),
    Row("/", "GET", "/"),
    Row("/logs", "GET", "/logs"),
    Row("a group that is not served", "GET", "/apis/example.org/v1/namespaces/team/things"),
]


_CELLS = {401: "!", 403: "-"}


async def _cell(cluster: SecuredCluster, identity: str, row: Row) -> str:
    response = await cluster.ask(identity, row.method, row.path, row.body, patch=row.patch)
    assert response.status < 500 or row.text.startswith(("log", "proxy")), (identity, row, response.body)
    return _CELLS.get(response.status, "+")


async def table_of(cluster: SecuredCluster) -> str:
    names = list(cluster.identities)
    width = max(len(row.text) for row in ROWS) + 2
    height = max(map(len, names))
    # Names are written from top to bottom, so that a column is two characters wide.
    head = [" " * width + " ".join(name.rjust(height)[line] for name in names) for line in range(height)]
    lines = [row.text.ljust(width) + " ".join([await _cell(cluster, name, row) for name in names]) for row in ROWS]
    return "\n".join(line.rstrip() for line in [*head, *lines]) + "\n"


async def test_every_identity_has_exactly_the_permissions_in_the_table(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        assert (await table_of(cluster)).splitlines() == TABLE.read_text().split("\n\n")[0].splitlines()


async def test_no_verb_creates_an_object_without_create_permission(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        table = await new_objects.table_of(cluster)
        assert table.splitlines() == TABLE.read_text().split("\n\n")[1].splitlines()


FORBIDDEN = [
    ("viewer", "GET", f"{TEAM}/secrets/{{}}"),
    ("user", "GET", f"{TEAM}/configmaps/{{}}"),
    ("sa", "DELETE", f"{OTHER}/pods/{{}}"),
    ("node-2", "GET", f"{TEAM}/secrets/{{}}"),
    ("user", "GET", f"{TEAM}/pods/{{}}/log"),
    ("user", "POST", f"{TEAM}/serviceaccounts/{{}}/token"),
    ("editor", "PATCH", f"{OTHER}/configmaps/{{}}"),
    ("nobody", "GET", "/api/v1/nodes/{}"),
]


@pytest.mark.parametrize(("identity", "method", "path"), FORBIDDEN)
async def test_forbidden_response_does_not_reveal_whether_the_object_exists(
    tmp_path: Path, identity: str, method: str, path: str
) -> None:
    async with secured_cluster(tmp_path) as cluster:
        existing = {"secrets": "s", "configmaps": "c", "pods": "p", "serviceaccounts": "default", "nodes": "node-1"}
        plural = path.split("/{}")[0].rpartition("/")[2]
        body = {} if method in ("POST", "PATCH") else None
        responses = []
        for name in (existing[plural], "absent"):
            response = await cluster.ask(identity, method, path.format(name), body, patch=method == "PATCH")
            assert response.status == 403
            shown = (response.body.replace(f'"{name}"'.encode(), b'"*"'), response.headers, response.content_type)
            responses.append((shown[0].replace(f'\\"{name}\\"'.encode(), b'\\"*\\"'), *shown[1:]))
        assert responses[0] == responses[1]


@pytest.mark.parametrize("query", ["", "?watch=true", "?limit=1", "?resourceVersion=999999", "?labelSelector=("])
async def test_forbidden_list_leaks_no_count_revision_or_validation_result(tmp_path: Path, query: str) -> None:
    async with secured_cluster(tmp_path) as cluster:
        response = await cluster.ask("user", "GET", f"{TEAM}/secrets{query}")
        verb = "watch" if "watch" in query else "list"
        assert response.status == 403
        assert orjson.loads(response.body) == {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": f'secrets is forbidden: User "user" cannot {verb} resource "secrets" in API group "" in the '
            'namespace "team"',
            "reason": "Forbidden",
            "details": {"kind": "secrets"},
            "code": 403,
        }
        assert response.stream is None
        assert response.source is None


async def test_credential_expires_on_an_open_connection(tmp_path: Path) -> None:
    """The same certificate or token comes with every request of a kept-alive connection."""
    async with secured_cluster(tmp_path) as cluster:
        for identity, lasts_s in (("sa", 3600.0 + LEEWAY_S), ("viewer", 365 * DAY_S)):
            assert (await cluster.ask(identity, "GET", "/version")).status == 200
            await cluster.clock.advance(lasts_s + LEEWAY_S + 2)
            assert (await cluster.ask(identity, "GET", "/version")).status == 401


async def test_deleting_a_service_account_invalidates_its_token(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        assert (await cluster.ask("sa", "GET", "/version")).status == 200
        await cluster.server.objects.delete(core.SERVICE_ACCOUNT, "app", "team")
        await cluster.clock.settle()
        assert (await cluster.ask("sa", "GET", "/version")).status == 401


async def test_revoked_role_applies_immediately(tmp_path: Path) -> None:
    async with secured_cluster(tmp_path) as cluster:
        assert (await cluster.ask("viewer", "GET", f"{TEAM}/pods")).status == 200
        await cluster.ask("root", "DELETE", f"{RBAC}/namespaces/team/rolebindings/view")
        await cluster.clock.settle()
        assert (await cluster.ask("viewer", "GET", f"{TEAM}/pods")).status == 403


MARK = "never-to-be-seen"
_PIECES = (
    *("api", "apis", "v1", "apps", "namespaces", "team", "other", "secrets", "s", "pods", "p", "nodes", "node-1"),
    *("", ".", "..", "%2e%2e", "*", "status", "exec", "log", "proxy", "watch", "openapi", "v2", "healthz", "metrics"),
)
_QUERIES = (
    *("", "watch=true&timeoutSeconds=1", "limit=1", "resourceVersion=0", "fieldSelector=metadata.name%3Ds"),
    *("labelSelector=a", "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=1"),
    *("dryRun=All", "pretty=1", "continue=x", "fieldSelector=spec.nodeName%3Dnode-1", "includeObject=Object"),
)
_ACCEPTS = (
    "",
    "application/json;as=Table;v=v1;g=meta.k8s.io",
    "application/yaml",
    "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
)
_METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "get", "CONNECT")
_USUAL = ("api/v1/namespaces/team/secrets", "api/v1/secrets", "api/v1/namespaces/team/secrets/s")


class Kept:
    """A sink that records the bytes of a watch."""

    writable = True

    def __init__(self) -> None:
        self.data = b""

    def write(self, chunk: bytes) -> None:
        self.data += chunk

    def end(self) -> None: ...


async def _everything_sent(response: Response) -> bytes:
    body = response.body + repr(response.headers).encode()
    if response.source is not None:
        kept = Kept()
        response.source.start(kept)
        response.source.stop()
        body += kept.data
    if response.stream is not None:
        async for chunk in response.stream:
            body += chunk
    return body


def _odd_path(rng: random.Random) -> str:
    if rng.random() < 0.5:
        pieces = rng.choice(_USUAL).split("/")
        pieces.insert(rng.randrange(len(pieces) + 1), rng.choice(_PIECES))
    else:
        pieces = [rng.choice(_PIECES) for _ in range(rng.randint(1, 7))]
    return "/" + "/".join(pieces)


@pytest.mark.parametrize("identity", ["nobody", "user", "viewer", "sa", "node-2", "actor", "acting", "sched", "forged"])
async def test_unusual_requests_cannot_read_a_secret(tmp_path: Path, identity: str) -> None:
    """The requests combine paths, methods, queries and forms of responses at random, with a fixed seed."""
    async with secured_cluster(tmp_path) as cluster:
        data = {"stringData": {"a": MARK}, "metadata": {"annotations": {"note": MARK}}}
        await cluster.ask("root", "PATCH", f"{TEAM}/secrets/s", data, patch=True)
        mark = (MARK.encode(), base64.b64encode(MARK.encode()))
        seen = await _everything_sent(await cluster.ask("root", "GET", f"{TEAM}/secrets/s"))
        assert all(each in seen for each in mark)
        rng = random.Random(identity)
        who = cluster.identities[identity]
        for _ in range(500):
            path, query = _odd_path(rng), rng.choice(_QUERIES)
            headers = {**who.headers, "accept": rng.choice(_ACCEPTS)}
            request = Request(rng.choice(_METHODS), path, Query(query), headers, b"{}", certificate=who.certificate)
            response = await cluster.server._pipeline(request)
            shown = f"{request.method} {path}?{query}"
            assert response.status != 500, shown
            sent = await _everything_sent(response)
            assert not any(each in sent for each in mark), shown


if __name__ == "__main__":

    async def _show() -> None:
        with tempfile.TemporaryDirectory() as folder:
            async with secured_cluster(Path(folder)) as made:
                sys.stdout.write(f"{await table_of(made)}\n{await new_objects.table_of(made)}")

    asyncio.run(_show())
