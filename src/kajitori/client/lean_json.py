"""Decodes responses without their managedFields, which take a third of the time to decode a pod."""

from typing import Any

import orjson

from kajitori.api.resource import Resource

_START = b',"managedFields":['
_OTHER_METADATA = b'"volumeClaimTemplate"'
_KINDS = {("", "pods"), ("", "nodes"), ("coordination.k8s.io", "leases")}
"""Numerous kinds without templates or free-form fields, in which the same key could be a user's data."""


def can_be_lean(resource: Resource) -> bool:
    return (resource.group, resource.plural) in _KINDS


def loads_lean(text: bytes, objects: int = 1) -> Any:
    """Like `orjson.loads`, but this many objects (-1 for all) may lack their managedFields.

    Each list is cut at its first `]`. If that is not its end, the rest cannot be valid JSON: a closing bracket is left
    over, or the quotes are inverted up to the next `metadata` or the end. The whole text is decoded then.
    """
    first, *others = text.split(_START, objects)
    if others and text.find(_OTHER_METADATA, 0, len(text) - len(others[-1])) < 0:
        try:
            return orjson.loads(b"".join([first, *[each[each.find(b"]") + 1 :] for each in others]]))
        except orjson.JSONDecodeError:
            pass
    return orjson.loads(text)
