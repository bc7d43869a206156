"""Applies `cluster_choice` to the clusters that the user has, and words its result."""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from kajitori.cli.options.cluster_choice import Choice, Reason, Surroundings, Use, choose_cluster, use_of
from kajitori.cli.options.kubectl_context import kubectl_files, read_context
from kajitori.cluster.datadir.known_clusters import describe_clusters, existing_clusters, selecting_option
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import (
    cluster_name,
    is_cluster_name,
    named_data_dir,
)
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.system.console import quoted


def choose_unnamed(command: str, parameters: Mapping[str, object], default: Path) -> Choice:
    """Return the cluster of a command that names none, and say so if the user may expect another. Raises
    CommandError if it must name one."""
    use = use_of(command, parameters)
    if use is Use.INDIFFERENT or _has_cluster_already(command, parameters, use, default):
        return Choice(default, Reason.DEFAULT)
    others = [each for each in existing_clusters() if each != default]
    has_default = _has_cluster(default, use)
    found = Surroundings(default, has_default, others, read_context([default, *others] if has_default else others))
    choice = choose_cluster(use, found)
    is_guess = choice.reason in (Reason.CONTEXT, Reason.ONLY_CLUSTER)
    if choice.reason is Reason.MUST_BE_NAMED or (is_guess and _loses_objects(command, choice.data_dir)):
        raise CommandError(
            f"there is no cluster in {default}, and this command deletes or replaces data: choose one of yours with "
            f"{describe_clusters(others)}"
        )
    if remark := _describe_choice(choice, use, found):
        progress(remark)
    return choice


def _loses_objects(command: str, root: Path) -> bool:
    """Whether the command stops a cluster that keeps its objects in memory."""
    if command not in ("down", "restart"):
        return False
    from kajitori.cluster.datadir.record import require_record

    with suppress(CommandError):  # the command itself reports that
        return require_record(Layout(root)).store == "memory"
    return False


def _has_cluster(default: Path, use: Use) -> bool:
    layout = Layout(default)
    if use is Use.QUERIES:
        return os.access(layout.kubeconfig, os.R_OK)
    # A damaged or half-deleted cluster counts too: its commands name the ways to recover.
    return any(
        map(os.path.lexists, (layout.record, layout.revision_mark, layout.pki, layout.sandbox.root, layout.runtime))
    )


def _has_cluster_already(command: str, parameters: Mapping[str, object], use: Use, default: Path) -> bool:
    """Whether the command finds its cluster by other means, which have no data directory."""
    has_variable = bool(os.environ.get("KUBECONFIG"))
    if command == "kubectl":
        from kajitori.cluster.host.kubectl import needs_cluster

        if isinstance(words := parameters.get("arguments"), tuple) and not needs_cluster(words):
            return True
        return has_variable and bool(kubectl_files()) and not os.path.lexists(Layout(default).kubeconfig)
    if command == "kubeconfig":  # its --name is no option of this module
        name = str(parameters.get("name") or "")
        return is_cluster_name(name) and named_data_dir(name).is_dir()
    # Without a kubeconfig, `why -f` tries the manifests in an empty cluster.
    tries_manifests = bool(parameters.get("files")) and not _has_cluster(default, use)
    return use is Use.QUERIES and (has_variable or tries_manifests)


def _describe_choice(choice: Choice, use: Use, found: Surroundings) -> str:
    """Return the line for standard error; empty if the choice is the obvious one."""
    title = f"the cluster {name}" if (name := cluster_name(choice.data_dir)) else f"the cluster in {choice.data_dir}"
    if choice.reason is Reason.CONTEXT:
        return f"using {title}, which is kubectl's current context"
    if choice.reason is Reason.ONLY_CLUSTER:
        return f"using {title}, which is your only one"
    if choice.reason is Reason.NEW_BESIDE_OTHERS:
        return f"using a new cluster in {choice.data_dir}; to use one of yours, add {describe_clusters(found.others)}"
    if choice.reason is not Reason.DEFAULT_DESPITE_CONTEXT or found.context is None:
        return ""
    context = found.context
    remark = f"using {title}, although kubectl's current context is {context.name or context.file}"
    if context.cluster is not None:
        return f"{remark}; to use that, add `{selecting_option(context.cluster)}`"
    return f"{remark}; to use that, add `--kubeconfig {quoted(str(context.file))}`" if use is Use.QUERIES else remark
