"""The fields that a command may change, and how. A field that is not listed may not be changed. Pure."""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from kajitori.api.meta import Object, namespace_of
from kajitori.api.values import quantity
from kajitori.why.facts.names import is_respelled_label, is_typo
from kajitori.why.gate.risks import Risk
from kajitori.why.kinds import has_pod_spec
from kajitori.why.repairs import template_of


@dataclass(frozen=True, slots=True)
class FieldChange:
    """A value is None where the field is absent. `before` is the whole object."""

    path: str
    old: Any
    new: Any
    before: Object


Rule = Callable[[FieldChange], Risk | None]
_DEFAULT_CLASSES = (None, "nginx", "traefik", "haproxy", "contour", "kong", "cilium", "istio", "gce", "public")


def _allow(_change: FieldChange) -> None:
    return None


def _allow_values(*values: object) -> Rule:
    return lambda change: None if change.new in values else Risk.PROTECTION


def _allow_addition(change: FieldChange) -> Risk | None:
    return None if change.old is None else Risk.GUESS


def _allow_typo(change: FieldChange) -> Risk | None:
    return None if is_typo(change.old or "", change.new or "") else Risk.GUESS


def _allow_increase(change: FieldChange) -> Risk | None:
    return None if change.new and quantity.compare(change.new, change.old or 0) >= 0 else Risk.GUESS


def _allow_non_root(change: FieldChange) -> Risk | None:
    return None if change.new and change.old is None else Risk.PROTECTION


def _allow_typos_in_text(change: FieldChange) -> Risk | None:
    """Words may be added, removed or moved, and numbers may change. A word is replaced only by its right spelling."""
    old, new = (_count_words(each, namespace_of(change.before)) for each in (change.old, change.new))
    removed = old - new
    is_respelled = all(any(is_typo(wrong, word) for wrong in removed) for word in new - old)
    return None if is_respelled or not removed else Risk.GUESS


def _count_words(value: object, namespace: str) -> Counter[str]:
    """All DNS names of one Service count as the same word."""
    if isinstance(value, dict | list):
        words = Counter[str]()
        for each in value.values() if isinstance(value, dict) else value:
            words.update(_count_words(each, namespace))
        return words
    names = (each for each in re.findall(r"[\w.-]+", str(value or "")) if not each.isdigit())
    return Counter(re.sub(r"\.svc(\..*)?$", "", each).removesuffix(f".{namespace}") for each in names)


def _allow_respelled_selector(change: FieldChange) -> Risk | None:
    old, new = change.old or {}, change.new or {}
    is_kept = all(any(is_respelled_label(wrong, right) for right in new.items()) for wrong in old.items())
    return None if old and is_kept and len(new) >= len(old) else Risk.SELECTOR


def _allow_harmless_mounts(change: FieldChange) -> Risk | None:
    """A container gets no new access to a Secret, a claim or the node."""
    volumes = template_of(change.before)["spec"].get("volumes") or ()
    guarded = {each["name"] for each in volumes if not each.keys() & {"emptyDir", "configMap"}}
    mounts = (each for each in change.new or () if each["name"] in guarded)
    return None if all(any(_covers_mount(old, new) for old in change.old or ()) for new in mounts) else Risk.PROTECTION


def _covers_mount(old: Object, new: Object) -> bool:
    fields = ("name", "readOnly", "subPathExpr", "mountPropagation")
    has_files = not old.get("subPath") or is_typo(old["subPath"], new.get("subPath") or "")
    return has_files and all((old.get(each) or None) == (new.get(each) or None) for each in fields)


def _allow_same_readers(change: FieldChange) -> Risk | None:
    old, new = (0o644 if each is None else each for each in (change.old, change.new))
    return Risk.PROTECTION if new & ~old & 0o044 else None


def _allow_ingress_class(change: FieldChange) -> Risk | None:
    """Another class may be public where the missing one was internal, unless that is a controller's default."""
    return None if change.new == "kajitori" and change.old in _DEFAULT_CLASSES else _allow_typo(change)


def _allow_class_removal(change: FieldChange) -> Risk | None:
    return None if change.new is None and change.old in _DEFAULT_CLASSES else Risk.PROTECTION


def _allow_if_headless(change: FieldChange) -> Risk | None:
    return None if change.before["spec"].get("clusterIP") == "None" else Risk.PROTECTION


_POD = r"spec\.(jobTemplate\.spec\.)?(template\.spec\.)?"
_CONTAINER = _POD + r"(initC|c)ontainers\[\d+\]\."
_VOLUME = _POD + r"volumes\[\d+\]\."
_SECURITY = rf"({_POD}|{_CONTAINER})securityContext\."
_OF_WORKLOADS: Mapping[str, Rule] = {
    _CONTAINER + r"(env|command|args)": _allow_typos_in_text,
    _CONTAINER + r"(image|envFrom\[\d+\]\.\w+\.name)": _allow_typo,
    _CONTAINER + r"(imagePullPolicy|\w+Probe)": _allow,
    _CONTAINER + r"resources\.(limits|requests)\.(cpu|memory)": _allow_increase,
    _CONTAINER + "volumeMounts": _allow_harmless_mounts,
    _SECURITY + "(runAsUser|fsGroup)": _allow_non_root,
    _SECURITY + "runAsNonRoot": _allow_values(True),
    _SECURITY + "allowPrivilegeEscalation": _allow_values(False),
    _SECURITY + "seccompProfile": _allow_values({"type": "RuntimeDefault"}),
    _SECURITY + "capabilities": _allow_values({"drop": ["ALL"]}),
    _VOLUME + r"(name|emptyDir)": _allow_addition,
    _VOLUME + r"configMap\.defaultMode": _allow,
    _VOLUME + r"secret\.defaultMode": _allow_same_readers,
    _VOLUME + r".+\.(name|secretName|claimName|key)": _allow_typo,
    _POD + r"imagePullSecrets\[\d+\]\.name": _allow_addition,
    _POD + "(priorityClassName|runtimeClassName|schedulerName)": _allow_typo,
    _POD + "nodeSelector": _allow_respelled_selector,
    _POD + "(dnsPolicy|enableServiceLinks)": _allow,
    r"spec\.strategy\.rollingUpdate\.maxUnavailable": _allow_values(1),
}
_OF_ROUTES: Mapping[str, Rule] = {
    r"spec\.(rules.*backendRefs\[\d+\]\.name|parentRefs\[\d+\]\.sectionName)": _allow_typo,
    r"spec\.rules.*backendRefs\[\d+\]\.port": _allow,
}
_BY_KIND: Mapping[str, Mapping[str, Rule]] = {
    "ConfigMap": {"data": _allow_typos_in_text},
    "Gateway": {r"spec\.gatewayClassName": _allow_typo},
    "GRPCRoute": _OF_ROUTES,
    "HTTPRoute": _OF_ROUTES,
    "HorizontalPodAutoscaler": {
        r"spec\.scaleTargetRef\.(apiVersion|kind)": _allow,
        r"spec\.scaleTargetRef\.name": _allow_typo,
    },
    "Ingress": {
        r"spec\..*(service\.name|secretName)": _allow_typo,
        r"spec\..*(service\.port|\.path|\.pathType)": _allow,
        r"spec\.ingressClassName": _allow_ingress_class,
        r"metadata\.annotations\.kubernetes\.io/ingress\.class": _allow_class_removal,
    },
    "PersistentVolumeClaim": {r"spec\.storageClassName": _allow_typo},
    "Service": {
        r"spec\.selector": _allow_respelled_selector,
        r"spec\.ports\[\d+\]\.(targetPort|protocol)": _allow,
        r"spec\.externalName": _allow_typos_in_text,
        r"spec\.publishNotReadyAddresses": _allow_if_headless,
    },
}


def judge_fields(before: Object, after: Object) -> dict[str, Risk | None]:
    """The paths of the changed fields, each with its risk."""
    rules = _OF_WORKLOADS if has_pod_spec(before) else _BY_KIND.get(before["kind"], {})
    return dict(_judge(FieldChange("", before, after, before), rules))


def _judge(change: FieldChange, rules: Mapping[str, Rule]) -> Iterator[tuple[str, Risk | None]]:
    if change.old == change.new:
        return
    if rule := next((rule for pattern, rule in rules.items() if re.fullmatch(pattern, change.path)), None):
        yield change.path, rule(change)
        return
    old, new = _split(change.old), _split(change.new)
    if not old and not new:
        yield change.path, Risk.UNVERIFIED
    for step in old | new:
        path = f"{change.path}{step}".removeprefix(".")
        yield from _judge(FieldChange(path, old.get(step), new.get(step), change.before), rules)


def _split(value: object) -> dict[str, object]:
    if isinstance(value, list):
        return {f"[{index}]": each for index, each in enumerate(value)}
    return {f".{name}": each for name, each in value.items()} if isinstance(value, dict) else {}
