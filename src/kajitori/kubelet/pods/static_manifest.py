"""Completes the description of a static pod from a file or a page into a pod that can run without the API server."""

import json
from hashlib import sha256
from pathlib import Path

from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object
from kajitori.api.objects.pod_references import kind_referenced
from kajitori.api.objects.pods import SOURCE
from kajitori.api.schema.gated_fields import drop_gated_fields, unsupported_fields
from kajitori.api.yaml_documents import YamlError, load_yaml

FILE_BYTES_MAX = 1024 * 1024
HASH = "kubernetes.io/config.hash"


class BadManifest(Exception):
    """The content of a file is not a pod that can run without the API server."""


def static_pod(text: bytes, file: Path, node: str) -> Object:
    """The pod that a file describes. Raises BadManifest."""
    try:
        pod = load_yaml(text)
    except YamlError as error:
        raise BadManifest(f"not YAML: {error}") from None
    return completed(pod, f"file:{file}", "file", node)


def completed(pod: Object, place: str, source: str, node: str) -> Object:
    """Return a static pod with its name suffix, uid and defaults filled in. Raises BadManifest.

    `place` is the file or URL that it comes from, and is hashed into the uid. `source` is "file" or "http".
    """
    try:
        return _complete(pod, place, source, node)
    except (AttributeError, KeyError, TypeError, ValueError) as error:  # no API server has checked the types
        raise BadManifest(
            f"a field has the wrong type ({error}): check it with `kubectl create --dry-run=server`"
        ) from None


def _complete(pod: Object, place: str, source: str, node: str) -> Object:
    """Fill in and validate a static pod, as `completed` describes. This modifies `pod`."""
    if not isinstance(pod, dict) or (pod.get("apiVersion"), pod.get("kind")) != ("v1", "Pod"):
        raise BadManifest("not a Pod of v1")
    metadata, spec = pod.get("metadata"), pod.get("spec")
    if not isinstance(metadata, dict) or not isinstance(spec, dict) or not metadata.get("name"):
        raise BadManifest("a name and a spec are required")
    # The same manifest gets the same uid after a restart of the agent, and a changed one makes another pod.
    digest = sha256(json.dumps(pod, sort_keys=True).encode() + f"host:{node}{place}".encode()).hexdigest()[:32]
    uid = metadata.get("uid") or digest
    metadata["name"] = f"{metadata['name']}-{node.lower()}"
    metadata.setdefault("namespace", "default")
    metadata["uid"] = uid
    metadata["annotations"] = {**(metadata.get("annotations") or {}), HASH: uid, SOURCE: source}
    spec["nodeName"] = node
    # A static pod tolerates every NoExecute taint, so that it is not evicted from a node with problems.
    tolerations = spec.get("tolerations") or []
    spec["tolerations"] = [*tolerations, {"operator": "Exists", "effect": "NoExecute"}]
    if POD.default is not None:
        POD.default(pod)
    drop_gated_fields(POD, pod)
    if POD.validate is not None and (errors := unsupported_fields(POD, pod) + POD.validate(pod)):
        raise BadManifest(", ".join(map(str, errors)))
    if what := kind_referenced(pod):
        raise BadManifest(f"static pods may not reference {what}")
    return {**pod, "status": {"phase": "Pending"}}
