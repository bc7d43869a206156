"""Mirror pods, which represent a node's static pods. They must not refer to objects that the API would have to provide.

Source: "Create static Pods", and the admission controllers reference, "NodeRestriction" and "ServiceAccount".
"""

from kajitori.api.meta import Object, annotations_of
from kajitori.api.objects.pod_references import kinds_named
from kajitori.api.well_known import ANNOTATION_MIRROR_POD


def is_mirror(pod: Object) -> bool:
    return ANNOTATION_MIRROR_POD in annotations_of(pod)


def names_secrets(pod: Object) -> bool:
    return "secrets" in kinds_named(pod)
