"""Shapes of GatewayClass, Gateway and ListenerSet."""

from kajitori.api.gateway.references import (
    CONTROLLER_NAME,
    HOST_OR_WILDCARD,
    LABEL_SELECTOR,
    LOCAL_REFERENCE,
    NAMESPACE,
    OBJECT_NAME,
    OPTIONS,
    PARENT,
    PORT,
    ROUTE_KIND,
    SECRET_REFERENCE,
    SECTION,
    conditions,
    status_with,
)
from kajitori.api.meta import Object
from kajitori.api.shapes import SUBDOMAIN, Rule, choice, listing, number, struct, table, text

_ADDRESS_TYPE = text(
    253, rf"^Hostname|IPAddress|NamedAddress|{SUBDOMAIN}\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$", default="IPAddress"
)
_IP_OR_NAME = [
    {"properties": {"type": {"enum": ["IPAddress"]}, "value": {"anyOf": [{"format": "ipv4"}, {"format": "ipv6"}]}}},
    {"properties": {"type": {"not": {"enum": ["IPAddress"]}}}},
]
_HOST_VALUE: Rule = (
    f"self.type != 'Hostname' || !has(self.value) || self.value == '' || self.value.matches(r'^(\\*\\.)?{SUBDOMAIN}$')",
    "must be a valid hostname",
)


def _address(needed: str, value: Object) -> Object:
    return {**struct(needed, _HOST_VALUE, type=_ADDRESS_TYPE, value=value), "oneOf": _IP_OR_NAME}


def _unique_addresses(kind: str) -> Rule:
    named = f"a.type == '{kind}' && has(a.value)"
    same = "b.type == a.type && has(b.value) && b.value == a.value"
    return f"self.all(a, !({named}) || self.exists_one(b, {same}))", f"values of type {kind} must be unique"


def _from(*more: str, default: str) -> Object:
    choices = choice("All", "Selector", "Same", *more, default=default)
    return struct(default={"from": default}, **{"from": choices, "selector": LABEL_SELECTOR})


_LISTENER_TLS = struct(
    "",
    (
        "self.mode != 'Terminate' || size(self.certificateRefs) > 0 || size(self.options) > 0",
        "mode Terminate requires certificateRefs or options",
    ),
    mode=choice("Terminate", "Passthrough", default="Terminate"),
    certificateRefs=listing(SECRET_REFERENCE, 64),
    options=OPTIONS,
)
_PROTOCOL = rf"^[a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?$|{SUBDOMAIN}\/[A-Za-z0-9]+$"
_SAME_PLACE = (
    "a.port == b.port && a.protocol == b.protocol && (has(a.hostname) ? a.hostname : '') == "
    "(has(b.hostname) ? b.hostname : '')"
)
_LISTENERS = listing(
    struct(
        "name port protocol",
        name=SECTION,
        hostname=HOST_OR_WILDCARD,
        port=PORT,
        protocol=text(255, _PROTOCOL),
        tls=_LISTENER_TLS,
        allowedRoutes=struct(
            default={"namespaces": {"from": "Same"}}, namespaces=_from(default="Same"), kinds=listing(ROUTE_KIND, 8)
        ),
    ),
    64,
    (
        "self.all(l, !(l.protocol in ['HTTP', 'TCP', 'UDP']) || !has(l.tls))",
        "tls must not be specified for HTTP, TCP and UDP",
    ),
    (
        "self.all(l, l.protocol != 'HTTPS' || !has(l.tls) || l.tls.mode in ['', 'Terminate'])",
        "tls.mode of an HTTPS listener must be Terminate",
    ),
    (
        "self.all(l, l.protocol != 'TLS' || (has(l.tls) && has(l.tls.mode) && l.tls.mode != ''))",
        "a TLS listener requires tls.mode",
    ),
    (
        "self.all(l, !(l.protocol in ['TCP', 'UDP']) || !has(l.hostname) || l.hostname == '')",
        "hostname must not be specified for TCP and UDP",
    ),
    ("self.all(a, self.exists_one(b, a.name == b.name))", "listener names must be unique"),
    (
        f"self.all(a, self.exists_one(b, {_SAME_PLACE}))",
        "listeners must differ in port, protocol or hostname",
    ),
    least=1,
    keys=("name",),
)
_LISTENER_STATUS = listing(
    struct(
        "name attachedRoutes conditions",
        name=SECTION,
        attachedRoutes=number(),
        supportedKinds=listing(ROUTE_KIND, 8),
        conditions=conditions(),
    ),
    64,
    keys=("name",),
)

_QUALIFIED = rf"^({SUBDOMAIN}/)?([A-Za-z0-9][-A-Za-z0-9_.]{{0,61}})?[A-Za-z0-9]$"
_KEYS: tuple[Rule, ...] = (
    (
        f"self.all(key, key.matches(r'{_QUALIFIED}'))",
        "keys are names of up to 63 characters, after an optional PREFIX/",
    ),
    ("self.all(key, key.split('/')[0].size() < 253)", "the prefix of a key may have up to 252 characters"),
)
_LABEL_VALUE = text(63, "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", least=0)

_FRONTEND = struct(
    validation=struct(
        "caCertificateRefs",
        caCertificateRefs=listing(struct("group kind name", **LOCAL_REFERENCE, namespace=NAMESPACE), 16, least=1),
        mode=choice("AllowValidOnly", "AllowInsecureFallback", default="AllowValidOnly"),
    )
)
_PER_PORT = listing(
    struct("port tls", port=PORT, tls=_FRONTEND),
    64,
    ("self.all(a, self.exists_one(b, a.port == b.port))", "ports must be unique"),
    keys=("port",),
)

GATEWAY_CLASS = struct(
    "spec",
    spec=struct(
        "controllerName",
        controllerName={
            **CONTROLLER_NAME,
            "x-kubernetes-validations": [{"rule": "self == oldSelf", "message": "controllerName is immutable"}],
        },
        parametersRef=struct("group kind name", **LOCAL_REFERENCE, namespace=NAMESPACE),
        description=text(64, least=0),
    ),
    status=status_with(
        conditions("Accepted"), supportedFeatures=listing(struct("name", name=text()), 64, keys=("name",))
    ),
)
GATEWAY = struct(
    "spec",
    spec=struct(
        "gatewayClassName listeners",
        gatewayClassName=OBJECT_NAME,
        listeners=_LISTENERS,
        addresses=listing(
            _address("", text(253, least=0)), 16, _unique_addresses("IPAddress"), _unique_addresses("Hostname")
        ),
        infrastructure=struct(
            labels=table(_LABEL_VALUE, 8, *_KEYS),
            annotations=table(text(4096, least=0), 16, *_KEYS),
            parametersRef=struct("group kind name", **LOCAL_REFERENCE),
        ),
        allowedListeners=struct(namespaces=_from("None", default="None")),
        tls=struct(
            backend=struct(clientCertificateRef=SECRET_REFERENCE),
            frontend={
                "type": "object",
                "required": ["default"],
                "properties": {"default": _FRONTEND, "perPort": _PER_PORT},
            },
        ),
    ),
    status=status_with(
        conditions("Accepted", "Programmed"),
        addresses=listing(_address("value", text(253)), 16),
        attachedListenerSets=number(),
        listeners=_LISTENER_STATUS,
    ),
)
LISTENER_SET = struct(
    "spec",
    spec=struct("listeners parentRef", parentRef=struct("name", **PARENT), listeners=_LISTENERS),
    status=status_with(conditions("Accepted", "Programmed"), listeners=_LISTENER_STATUS),
)
