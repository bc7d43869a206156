"""Definitions of metrics.k8s.io. Upstream's list of definitions lacks them, because metrics-server is a separate
project."""

from typing import Any

from kajitori.api.meta import Object
from kajitori.upstream.features import is_at_least

GROUP = "metrics.k8s.io"
_META = "#/$defs/io.k8s.apimachinery.pkg.apis.meta.v1."
_QUANTITY = {"$ref": "#/$defs/io.k8s.apimachinery.pkg.api.resource.Quantity"}
_USAGE = {
    "description": "CPU and memory usage during the window.",
    "type": "object",
    "additionalProperties": _QUANTITY,
}
_HEAD = {
    "apiVersion": {"type": "string", "description": "The version of this object's schema."},
    "kind": {"type": "string", "description": "The name of this object's schema."},
}
_MEASURED = {
    **_HEAD,
    "metadata": {"description": "Name, namespace and labels of the measured object.", "$ref": f"{_META}ObjectMeta"},
    "timestamp": {"description": "The end of the window.", "$ref": f"{_META}Time"},
    "window": {"description": "The length of the window, such as 10s.", "type": "string"},
}


def served_versions() -> tuple[str, ...]:
    return ("v1", "v1beta1") if is_at_least(37) else ("v1beta1",)


def definition_name_of(version: str, kind: str) -> str:
    return f"io.k8s.metrics.pkg.apis.metrics.{version}.{kind}"


def _kind(version: str, kind: str, description: str, properties: dict[str, Any], required: list[str]) -> Object:
    return {
        "description": description,
        "type": "object",
        "properties": properties,
        "required": required,
        "x-kubernetes-group-version-kind": [{"group": GROUP, "version": version, "kind": kind}],
    }


def _list(version: str, kind: str) -> Object:
    items = {"type": "array", "items": {"$ref": f"#/$defs/{definition_name_of(version, kind)}"}}
    properties = {
        **_HEAD,
        "items": {"description": "The list of metrics.", **items},
        "metadata": {"description": "Standard list metadata.", "$ref": f"{_META}ListMeta"},
    }
    return _kind(version, f"{kind}List", f"{kind}List is a list of {kind}.", properties, ["items"])


def definitions() -> dict[str, Object]:
    return {name: each for version in served_versions() for name, each in _definitions(version).items()}


def _definitions(version: str) -> dict[str, Object]:
    container = definition_name_of(version, "ContainerMetrics")
    containers = {
        "description": "The resource usage of each container.",
        "type": "array",
        "items": {"$ref": f"#/$defs/{container}"},
        "x-kubernetes-patch-merge-key": "name",
        "x-kubernetes-patch-strategy": "merge",
    }
    name = {"type": "string", "description": "The name of the container in the pod spec."}
    measured = ["timestamp", "window"]
    kinds = {
        "NodeMetrics": ("The resource usage of a node.", {**_MEASURED, "usage": _USAGE}, [*measured, "usage"]),
        "PodMetrics": (
            "The resource usage of a pod.",
            {**_MEASURED, "containers": containers},
            [*measured, "containers"],
        ),
    }
    found = {definition_name_of(version, kind): _kind(version, kind, *rest) for kind, rest in kinds.items()}
    found |= {definition_name_of(version, f"{kind}List"): _list(version, kind) for kind in kinds}
    found[container] = {
        "description": "The resource usage of a container.",
        "type": "object",
        "properties": {"name": name, "usage": _USAGE},
        "required": ["name", "usage"],
    }
    return found
