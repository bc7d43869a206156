"""Reads which clusters the user has on this machine, and which of them is the current context of kubectl."""

import base64
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from kajitori.cli.options.cluster_choice import KubectlContext, Surroundings
from kajitori.client.kubeconfig_paths import kubectl_kubeconfigs, listed_kubeconfigs
from kajitori.cluster.datadir.known_clusters import existing_clusters
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError


def read_surroundings(default: Path) -> Surroundings:
    layout = Layout(default)
    # A damaged or half-deleted cluster counts too: its commands name the ways to recover.
    parts = (layout.record, layout.revision_mark, layout.pki, layout.sandbox.root, layout.runtime)
    others = [each for each in existing_clusters() if each != default]
    return Surroundings(
        default=default,
        has_default=any(map(os.path.lexists, parts)),
        has_default_kubeconfig=os.access(layout.kubeconfig, os.R_OK),
        others=others,
        context=_read_context([default, *others]),
    )


def _read_context(clusters: Sequence[Path]) -> KubectlContext | None:
    """Return None without $KUBECONFIG and a current context. kubectl itself reports invalid files."""
    paths, is_from_variable = kubectl_kubeconfigs(), bool(listed_kubeconfigs())
    # Parsing a cluster's own file would take a tenth of a command.
    if len(paths) == 1 and (real := Path(os.path.realpath(paths[0]))).parent in clusters:
        return KubectlContext("", paths[0], real.parent, is_from_variable)

    if files := [path for path in paths if os.access(path, os.R_OK) and path.is_file()]:
        from kajitori.client.kubeconfig_editing import read_document

        with suppress(CommandError, OSError):
            documents = {path: read_document(path) for path in files}
            for path, document in documents.items():
                name = document.get("current-context")
                if name and (context := _find_entry(documents, "context", name)):
                    cluster = _find_entry(documents, "cluster", context.get("cluster"))
                    return KubectlContext(str(name), path, _recognize(cluster, clusters), is_from_variable)
    return KubectlContext("", paths[0], None, is_from_variable=True) if is_from_variable else None


def _find_entry(documents: Mapping[Path, Mapping[str, Any]], kind: str, name: object) -> Mapping[str, Any]:
    """Return the content of the first entry with this name, as kubectl does; empty without one."""
    for document in documents.values():
        for entry in document.get(f"{kind}s") or ():
            if entry.get("name") == name and isinstance(entry.get(kind), dict):
                return dict(entry[kind])
    return {}


def _recognize(cluster: Mapping[str, Any], clusters: Sequence[Path]) -> Path | None:
    """Every kubeconfig of a cluster has its CA, however it was copied. A restored copy has the same CA, so the
    extension of a merged context decides first, and then the server's address."""
    from kajitori.app.commands.kubeconfig_merge import cluster_id, is_of

    for root in clusters:
        if is_of({"cluster": cluster}, "clusters", [cluster_id(root)]):
            return root
    try:
        ca = base64.b64decode(str(cluster.get("certificate-authority-data", ""))).strip()
    except ValueError:
        return None
    candidates = [root for root in clusters if ca and _has_ca(root, ca)]
    if len(candidates) > 1:
        candidates = [root for root in candidates if _server_of(root) == cluster.get("server")] or candidates
    # The default cluster is first. While in doubt it is not chosen, so that no command deletes its data.
    return candidates[-1] if candidates else None


def _has_ca(root: Path, ca: bytes) -> bool:
    try:
        return ca in (Layout(root).pki / "ca.crt").read_bytes()
    except OSError:
        return False


def _server_of(root: Path) -> str:
    """Return the address in the cluster's own kubeconfig; "" without one."""
    from kajitori.client.kubeconfig_editing import read_document

    with suppress(CommandError, OSError):
        for entry in read_document(Layout(root).kubeconfig).get("clusters") or ():
            return str(entry["cluster"]["server"])
    return ""
