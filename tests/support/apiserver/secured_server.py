"""A secured server with two namespaces, a pod on node-1, and all kinds of credentials, for tests of permissions."""

import base64
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import orjson
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from kajitori.apiserver import wiring
from kajitori.apiserver.authn import pki, pki_files
from kajitori.apiserver.authn.keyring import SigningKey
from kajitori.apiserver.authn.service_accounts import TokenIssuer
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Connection, Request
from kajitori.apiserver.server import ApiServer
from kajitori.kit.clock import VirtualClock
from tests.support.apiserver.tokens import issue_token

ISSUER = wiring.CLUSTER_ISSUER
DAY_S = 86400.0


@dataclass(frozen=True)
class Identity:
    certificate: bytes | None = None
    verified: bool = True
    headers: Mapping[str, str] = field(default_factory=dict)


def _der(pair: pki.Pair) -> bytes:
    return x509.load_pem_x509_certificate(pair.certificate).public_bytes(serialization.Encoding.DER)


class SecuredCluster:
    """A server with two namespaces, a pod on node-1, and everybody's credentials."""

    def __init__(self, server: ApiServer, keys: pki_files.Pki, clock: VirtualClock) -> None:
        self.server = server
        self.clock = clock
        self._keys = keys
        self.identities: dict[str, Identity] = {}
        self.peer = "192.0.2.7"
        """Where all clients are connected from."""

    async def ask(
        self, identity: str, method: str, path: str, body: Any = None, *, patch: bool = False, content_type: str = ""
    ) -> Response:
        kind = content_type or ("application/merge-patch+json" if patch else "application/json")
        content = orjson.dumps(body) if body is not None else b""
        return await self.server._pipeline(self.request(identity, method, path, content, kind))

    def request(self, identity: str, method: str, path: str, content: bytes, kind: str = "application/json") -> Request:
        path, _, query = path.partition("?")
        who = self.identities[identity]
        headers = {"content-type": kind, **who.headers}
        request = Request(method, path, Query(query), headers, content, certificate=who.certificate)
        chain = (who.certificate, _der(self._keys.ca)) if who.certificate and who.verified else ()
        request.connection = cast(Connection, SimpleNamespace(chain=chain, peer=self.peer, is_local=False))
        return request

    async def make(self, path: str, body: Any) -> dict[str, Any]:
        response = await self.ask("root", "POST", path, body)
        assert response.status == 201, response.body
        return orjson.loads(response.body)  # type: ignore[no-any-return]

    def certificate(self, user: str, *groups: str, at_s: float | None = None) -> bytes:
        return _der(pki.issue_client(self._keys.ca, user, groups, self.clock.now() if at_s is None else at_s))

    async def populate(self) -> None:
        self.identities["root"] = Identity(self.certificate("kubernetes-admin", "system:masters"))
        for name in ("team", "other"):
            await self.make("/api/v1/namespaces", {"metadata": {"name": name}})
            home = f"/api/v1/namespaces/{name}"
            await self.make(f"{home}/serviceaccounts", {"metadata": {"name": "default"}})
            await self.make(f"{home}/secrets", {"metadata": {"name": "s"}})
            await self.make(f"{home}/configmaps", {"metadata": {"name": "c"}})
            mounts = [{"name": "s", "secret": {"secretName": "s"}}, {"name": "c", "configMap": {"name": "c"}}]
            spec = {"containers": [{"name": "c", "image": "i"}], "volumes": mounts if name == "team" else []}
            await self.make(f"{home}/pods", {"metadata": {"name": "p"}, "spec": spec})
        for name in ("node-1", "node-2"):
            await self.make("/api/v1/nodes", {"metadata": {"name": name}})
            lease = {"metadata": {"name": name}, "spec": {"holderIdentity": name}}
            await self.make("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", lease)
        target = {"kind": "Node", "name": "node-1"}
        await self.make("/api/v1/namespaces/team/pods/p/binding", {"metadata": {"name": "p"}, "target": target})
        account = await self.make("/api/v1/namespaces/team/serviceaccounts", {"metadata": {"name": "app"}})
        await self.make("/apis/apps/v1/namespaces/team/deployments", DEPLOYMENT)
        await self.make("/apis/certificates.k8s.io/v1/certificatesigningrequests", self.signing_request())
        await self._grant()
        self._identify(account)

    def signing_request(self) -> dict[str, Any]:
        from cryptography.hazmat.primitives import hashes
        from cryptography.hazmat.primitives.asymmetric import ec
        from cryptography.x509.oid import NameOID

        name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "someone")])
        key = ec.generate_private_key(ec.SECP256R1())
        pem = x509.CertificateSigningRequestBuilder().subject_name(name).sign(key, hashes.SHA256())
        request = base64.b64encode(pem.public_bytes(serialization.Encoding.PEM)).decode()
        signer = "kubernetes.io/kube-apiserver-client"
        return {
            "metadata": {"name": "csr"},
            "spec": {"request": request, "signerName": signer, "usages": ["client auth"]},
        }

    async def _grant(self) -> None:
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        for user, role in (("viewer", "view"), ("editor", "edit"), ("admin", "admin")):
            await self.make(f"{rbac}/namespaces/team/rolebindings", binding(role, user, role))
        rule = {"verbs": ["impersonate"], "apiGroups": [""], "resources": ["users"], "resourceNames": ["viewer"]}
        await self.make(f"{rbac}/clusterroles", {"metadata": {"name": "as-viewer"}, "rules": [rule]})
        cluster = {**binding("as-viewer", "actor", "as-viewer"), "kind": "ClusterRoleBinding"}
        await self.make(f"{rbac}/clusterrolebindings", cluster)

    def _identify(self, account: dict[str, Any]) -> None:
        now_s, hour_s = self.clock.now(), 3600
        issuer = TokenIssuer(SigningKey(self._keys.service_account_key), ISSUER)
        token = issue_token(issuer, account, [ISSUER], hour_s, now_s)
        head, payload, signature = token.split(".")
        other_key = TokenIssuer(SigningKey(pki.create_signing_key()), ISSUER)
        certified = {
            "user": ("user",),
            "viewer": ("viewer",),
            "editor": ("editor",),
            "admin": ("admin",),
            "node-1": ("system:node:node-1", "system:nodes"),
            "node-2": ("system:node:node-2", "system:nodes"),
            "sched": ("system:kube-scheduler",),
            "kcm": ("system:kube-controller-manager",),
            "actor": ("actor",),
        }
        people = {name: Identity(self.certificate(*who)) for name, who in certified.items()}
        expired = self.certificate("kubernetes-admin", "system:masters", at_s=now_s - 400 * DAY_S)
        forged = f"{head}.{payload}.{signature[::-1]}"
        unsigned = f"{_encoded({'alg': 'none', 'typ': 'JWT'})}.{payload}."
        self.identities = {
            "nobody": Identity(),
            **people,
            "acting": Identity(people["actor"].certificate, headers={"impersonate-user": "viewer"}),
            "sa": bearer(token),
            "root": self.identities["root"],
            "expired": Identity(expired),
            "stranger": Identity(self.certificate("kubernetes-admin", "system:masters"), verified=False),
            "forged": bearer(forged),
            "unsigned": bearer(unsigned),
            "stale": bearer(issue_token(issuer, account, [ISSUER], hour_s, now_s - DAY_S)),
            "audience": bearer(issue_token(issuer, account, ["vault"], hour_s, now_s)),
            "key": bearer(issue_token(other_key, account, [ISSUER], hour_s, now_s)),
        }


def bearer(token: str) -> Identity:
    return Identity(headers={"authorization": f"Bearer {token}"})


def _encoded(document: Any) -> str:
    return base64.urlsafe_b64encode(orjson.dumps(document)).rstrip(b"=").decode()


def binding(name: str, user: str, role: str) -> dict[str, Any]:
    return {
        "metadata": {"name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}],
    }


DEPLOYMENT = {
    "metadata": {"name": "d"},
    "spec": {
        "selector": {"matchLabels": {"a": "b"}},
        "template": {
            "metadata": {"labels": {"a": "b"}},
            "spec": {"containers": [{"name": "c", "image": "i"}]},
        },
    },
}


@asynccontextmanager
async def secured_cluster(folder: Path) -> AsyncIterator[SecuredCluster]:
    clock = VirtualClock()
    async with secured_server(folder, clock) as secured:
        made = SecuredCluster(secured.server, secured.keys, clock)
        await made.populate()
        await clock.settle()
        yield made
