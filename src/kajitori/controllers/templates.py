"""Compares pod templates by the pods they make, even if one was stored with other defaults. Pure."""

import copy
from typing import Any

from kajitori.api.defaults.pods import default_pod_template
from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of


def make_equal_pods(one: Object, other: Object) -> bool:
    """Whether two pod templates produce equal pods.

    Defaulted and empty fields are ignored, so that a template that another version or server stored does not restart
    the pods.
    """
    if one == other:
        return True
    return _gist(one) == _gist(other) and _filled(one) == _filled(other)


def _gist(template: Object) -> tuple[Any, ...]:
    """Return labels, annotations, images and commands, which defaulting never changes.

    Most templates that differ do so here, which saves the full comparison.
    """
    meta = template.get("metadata") or {}
    containers = [(c.get("image"), c.get("command"), c.get("args")) for c in containers_of(template["spec"])]
    return meta.get("labels") or {}, meta.get("annotations") or {}, containers


def _filled(template: Object) -> Any:
    """Return a copy of the template with all defaults set, and without empty fields."""
    filled = copy.deepcopy(_without_empty(template))
    default_pod_template(filled)
    return _without_empty(filled)


def _without_empty(value: Any) -> Any:
    """The value without nulls and empty lists, which mean nothing; an empty object (`emptyDir: {}`) has a meaning."""
    if isinstance(value, dict):
        return {key: _without_empty(part) for key, part in value.items() if part is not None and part != []}
    return [_without_empty(part) for part in value] if isinstance(value, list) else value
