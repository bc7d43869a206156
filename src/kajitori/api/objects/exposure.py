"""Whether the owner of a Gateway, an Ingress or a Service wants it kept from external clients."""

from collections.abc import Mapping

from kajitori.api.well_known import ANNOTATION_INTERNAL


def is_marked_internal(annotations: Mapping[str, str]) -> bool:
    """Whether `kajitori.io/internal` is set. Any value but "false" counts, so that a typo publishes nothing."""
    return annotations.get(ANNOTATION_INTERNAL, "false") != "false"
