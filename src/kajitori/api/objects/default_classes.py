"""The default class, for objects that name none: the newest of those that are marked as the default."""

from collections.abc import Iterable

from kajitori.api.meta import Object, annotations_of, name_of
from kajitori.api.well_known import ANNOTATION_DEFAULT_INGRESS_CLASS, ANNOTATION_DEFAULT_STORAGE_CLASS

OF_STORAGE = (ANNOTATION_DEFAULT_STORAGE_CLASS, "storageclass.beta.kubernetes.io/is-default-class")
OF_INGRESS = (ANNOTATION_DEFAULT_INGRESS_CLASS,)
"""Annotations that mark a class as the default."""


def is_default(found: Object, marks: Iterable[str]) -> bool:
    return any(annotations_of(found).get(mark) == "true" for mark in marks)


def default_class(classes: Iterable[Object], marks: Iterable[str]) -> str:
    """The name of the default class; "" when no class is marked."""
    marked = [each for each in classes if is_default(each, marks)]
    newest = max((each["metadata"]["creationTimestamp"] for each in marked), default="")
    return min((name_of(each) for each in marked if each["metadata"]["creationTimestamp"] == newest), default="")
