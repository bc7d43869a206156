"""The values that the downward API shows of a pod: `fieldRef` and `resourceFieldRef`."""

import re
from collections.abc import Mapping

from kajitori.api.meta import Object, annotations_of, labels_of, name_of, namespace_of, uid_of
from kajitori.api.values.quantity import milli, parse, value

_SUBSCRIPT = re.compile(r"metadata\.(labels|annotations)\['([^']*)'\]")
_NANO = 10**9


def _quoted(text: str) -> str:
    """Quotes like Go's %q, which is how the files of a downward API volume hold labels."""
    special = {"\n": "\\n", "\t": "\\t", "\r": "\\r", '"': '\\"', "\\": "\\\\"}
    return '"' + "".join(special.get(c, c) for c in text) + '"'


def _lines(mapping: dict[str, str]) -> str:
    return "\n".join(f"{key}={_quoted(mapping[key])}" for key in sorted(mapping))


def pod_field(pod: Object, path: str, *, host_ips: tuple[str, ...] = (), pod_ips: tuple[str, ...] = ()) -> str:
    """Return the value of a `fieldRef` path, such as `metadata.name`. Raises KeyError for an unsupported path."""
    # A path such as `metadata.labels['app']` selects one label or annotation.
    if match := _SUBSCRIPT.fullmatch(path):
        field, key = match.groups()
        values = labels_of(pod) if field == "labels" else annotations_of(pod)
        return values.get(key, "")
    simple = {
        "metadata.name": name_of(pod),
        "metadata.namespace": namespace_of(pod),
        "metadata.uid": uid_of(pod),
        "metadata.labels": _lines(dict(labels_of(pod))),
        "metadata.annotations": _lines(dict(annotations_of(pod))),
        "spec.nodeName": pod["spec"].get("nodeName", ""),
        "spec.serviceAccountName": pod["spec"].get("serviceAccountName", ""),
        "status.hostIP": host_ips[0] if host_ips else "",
        "status.hostIPs": ",".join(host_ips),
        "status.podIP": pod_ips[0] if pod_ips else "",
        "status.podIPs": ",".join(pod_ips),
    }
    return str(simple[path])


def resource_field(
    container: Object, limits: Mapping[str, str], resource: str, divisor: str, allocatable: Mapping[str, str]
) -> str:
    """Return the value of a `resourceFieldRef` such as `limits.cpu`, in units of `divisor`, rounded up.

    `limits` are the container's effective limits. A missing or zero limit counts as the node's `allocatable` quantity,
    and a missing request as zero.
    """
    side, _, name = resource.partition(".")
    if side == "limits":
        quantity = limits.get(name)
        if quantity is None or parse(quantity).nanos == 0:
            quantity = allocatable.get(name, "0")
    else:
        requests = (container.get("resources") or {}).get("requests") or {}
        quantity = requests.get(name)
        if quantity is None:
            quantity = "0"
    # The division is in billionths, so that it needs only integers. `-(-a // b)` rounds up.
    unit = parse(divisor or "1").nanos or _NANO
    if name == "cpu":
        return str(-(-milli(quantity) * 10**6 // unit))
    return str(-(-value(quantity) * _NANO // unit))
