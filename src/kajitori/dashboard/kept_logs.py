"""Reads the logs that nodes keep of deleted pods and replaced containers, for the pods that a page has selected."""

from dataclasses import replace

from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params
from kajitori.history.kept_logs import KeptRuns, LogQuery, read_kept_runs
from kajitori.history.pod_logs import find_owners
from kajitori.kit.translations import Message, in_all_languages

_LISTED = ("pod", "container", "owners", "finished", "reason", "stopped")


async def read_selected_runs(
    cluster: Cluster, params: Params, *, tail_lines: int | None, limit_bytes: int | None = None
) -> tuple[KeptRuns, list[str]]:
    """Return the runs, and notes on those that may be missing. The page selects a `pod`, the workload `kind` and
    `name`, or `labels`. Raises StatusError and Disconnected."""
    query = LogQuery(
        namespace=params.segment("namespace", required=True),
        pod=params.segment("pod"),
        container=params.text("container"),
        tail_lines=tail_lines,
        limit_bytes=limit_bytes,
    )
    notes: list[str] = []
    if kind := params.text("kind"):
        owners = await find_owners(cluster.client, kind, params.segment("name", required=True), query.namespace, notes)
        query = replace(query, owners=owners)
    else:
        query = replace(query, labels=params.text("labels"))
    kept = await read_kept_runs(cluster.client, query)
    for node in kept.unread:
        notes.append(Message(t"node {node} did not respond, so logs of its deleted pods may be missing"))
    return kept, notes


async def list_kept_logs(cluster: Cluster, params: Params) -> Object:
    """The runs without their lines, the newest first."""
    kept, notes = await read_selected_runs(cluster, params, tail_lines=0)
    if kept.is_truncated:
        notes.append(Message("the oldest logs were left out: open a workload to list its own"))
    items = [{name: value for name, value in run.items() if name in _LISTED} for run in reversed(kept.runs)]
    return {"items": items, "notes": [in_all_languages(each) for each in notes]}
