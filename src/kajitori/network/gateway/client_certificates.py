"""Client certificates of a Gateway: those that it requires from clients, and the one that it presents to backends."""

from kajitori.api.gateway import kinds
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.network.envoy.resources.certificates import Certificate, read_certificate
from kajitori.network.gateway.grants import Grants
from kajitori.network.gateway.model import RESOLVED, Condition, GatewayObjects, Listener
from kajitori.network.gateway.policies import read_cas

_GATEWAY = kinds.GATEWAY.kind


def read_validation(listener: Listener, gateway: Object, world: GatewayObjects, grants: Grants) -> None:
    """Note whom a listener trusts, if its Gateway asks clients for a certificate. Without a usable CA nobody may
    come in."""
    validation = _validation(gateway, listener.port)
    if not validation:
        return
    namespace, found = key_of(gateway).namespace, []
    for reference in validation["caCertificateRefs"]:
        key = ObjectKey(reference.get("namespace") or namespace, reference["name"])
        problem: Condition | None = None
        if reference["group"] or reference["kind"] != "ConfigMap":
            said = f"CA certificates must be in a ConfigMap, not in a {reference['kind']}"
            problem = "False", "InvalidCACertificateKind", said
        elif rejected := grants.rejection(_GATEWAY, namespace, "ConfigMap", key):
            problem = rejected
        elif isinstance(text := read_cas(world.config_map(key)), ValueError):
            problem = "False", "InvalidCACertificateRef", f"ConfigMap {key}: {text}"
        else:
            found.append(text)
        if problem:
            listener.conditions.setdefault("ResolvedRefs", problem)
    if found:
        listener.cas = "\n".join(found)
        listener.takes_strangers = validation.get("mode") == "AllowInsecureFallback"
    else:
        said = "client certificates are required, but no valid CA certificate is configured"
        listener.conditions["Accepted"] = "False", "NoValidCACertificate", said


def _validation(gateway: Object, port: int) -> Object:
    frontend = (gateway["spec"].get("tls") or {}).get("frontend") or {}
    own = next((each["tls"] for each in frontend.get("perPort") or () if each["port"] == port), None)
    wanted = frontend.get("default") if own is None else own
    return (wanted or {}).get("validation") or {}


def read_own(gateway: Object, world: GatewayObjects, grants: Grants) -> tuple[Certificate | None, Condition | None]:
    """The certificate that a Gateway shows to pods which speak TLS, and the condition ResolvedRefs if it names one."""
    reference = ((gateway["spec"].get("tls") or {}).get("backend") or {}).get("clientCertificateRef")
    if not reference:
        return None, None
    namespace = key_of(gateway).namespace
    key = ObjectKey(reference.get("namespace") or namespace, reference["name"])
    bad = "InvalidClientCertificateRef"
    if reference.get("group") or reference.get("kind", "Secret") != "Secret":
        return None, ("False", bad, f"a certificate must be in a Secret, not in a {reference['kind']}")
    if rejected := grants.rejection(_GATEWAY, namespace, "Secret", key):
        return None, rejected
    found = read_certificate(world.secret(key))
    if isinstance(found, str):
        return None, ("False", bad, f"Secret {key} cannot be used as a client certificate: {found}")
    return found, RESOLVED
