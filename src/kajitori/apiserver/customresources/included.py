"""Installs the CRDs that come with the cluster, in the background.

One that a user changed or installed is not overwritten: an annotation records the content that was written here.
"""

import asyncio
import hashlib
import json
import logging
from collections.abc import Callable, Iterable

from kajitori.api.errors import AlreadyExists, StatusError
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.meta import Object, annotations_of, name_of
from kajitori.apiserver.requests.interfaces import Objects

log = logging.getLogger(__name__)

WRITTEN_AS = "kajitori.io/written-as"
_MANAGER = {
    "manager": "kajitori",
    "operation": "Update",
    "apiVersion": CUSTOM_RESOURCE_DEFINITION.api_version,
    "fieldsType": "FieldsV1",
    "fieldsV1": {"f:metadata": {"f:annotations": {f"f:{WRITTEN_AS}": {}}}},
}
"""All other fields have no owner, so a server-side apply has no conflict. Without any manager, it would have one."""


async def install(objects: Objects, wanted: Iterable[Object], written: Callable[[], None]) -> None:
    """`written` is called after each new one, whose names are then to be accepted."""
    for definition in wanted:
        try:
            if await _install(objects, definition):
                written()
        except StatusError as error:
            log.warning("the CustomResourceDefinition %s is not installed: %s", name_of(definition), error)
        await asyncio.sleep(0)


async def _install(objects: Objects, definition: Object) -> bool:
    digest = _digest(definition["spec"])
    marked = {**annotations_of(definition), WRITTEN_AS: digest}
    found = objects.cached(CUSTOM_RESOURCE_DEFINITION, name_of(definition))
    if found is None:
        try:
            new = {
                **definition,
                "metadata": {**definition["metadata"], "annotations": marked, "managedFields": [_MANAGER]},
            }
            await objects.create(CUSTOM_RESOURCE_DEFINITION, new)
        except AlreadyExists:
            return False
        return True
    if is_untouched(found) and (
        annotations_of(found)[WRITTEN_AS] != digest or not found["metadata"].get("managedFields")
    ):

        def change(present: Object) -> Object:
            if not is_untouched(present):
                return present
            annotations = {**annotations_of(present), **marked}
            metadata = {"managedFields": [_MANAGER], **present["metadata"], "annotations": annotations}
            return {**present, "metadata": metadata} | {
                "spec": {"conversion": present["spec"]["conversion"], **definition["spec"]}
            }

        await objects.change(CUSTOM_RESOURCE_DEFINITION, name_of(definition), "", change)
    return False


def is_untouched(found: Object) -> bool:
    """Whether a stored CRD is still what was written here."""
    return WRITTEN_AS in annotations_of(found) and annotations_of(found)[WRITTEN_AS] == _digest(found["spec"])


def _digest(spec: Object) -> str:
    content = {field: value for field, value in spec.items() if field != "conversion"}
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()[:16]
