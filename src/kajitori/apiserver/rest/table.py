"""metav1.Table: what `kubectl get` prints."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from kajitori.api.columns.descriptions import AGE_HELP, NAME_HELP, description_of
from kajitori.api.columns.networks import cells_on_host
from kajitori.api.columns.v1_37 import changed_columns
from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.api.objects.forwarded_ports import HostAddresses
from kajitori.api.resource import Column, Resource
from kajitori.api.values.durations import time_since
from kajitori.api.values.go_text import quoted
from kajitori.upstream.features import is_at_least


def _age(obj: Object, now_s: float) -> str:
    return time_since(obj["metadata"].get("creationTimestamp"), now_s)


AGE = Column(name="Age", cell=_age, description=AGE_HELP)
_DEFAULT = (
    Column(name="Name", format="name", cell=lambda obj, _: obj["metadata"]["name"], description=NAME_HELP),
    AGE,
)


def columns_of(resource: Resource) -> Sequence[Column]:
    return resource.columns or _DEFAULT


def _cell(column: Column, obj: Object, now_s: float) -> Any:
    try:
        return column.cell(obj, now_s)
    except KeyError, TypeError, ValueError, AttributeError, IndexError:
        return None  # a faulty column must not hide the object


def check_included(include: str) -> None:
    """Raise BadRequest for an unknown value of `includeObject`."""
    if include not in ("", "Metadata", "Object", "None"):
        raise BadRequest(
            f"Unable to convert to Table as requested: includeObject: Invalid value: {quoted(include)}: must be "
            "'Metadata', 'Object', 'None', or empty"
        )


def table_of(
    resource: Resource,
    items: Iterable[Object],
    version: str,
    now_s: float,
    *,
    include: str = "Metadata",
    hosts: Callable[[], HostAddresses] | None = None,
) -> Object:
    """A Table with the kind's columns and one row for each object.

    `include` says which part of its object each row has: Metadata (default), Object, None. Raises BadRequest.
    """
    check_included(include)
    columns = columns_of(resource)
    if is_at_least(37):
        items = list(items)
        columns = changed_columns(resource, items) or columns
    api_version = f"meta.k8s.io/{version}"
    conditions = resource.row_conditions
    on_host = hosts() if hosts else None
    rows = []
    if resource.row_order is not None:
        items = sorted(items, key=resource.row_order)
    for obj in items:
        row: Object = {"cells": [_cell(column, obj, now_s) for column in columns]}
        if on_host is not None:
            changed = cells_on_host(obj, on_host)
            row["cells"] = [changed.get(each.name, cell) for each, cell in zip(columns, row["cells"], strict=True)]
        if conditions is not None and (row_conditions := conditions(obj)):
            row["conditions"] = row_conditions
        if include == "Object":
            row["object"] = obj
        elif include == "None":
            row["object"] = None
        else:
            row["object"] = {"kind": "PartialObjectMetadata", "apiVersion": api_version, "metadata": obj["metadata"]}
        rows.append(row)
    definitions = [
        {
            "name": c.name,
            "type": c.type,
            "format": c.format,
            "description": description_of(resource, c),
            "priority": c.priority,
        }
        for c in columns
    ]
    return {"kind": "Table", "apiVersion": api_version, "metadata": {}, "columnDefinitions": definitions, "rows": rows}
