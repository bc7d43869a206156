"""Completes the description of a static pod from a file or a page into a pod that can run without the API server."""

import json
import logging
from hashlib import sha256
from pathlib import Path
from typing import Any

from kajitori.api.errors import BadRequest
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object
from kajitori.api.objects.pod_references import kind_referenced
from kajitori.api.objects.pods import SOURCE
from kajitori.api.schema import conform
from kajitori.api.schema.gated_fields import drop_gated_fields, unsupported_fields
from kajitori.api.yaml_documents import YamlError, load_yaml_documents, yaml_problem
from kajitori.kit.encodings import NotText, decode_text

logger = logging.getLogger(__name__)

FILE_BYTES_MAX = 1024 * 1024
FILE_SOURCE = "file"
HASH = "kubernetes.io/config.hash"


class BadManifest(Exception):
    """The content of a file is not a pod that can run without the API server."""


def static_pod(text: bytes, file: Path, node: str) -> Object:
    """The pod that a file describes. Raises BadManifest."""
    return completed(read_document(text, str(file)), f"file:{file}", FILE_SOURCE, node)


def read_document(text: bytes, place: str) -> Any:
    """The first document, as upstream. Raises BadManifest."""
    try:
        documents = load_yaml_documents(decode_text(text))
    except YamlError as error:
        raise BadManifest(f"not YAML: {yaml_problem(error)}") from None
    except NotText as error:
        raise BadManifest(str(error)) from None
    if len(documents) > 1:
        logger.warning("static pod %s: only its first document is used: put each pod into its own file", place)
    return documents[0] if documents else None


def completed(pod: Any, place: str, source: str, node: str) -> Object:
    """Decode a static pod as the API server does, and fill in its name suffix, uid and defaults. This modifies `pod`.
    Raises BadManifest.

    `place` is the file or URL that it comes from, and is hashed into the uid. `source` is "file" or "http".
    """
    if not isinstance(pod, dict) or (pod.get("apiVersion"), pod.get("kind")) != ("v1", "Pod"):
        raise BadManifest("not a Pod of v1")
    # The same manifest gets the same uid after a restart of the agent, and a changed one makes another pod.
    digest = sha256(json.dumps(pod, sort_keys=True).encode() + f"host:{node}{place}".encode()).hexdigest()[:32]
    try:
        unknown = conform(POD, pod)
    except BadRequest as error:
        raise BadManifest(str(error)) from None
    if unknown:
        logger.warning("static pod %s: unknown fields are ignored: %s", pod["metadata"].get("name"), ", ".join(unknown))

    metadata, spec = pod.get("metadata") or {}, pod.get("spec")
    if not spec or not metadata.get("name"):
        raise BadManifest("a name and a spec are required")
    uid = metadata.get("uid") or digest
    metadata["name"] = f"{metadata['name']}-{node.lower()}"
    metadata["namespace"] = metadata.get("namespace") or "default"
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
