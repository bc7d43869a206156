"""The class of an Ingress and the objects that it names, for the Ingress controller and for its authorizer."""

from collections.abc import Iterable, Iterator

from kajitori.api.meta import Object, ObjectKey, annotations_of, name_of, namespace_of, spec_of
from kajitori.api.well_known import ANNOTATION_INGRESS_CLASS

CONTROLLER = "kajitori.io/ingress"
NGINX_PREFIX = "nginx.ingress.kubernetes.io/"
_NAMING = {
    "auth-secret": "Secret",
    "auth-tls-secret": "Secret",
    "proxy-ssl-secret": "Secret",
    "auth-proxy-set-headers": "ConfigMap",
    "custom-headers": "ConfigMap",
}


def class_names(classes: Iterable[Object]) -> frozenset[str]:
    """The names of the IngressClasses that belong to the built-in controller."""
    return frozenset(name_of(one) for one in classes if spec_of(one).get("controller") == CONTROLLER)


def class_of(ingress: Object) -> str:
    """The class of an Ingress. Admission has filled in the default one, so an Ingress without a class belongs to
    nobody."""
    named = spec_of(ingress).get("ingressClassName") or annotations_of(ingress).get(ANNOTATION_INGRESS_CLASS)
    return named or ""


def named_by(ingress: Object) -> Iterator[tuple[str, ObjectKey]]:
    """The kind and key of the Secrets and ConfigMaps that the controller reads for an Ingress, all in its namespace."""
    namespace, annotations = namespace_of(ingress), annotations_of(ingress)
    for entry in spec_of(ingress).get("tls") or ():
        if entry.get("secretName"):
            yield "Secret", ObjectKey(namespace, entry["secretName"])
    for name, kind in _NAMING.items():
        if value := annotations.get(NGINX_PREFIX + name, "").strip():
            yield kind, ObjectKey(namespace, value.removeprefix(f"{namespace}/").removeprefix("/"))
