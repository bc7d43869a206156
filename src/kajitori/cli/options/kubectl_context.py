"""Reads the current context of the user's kubectl, and recognizes the user's own clusters in it."""

import base64
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from kajitori.cli.options.cluster_choice import KubectlContext
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError


def kubectl_files() -> list[Path]:
    """Return the readable files of kubectl's configuration."""
    listed = [Path(each) for each in os.environ.get("KUBECONFIG", "").split(os.pathsep) if each]
    with suppress(RuntimeError):  # the user may have no home directory
        listed = listed or [Path.home() / ".kube" / "config"]
    return [path for path in listed if os.access(path, os.R_OK) and path.is_file()]


def read_context(clusters: Sequence[Path]) -> KubectlContext | None:
    """Return None without a current context, also if the files are invalid: kubectl itself reports that."""
    files = kubectl_files()
    if not files:
        return None
    if len(files) == 1 and (root := files[0].resolve().parent) in clusters:  # parsing would take a tenth of a command
        return KubectlContext("", files[0], root)
    from kajitori.client.kubeconfig_editing import read_document

    with suppress(CommandError, OSError):
        documents = {path: read_document(path) for path in files}
        for path, document in documents.items():
            if name := document.get("current-context"):
                context = _find_entry(documents, "context", name)
                cluster = _find_entry(documents, "cluster", context.get("cluster"))
                return KubectlContext(str(name), path, _recognize(cluster, clusters)) if context else None
    return None


def _find_entry(documents: Mapping[Path, Mapping[str, Any]], kind: str, name: object) -> Mapping[str, Any]:
    """Return the content of the first entry with this name, as kubectl does; empty without one."""
    for document in documents.values():
        for entry in document.get(f"{kind}s") or ():
            if entry.get("name") == name and isinstance(entry.get(kind), dict):
                return dict(entry[kind])
    return {}


def _recognize(cluster: Mapping[str, Any], clusters: Sequence[Path]) -> Path | None:
    """Every kubeconfig of a cluster has its CA, however it was copied. A restored copy has the same CA, so the
    extension of a merged context decides first."""
    from kajitori.app.commands.kubeconfig_merge import cluster_id, is_of

    for root in clusters:
        if is_of({"cluster": cluster}, "clusters", [cluster_id(root)]):
            return root
    try:
        ca = base64.b64decode(str(cluster.get("certificate-authority-data", ""))).strip()
    except ValueError:
        return None
    for root in clusters:
        with suppress(OSError):
            if ca and ca in (Layout(root).pki / "ca.crt").read_bytes():
                return root
    return None
