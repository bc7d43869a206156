"""Allows the Ingress server to read certificates and the Secrets that Ingresses name. RBAC cannot express this.

Joined nodes serve Ingresses and Gateways with their own identity. They may read only the Secrets and ConfigMaps that
a served Ingress, a served Gateway or a BackendTLSPolicy names. A Gateway of another namespace counts only while a
ReferenceGrant lets it refer to the object.
"""

from collections import Counter
from collections.abc import Iterable

from kajitori.api.gateway import kinds
from kajitori.api.gateway.grants import ReferenceGrants
from kajitori.api.gateway.named import named_by
from kajitori.api.gateway.ownership import class_names, parent_of
from kajitori.api.kinds import networking
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.objects import ingresses
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.authz.node import node_of
from kajitori.apiserver.requests.interfaces import Attributes, Objects, Verdict

USER = "system:kajitori:ingress"
_CERTIFICATES = "type=kubernetes.io/tls"
"""The field selector with which it watches all certificates at once."""
_KINDS = {"secrets": "Secret", "configmaps": "ConfigMap"}
_READS = frozenset(("get", "list", "watch"))
_ACROSS_NAMESPACES = {kind.kind: kind for kind in (kinds.GATEWAY, kinds.LISTENER_SET)}
"""Kinds of the Gateway API that may refer to Secrets and ConfigMaps of other namespaces."""


class IngressAuthorizer:
    """Follows Ingresses through `Objects.subscribe`, and allows reads of the Secrets that they name."""

    def __init__(self, objects: Objects, registry: Registry) -> None:
        self._objects = objects
        self._registry = registry
        self._named: dict[ObjectKey, tuple[str, frozenset[tuple[str, ObjectKey]]]] = {}
        """The class of each Ingress, and the objects that it names."""
        self._classes: dict[tuple[str, ObjectKey], Counter[str]] = {}
        """The classes of the Ingresses that name an object."""
        self.stop = objects.subscribe(networking.INGRESS, self._changed)

    def authorize(self, asked: Attributes) -> tuple[Verdict, str]:
        is_server = asked.user.name == USER
        if not (is_server or node_of(asked.user)) or asked.group or asked.resource not in _KINDS:
            return Verdict.NO_OPINION, ""
        if asked.verb not in _READS or asked.subresource:
            return Verdict.NO_OPINION, ""
        key, kind = ObjectKey(asked.namespace, asked.name), _KINDS[asked.resource]
        if (
            asked.name
            and asked.namespace
            and (self._is_named_by_ingresses(kind, key) or self._is_named_by_gateways(kind, key))
        ):
            return Verdict.ALLOW, ""
        if asked.resource != "secrets":
            return Verdict.NO_OPINION, ""
        if (is_server and asked.field_selector == _CERTIFICATES) or key == networking.DEFAULT_CERTIFICATE:
            return Verdict.ALLOW, ""
        return Verdict.NO_OPINION, "no Ingress that this cluster serves references this Secret"

    def _is_named_by_ingresses(self, kind: str, key: ObjectKey) -> bool:
        classes = self._classes.get((kind, key))
        if not classes:
            return False
        return not ingresses.class_names(self._objects.cached_list(networking.INGRESS_CLASS)).isdisjoint(classes)

    def _is_named_by_gateways(self, kind: str, key: ObjectKey) -> bool:
        """This is looked up each time, because the Gateway API's kinds come and go; a node asks once for each object
        that it follows."""
        own = (kinds.GATEWAY, kinds.LISTENER_SET, kinds.BACKEND_TLS_POLICY)
        sources = {(source, key.namespace) for source in own}
        grants = ReferenceGrants(self._list(kinds.REFERENCE_GRANT, key.namespace))
        sources |= {
            (_ACROSS_NAMESPACES[source], namespace)
            for source, namespace in grants.sources(kind, key)
            if source in _ACROSS_NAMESPACES
        }
        return any(
            (kind, key) in named_by(found) and self._is_served(source, found)
            for source, namespace in sources
            for found in self._list(source, namespace)
        )

    def _is_served(self, kind: Resource, found: Object) -> bool:
        """Whether the object is for the built-in controller. A BackendTLSPolicy is for all controllers."""
        if kind is kinds.BACKEND_TLS_POLICY:
            return True
        if kind is kinds.LISTENER_SET:
            parent = parent_of(found)
            gateways = self._list(kinds.GATEWAY, parent.namespace)
            return any(key_of(each) == parent and self._is_served(kinds.GATEWAY, each) for each in gateways)
        return found["spec"]["gatewayClassName"] in class_names(self._list(kinds.GATEWAY_CLASS, ""))

    def _list(self, kind: Resource, namespace: str) -> Iterable[Object]:
        served = self._registry.by_path(kind.group, kind.version, kind.plural)
        if served is None and (earlier := kinds.earlier_version(kind)):
            return self._list(earlier, namespace)
        return self._objects.cached_list(served, namespace) if served else ()

    def _changed(self, event: str, ingress: Object) -> None:
        key = key_of(ingress)
        class_name, named = self._named.pop(key, ("", frozenset()))
        for one in named:
            self._classes[one] -= Counter([class_name])
            if not self._classes[one]:
                del self._classes[one]
        if event != "DELETED" and (named := frozenset(ingresses.named_by(ingress))):
            self._named[key] = (class_name := ingresses.class_of(ingress)), named
            for one in named:
                self._classes.setdefault(one, Counter())[class_name] += 1
