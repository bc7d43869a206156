"""Ingresses, Services and Secrets for tests: small ones by hand, and random ones as the API accepts them."""

import base64
import datetime
import random
from functools import lru_cache
from itertools import chain
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, rsa

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.envoy.xds.encoding import encode_any
from kajitori.network.ingress.annotations.parser import PREFIX
from kajitori.network.ingress.compiler import compile_ingress


def key_pair(key: Any, *names: str, passphrase: bytes | None = None) -> tuple[bytes, bytes]:
    """A self-signed certificate for these names, and its key, in PEM."""
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "somebody")])
    start = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(subject).public_key(key.public_key())
    builder = builder.serial_number(1).not_valid_before(start).not_valid_after(start + datetime.timedelta(days=9))
    if names:
        san = x509.SubjectAlternativeName([x509.DNSName(name) for name in names])
        builder = builder.add_extension(san, critical=False)
    signed = builder.sign(key, None if isinstance(key, ed448.Ed448PrivateKey) else hashes.SHA256())
    encryption = serialization.BestAvailableEncryption(passphrase) if passphrase else serialization.NoEncryption()
    pem = serialization.Encoding.PEM
    return signed.public_bytes(pem), key.private_bytes(pem, serialization.PrivateFormat.PKCS8, encryption)


def tls_secret(name: str, chain: bytes, key: bytes, namespace: str = "shop") -> Object:
    data = {"tls.crt": base64.b64encode(chain).decode(), "tls.key": base64.b64encode(key).decode()}
    return {"metadata": {"namespace": namespace, "name": name}, "type": "kubernetes.io/tls", "data": data}


def ingress(
    name: str,
    *paths: str,
    host: str = "shop.test",
    kind: str = "Prefix",
    annotations: dict[str, str] | None = None,
    **more: Any,
) -> Object:
    """An Ingress of Service shop/web, port 80; `annotations` have the names of ingress-nginx, without their prefix."""
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    entries = [{"path": path, "pathType": kind, "backend": backend} for path in paths]
    rules = [{"http": {"paths": entries}} | ({"host": host} if host else {})] if paths else []
    meta = {"namespace": "shop", "name": name, "annotations": {PREFIX + k: v for k, v in (annotations or {}).items()}}
    return {"metadata": meta | more.pop("metadata", {}), "spec": {"rules": rules, **more}}


WEB: Object = {
    "metadata": {"namespace": "shop", "name": "web"},
    "spec": {"clusterIP": "10.96.0.7", "ports": [{"name": "http", "port": 80}]},
}
WEB_SLICE: Object = {
    "addressType": "IPv4",
    "ports": [{"name": "http", "port": 8080}],
    "endpoints": [{"addresses": ["10.244.0.2"]}],
}


def compiled(*ingresses: Object, services: tuple[Object, ...] = (), secrets: tuple[Object, ...] = ()) -> EnvoyResources:
    def by_key(objects: tuple[Object, ...]) -> dict[ObjectKey, Object]:
        return {ObjectKey(o["metadata"]["namespace"], o["metadata"]["name"]): o for o in objects}

    known = by_key((WEB, *services))
    lookup = Lookup(known.get, lambda _: [WEB_SLICE], by_key(secrets).get)
    found = compile_ingress(ingresses, lookup, ListenConfig())
    kinds = (found.clusters.values(), found.endpoints.values(), found.certificates.values())
    for resource in (found.routes, *found.listeners, *chain(*kinds)):
        encode_any(resource)  # fails for a field that `types.json` lacks
    return found


def routes_of(resources: EnvoyResources, host: str = "shop.test") -> list[dict[str, Any]]:
    (found,) = (entry for entry in resources.routes["virtual_hosts"] if entry["name"] == host)
    return of_rules(found["routes"])


def of_rules(routes: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The routes without those that only have Envoy choose again by the canonical path."""
    return [route for route in routes if "dynamic_metadata" not in route["match"]]


class RandomObjects:
    """Objects as several users might write them: some are strange, but the API accepts all of them."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)

    def ingresses(self, count: int) -> list[Object]:
        return [self._ingress(number) for number in range(count)]

    def _ingress(self, number: int) -> Object:
        rng = self.rng
        spec: Object = {}
        if rng.random() < 0.9:
            spec["rules"] = [self._rule() for _ in range(rng.randint(1, 3))]
        if rng.random() < 0.2 or not spec:
            spec["defaultBackend"] = self._backend()
        if rng.random() < 0.5:
            spec["tls"] = [self._tls() for _ in range(rng.randint(1, 3))]
        names = rng.sample(sorted(ANNOTATIONS), rng.choice([0, 0, 1, 2, 6, 10]))
        annotations = {PREFIX + name: rng.choice(ANNOTATIONS[name]) for name in names}
        namespace = rng.choice(["a", "b"])
        meta = {"namespace": namespace, "name": f"i{number}", "annotations": annotations}
        return {"metadata": meta, "spec": spec}

    def _rule(self) -> Object:
        rule: Object = {}
        if self.rng.random() < 0.9:
            rule["host"] = self.rng.choice(_HOSTS)
        if self.rng.random() < 0.9:
            rule["http"] = {"paths": [self._path() for _ in range(self.rng.randint(1, 3))]}
        return rule

    def _path(self) -> Object:
        kind = self.rng.choice(["Exact", "Prefix", "ImplementationSpecific"])
        path = "/" + "".join(self.rng.choice(_PATH_PARTS) for _ in range(self.rng.randint(0, 4)))
        found = {"pathType": kind, "path": path, "backend": self._backend()}
        if kind == "ImplementationSpecific" and self.rng.random() < 0.2:
            del found["path"]
        return found

    def _backend(self) -> Object:
        if self.rng.random() < 0.05:
            return {"resource": {"kind": "Bucket", "name": "b"}}
        port = {"name": "http"} if self.rng.random() < 0.3 else {"number": self.rng.choice([80, 443, 81, 65535])}
        return {"service": {"name": f"s{self.rng.randrange(8)}", "port": port}}

    def _tls(self) -> Object:
        found: Object = {}
        if self.rng.random() < 0.7:
            found["hosts"] = [self.rng.choice(_HOSTS) for _ in range(self.rng.randint(0, 3))]
        if self.rng.random() < 0.9:
            found["secretName"] = f"t{self.rng.randrange(len(_pairs()) + 1)}"
        return found

    def service(self, key: ObjectKey) -> Object | None:
        number = int(key.name[1:]) if key.name[1:].isdecimal() else 0
        rng = random.Random(f"{key}")
        ports = [{"port": 80, "name": "http", "protocol": "TCP"}, {"port": 443, "protocol": rng.choice(["TCP", "UDP"])}]
        for port in ports:
            port["appProtocol"] = rng.choice(["", "https", "kubernetes.io/h2c", "example.com/own"])
        spec: Object = {"clusterIP": rng.choice(["None", "10.96.0.9"]), "ports": ports}
        if number in (5, 6):
            spec = {"type": "ExternalName", "externalName": rng.choice(_EXTERNAL)}
        return None if number == 7 else {"metadata": {"namespace": key.namespace, "name": key.name}, "spec": spec}

    def slices(self, key: ObjectKey) -> list[Object]:
        rng = random.Random(f"{key} slices")
        ports = [{"name": "http", "port": rng.choice([8080, 0, 70000, -1, None])}, {"name": "", "port": 1}]
        endpoints = [{"addresses": ["10.244.0.3", "10.244.0.4"]}, {"addresses": ["fd00::1"]}]
        kind = rng.choice(["IPv4", "IPv6", "FQDN"])
        return [{"addressType": kind, "ports": ports, "endpoints": endpoints}]

    def secret(self, key: ObjectKey) -> Object | None:
        pairs, number = _pairs(), int(key.name[1:]) if key.name[1:].isdecimal() else 0
        if number >= len(pairs):
            return None
        found = tls_secret(key.name, *pairs[number], namespace=key.namespace)
        return {**found, "data": {**found["data"], "ca.crt": found["data"]["tls.crt"]}}


_HOSTS = [
    "a.test",
    "b.test",
    "*.test",
    "*.a.test",
    "x",
    "0",
    "xn--bcher-kva.test",
    f"{'l' * 63}.{'m' * 63}.{'n' * 63}.test",
]
_PATH_PARTS = [
    "a",
    "api/",
    "?",
    "#",
    " ",
    "%20",
    "é",
    "(",
    ")",
    "(.*)",
    "[",
    "\\",
    "*",
    "$",
    "{",
    "+",
    "\n",
    '"',
    "~",
    "x" * 500,
]
_EXTERNAL = ["example.org", "s1.b.svc.cluster.local", "s5.a.svc.cluster.local", "127.0.0.1", "10.0.0.1", "localhost"]
ANNOTATIONS = {
    "ssl-redirect": ["true", "no"],
    "force-ssl-redirect": ["true"],
    "permanent-redirect": ["https://x.test", "/a", "ftp://x", "https://x.test:99999/%zz", "https://"],
    "temporal-redirect": ["https://[::1]:80/x?y#z"],
    "permanent-redirect-code": ["308", "999"],
    "app-root": ["/home", "x", "/a?b=c"],
    "rewrite-target": ["/", "/$1", "/$2", "/$9", "/\\1", "a b", "/?a=$1", "https://x/$2", "$1"],
    "use-regex": ["true"],
    "proxy-body-size": ["8m", "0", "1x", "999999999999g"],
    "proxy-connect-timeout": ["5", "0", "999999999"],
    "proxy-read-timeout": ["60", "999999999", "60s"],
    "backend-protocol": ["HTTPS", "GRPC", "GRPCS", "FCGI"],
    "upstream-vhost": ["x.test", "$host", "a b"],
    "x-forwarded-prefix": ["/a", "%x%", "/%REQ(x)%"],
    "whitelist-source-range": ["10.0.0.0/8,192.168.0.0/16", "::/0", "x", "10.0.0.1"],
    "denylist-source-range": ["10.0.0.0/8"],
    "enable-cors": ["true"],
    "cors-allow-origin": ["https://*.x.test, https://y.test", "*", "(", "http://[::1]"],
    "cors-max-age": ["5"],
    "affinity": ["cookie"],
    "session-cookie-name": ["sid", "a b", "a;b"],
    "session-cookie-path": ["/", "/a;b"],
    "session-cookie-max-age": ["100"],
    "session-cookie-samesite": ["Lax"],
    "auth-type": ["basic", "digest"],
    "auth-secret": ["users", "b/users"],
    "auth-realm": ['say "hello"', "x\ny"],
    "auth-url": ["http://x", "https://$host/a?b=$1", "http://s1.a.svc/", "http://[::1]", "http://x:y", "$scheme://x"],
    "auth-signin": ["/in", "https://x/?rd=$uri"],
    "auth-response-headers": ["a, b", ":path"],
    "auth-tls-secret": ["t0", "b/t1", "t99"],
    "auth-tls-match-cn": ["CN=a", "(", "x" * 3000],
    "proxy-ssl-secret": ["t0", "t1", "t4"],
    "satisfy": ["any"],
    "limit-rps": ["1", "999999999"],
    "limit-rpm": ["7"],
    "limit-burst-multiplier": ["999999999"],
    "limit-allowlist": ["::/0"],
    "upstream-hash-by": ["$request_uri", "%"],
    "from-to-www-redirect": ["true"],
    "server-alias": ["a.test, *.b.test"],
    "configuration-snippet": ["proxy_set_header A %$1; add_header B '';", "proxy_set_header Host '';", "deny all;"],
    "proxy-cookie-path": ["/ /$1"],
    "ssl-passthrough": ["true"],
    "canary": ["true", "false"],
    "canary-weight": ["20", "1000", "x"],
    "canary-by-header": ["X-New", "x y"],
    "canary-by-header-pattern": ["a|b", "("],
    "canary-by-cookie": ["new"],
    "server-snippet": ["}"],
}


@lru_cache(maxsize=1)
def _pairs() -> list[tuple[bytes, bytes]]:
    curve = ec.generate_private_key(ec.SECP256R1())
    good = key_pair(curve, "a.test", "*.a.test", "*", "b_c.test", "A.test")
    return [
        good,
        key_pair(rsa.generate_private_key(65537, 2048), "b.test"),
        key_pair(curve),
        key_pair(curve, "a.test", passphrase=b"x"),
        key_pair(rsa.generate_private_key(65537, 1024), "a.test"),
        key_pair(ec.generate_private_key(ec.SECP256K1()), "a.test"),
        key_pair(ed448.Ed448PrivateKey.generate(), "a.test"),
        (b"nothing", b"nothing"),
        (good[0] + b"\n-----BEGIN CERTIFICATE-----\nxxxx\n-----END CERTIFICATE-----\n", good[1]),
        (good[0] + good[0], good[1]),
        (good[0], good[1] + good[1]),
    ]
