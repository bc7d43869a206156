"""Decides which objects the operator of a custom resource could create. Pure."""

import re
from collections.abc import Sequence

from kajitori.api.meta import Object, name_of
from kajitori.why.explanation import Ref
from kajitori.why.kinds import is_custom

_CONFIGURING = re.compile(
    r"(Monitor|Scrape|Probe|Rule|Policy|Route(TCP|UDP)?|Autoscaler|ScaledObject|VirtualService|Dashboard|Middleware)$"
)
"""The endings of kinds that configure a program which runs elsewhere."""
_SELECTING = ("selector", "podSelector", "workloadSelector", "endpointSelector")
_RUNNING = ("template", "workloadRef", "replicas")
_ISSUING = re.compile(r"(Secret|Certificate|Issuer)$")
"""The endings of kinds that create no more than the object that they name."""


def could_create(obj: Object) -> bool:
    """Whether it is a custom resource that could create an object. One that only selects what exists does not."""
    if not is_custom(Ref.of(obj).group) or _CONFIGURING.search(obj["kind"]):
        return False
    spec = obj.get("spec")
    fields = spec.keys() if isinstance(spec, dict) else ()
    return any(name in fields for name in _RUNNING) or not any(name in fields for name in _SELECTING)


def derived_prefixes(objects: Sequence[Object]) -> tuple[str, ...]:
    """The beginnings of names that operators may give to what they create, such as `pg-` for the database `pg`."""
    return tuple(f"{name_of(each)}-" for each in objects if could_create(each) and not _ISSUING.search(each["kind"]))
