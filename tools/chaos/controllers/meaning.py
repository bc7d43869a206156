"""What selectors, tolerations and amounts mean, according to the API reference.

The product has functions for all of this. The checks do not use them, or a bug in one would excuse itself.
"""

import math
from collections import defaultdict
from collections.abc import Mapping
from fractions import Fraction
from string import ascii_letters
from typing import Any

from kajitori.api.meta import Object, labels_of, name_of

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_SUFFIXES = {suffix: Fraction(1000) ** power for power, suffix in enumerate(("n", "u", "m", "", *"kMGTPE"), -3)}
_SUFFIXES |= {f"{letter}i": Fraction(1024) ** power for power, letter in enumerate("KMGTPE", 1)}


def at(value: Any, *path: str) -> Any:
    """The value below these fields; an empty dict, which also iterates like an empty list, if there is none."""
    for field in path:
        value = (value or {}).get(field)
    return value or {}


def amount(quantity: str) -> Fraction:
    number = quantity.rstrip(ascii_letters)
    return Fraction(number) * _SUFFIXES[quantity[len(number) :]]


def part_of(total: int, value: int | str, *, round_up: bool) -> int:
    """Resolve a number or a percentage."""
    if isinstance(value, int):
        return value
    exact = Fraction(total * int(value.removesuffix("%")), 100)
    return math.ceil(exact) if round_up else math.floor(exact)


def requests_of(spec: Object) -> dict[str, Fraction]:
    """The most that a pod's containers request at one time, unless the pod has its own requests."""
    peak: dict[str, Fraction] = defaultdict(Fraction)
    running: dict[str, Fraction] = defaultdict(Fraction)
    for field in ("initContainers", "containers"):
        for container in at(spec, field):
            for name, quantity in at(container, "resources", "requests").items():
                peak[name] = max(peak[name], running[name] + amount(quantity))
                if field == "containers" or container.get("restartPolicy") == "Always":
                    running[name] += amount(quantity)
    peak.update({name: amount(quantity) for name, quantity in at(spec, "resources", "requests").items()})
    return peak


def _meets(requirement: Object, labels: Mapping[str, str]) -> bool:
    """No label in a scenario is a number, so Gt and Lt never hold."""
    value, values = labels.get(requirement["key"]), at(requirement, "values")
    results = {"In": value in values, "NotIn": value not in values, "Exists": value is not None}
    return (results | {"DoesNotExist": value is None}).get(requirement["operator"], False)


def selects(selector: Object | None, obj: Object) -> bool:
    if selector is None or not at(selector, "matchLabels").items() <= labels_of(obj).items():
        return False
    return all(_meets(each, labels_of(obj)) for each in at(selector, "matchExpressions"))


def selects_node(selector: Object, node: Object) -> bool:
    """Whether the node matches one term of a NodeSelector. An absent selector allows all, and an empty term none."""

    def matches(term: Object) -> bool:
        results = [_meets(each, labels_of(node)) for each in at(term, "matchExpressions")]
        results += [_meets(each, {"metadata.name": name_of(node)}) for each in at(term, "matchFields")]
        return bool(results) and all(results)

    return not selector or any(map(matches, selector["nodeSelectorTerms"]))


def allows_node(spec: Object, node: Object) -> bool:
    """Whether a pod's nodeSelector and node affinity allow the node."""
    has_labels = selects({"matchLabels": spec.get("nodeSelector")}, node)
    return has_labels and selects_node(at(spec, "affinity", "nodeAffinity", REQUIRED), node)


def tolerations_for(spec: Object, taint: Object) -> list[Object]:
    return [
        each
        for each in at(spec, "tolerations")
        if each.get("effect", "") in ("", taint["effect"]) and each.get("key", "") in ("", taint["key"])
        if each.get("operator") == "Exists" or each.get("value", "") == taint.get("value", "")
    ]


def taints_with(node: Object, *effects: str) -> list[Object]:
    return [each for each in at(node, "spec", "taints") if each["effect"] in effects]
