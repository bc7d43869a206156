"""What a node with the built-in pod network reports about another one, in an annotation of its Node."""

import json
from collections.abc import Sequence
from contextlib import suppress

from kajitori.api.meta import Object, annotations_of

OTHER_NETWORK = "kajitori.io/other-pod-network"


def annotation_for(files: Sequence[str]) -> str | None:
    """`files` are the machine's paths of the CNI configurations that the node ignores. None if there are none."""
    return json.dumps({"files": files}) if files else None


def ignored_files(node: Object) -> list[str]:
    """The node's report, which is empty if the annotation is missing or malformed."""
    with suppress(LookupError, TypeError, ValueError):
        return list(json.loads(annotations_of(node)[OTHER_NETWORK])["files"])
    return []
