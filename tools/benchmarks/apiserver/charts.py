"""Objects with the shape and size of those in real charts: an application's manifests, and an operator's CRDs."""

from kajitori.api.meta import Object
from kajitori.api.schema.definitions import documented_definitions, reference, type_of

_INT_OR_STRING = ("Quantity", "IntOrString")
_OPAQUE = ("ObjectMeta", "FieldsV1")


def labels(name: str) -> Object:
    return {
        "app.kubernetes.io/name": name,
        "app.kubernetes.io/instance": "shop",
        "app.kubernetes.io/version": "2.4.1",
        "app.kubernetes.io/component": "server",
        "app.kubernetes.io/managed-by": "Helm",
        "helm.sh/chart": "shop-1.8.0",
    }


def _container(name: str, tag: str, port: int) -> Object:
    sources = [
        *({"configMapKeyRef": {"name": "shop", "key": f"setting.{number}", "optional": True}} for number in range(8)),
        *({"secretKeyRef": {"name": "shop", "key": key}} for key in ("user", "password")),
        *({"fieldRef": {"fieldPath": path}} for path in ("metadata.name", "metadata.namespace", "status.podIP")),
    ]
    probe = {"httpGet": {"path": "/healthz", "port": name}, "initialDelaySeconds": 10, "timeoutSeconds": 5}
    return {
        "name": name,
        "image": f"registry.example.com/shop/{name}:{tag}",
        "imagePullPolicy": "IfNotPresent",
        "args": [f"--port={port}", "--log-format=json", "--config=/etc/shop/config.yaml"],
        "ports": [{"name": name, "containerPort": port, "protocol": "TCP"}],
        "env": [{"name": f"SHOP_{number}", "valueFrom": source} for number, source in enumerate(sources)],
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"cpu": "1", "memory": "1Gi"}},
        "livenessProbe": probe,
        "readinessProbe": probe,
        "volumeMounts": [{"name": each, "mountPath": f"/etc/shop/{each}"} for each in ("config", "tls", "scratch")],
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "readOnlyRootFilesystem": True,
            "runAsNonRoot": True,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }


def pod_spec(name: str, tag: str) -> Object:
    selector = {"matchLabels": {"app.kubernetes.io/name": name}}
    term = {"weight": 100, "podAffinityTerm": {"labelSelector": selector, "topologyKey": "kubernetes.io/hostname"}}
    spread = {"maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "ScheduleAnyway"}
    migration = {key: value for key, value in _container("migrate", tag, 7000).items() if not key.endswith("Probe")}
    return {
        "initContainers": [migration],
        "containers": [_container("server", tag, 8080), _container("metrics", tag, 9090)],
        "volumes": [
            {"name": "config", "configMap": {"name": name}},
            {"name": "tls", "secret": {"secretName": name, "optional": True}},
            {"name": "scratch", "emptyDir": {}},
        ],
        "affinity": {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}},
        "topologySpreadConstraints": [spread | {"labelSelector": selector}],
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "securityContext": {"fsGroup": 1001, "runAsUser": 1001},
    }


def application(name: str) -> list[Object]:
    """The six objects of one component of a chart."""

    def build(api_version: str, kind: str, **fields: object) -> Object:
        return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "labels": labels(name)}, **fields}

    rbac, selector = "rbac.authorization.k8s.io", {"app.kubernetes.io/name": name}
    rule = {"apiGroups": [""], "resources": ["configmaps", "secrets"], "verbs": ["get", "list", "watch"]}
    role, account = {"apiGroup": rbac, "kind": "Role", "name": name}, {"kind": "ServiceAccount", "name": name}
    template = {"metadata": {"labels": labels(name)}, "spec": pod_spec(name, "2.4.1") | {"serviceAccountName": name}}
    return [
        build("v1", "ServiceAccount"),
        build("v1", "ConfigMap", data={f"setting.{number}": f"{name} {number} " * 20 for number in range(20)}),
        build(f"{rbac}/v1", "Role", rules=[rule]),
        build(f"{rbac}/v1", "RoleBinding", roleRef=role, subjects=[account]),
        build("v1", "Service", spec={"selector": selector, "ports": [{"port": 80, "targetPort": "server"}]}),
        build("apps/v1", "Deployment", spec={"selector": {"matchLabels": selector}, "template": template}),
    ]


def operator_crds(count: int) -> list[Object]:
    """Each contains the documented schema of a pod template, as those of many operators do."""
    definitions = documented_definitions()
    template = _structural(definitions["io.k8s.api.core.v1.PodTemplateSpec"], definitions)
    fields = ({f"size{number}": {"type": "integer"}, "template": template} for number in range(count))
    specs = ({"type": "object", "properties": each} for each in fields)
    return [crd("operator.example.com", f"Server{number}", {"spec": spec}) for number, spec in enumerate(specs)]


def crd(group: str, kind: str, properties: Object, **of_version: object) -> Object:
    """A namespaced kind with one version, whose plural is its name with an s."""
    plural, schema = f"{kind.lower()}s", {"openAPIV3Schema": {"type": "object", "properties": properties}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"plural": plural, "kind": kind},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema, **of_version}],
        },
    }


def _structural(schema: Object, definitions: dict[str, Object]) -> Object:
    """The schema as a CRD takes it, without references."""
    described = {"description": schema["description"]} if "description" in schema else {}
    if name := reference(schema):
        if name.endswith(_INT_OR_STRING):
            return described | {"x-kubernetes-int-or-string": True}
        return described | (
            {"type": "object"} if name.endswith(_OPAQUE) else _structural(definitions[name], definitions)
        )
    found = described | {"type": type_of(schema)}
    if "properties" in schema:
        found["properties"] = {key: _structural(child, definitions) for key, child in schema["properties"].items()}
    for key in ("items", "additionalProperties"):
        if isinstance(schema.get(key), dict):
            found[key] = _structural(schema[key], definitions)
    return found | ({"required": schema["required"]} if "required" in schema else {})
