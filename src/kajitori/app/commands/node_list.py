"""`kajitori node list` lists the cluster's nodes and where they run."""

from pathlib import Path

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, condition_is, labels_of, name_of, spec_of, status_of
from kajitori.api.objects.machines import SIMULATED, internal_ips
from kajitori.api.well_known import LABEL_ROLE_PREFIX
from kajitori.app.commands.machines import survey_machines
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running
from kajitori.cluster.datadir.record import ClusterRecord, require_server
from kajitori.cluster.reports import NodeSummary
from kajitori.kit.console import warn
from kajitori.machines.comparison import compare_members


def list_nodes(data_dir: Path) -> list[NodeSummary]:
    """Raises CommandError."""
    layout = Layout(data_dir)
    record = require_server(layout)
    require_running(layout)
    if record.runs_etcd and (survey := survey_machines(layout)):
        for disagreement in compare_members(survey):
            warn(str(disagreement))
    return [summary_of(node, record) for node in ask(layout, lambda client: client.list(NODE)).items]


def summary_of(node: Object, record: ClusterRecord) -> NodeSummary:
    name, labels, status = name_of(node), labels_of(node), status_of(node)
    cordoned = ",SchedulingDisabled" if spec_of(node).get("unschedulable") else ""
    addresses = iter(internal_ips(node))
    return NodeSummary(
        name=name,
        status=("Ready" if condition_is(node, "Ready") else "NotReady") + cordoned,
        type="simulated" if SIMULATED in labels else "local" if name in record.node_names else "remote",
        roles=sorted(label.removeprefix(LABEL_ROLE_PREFIX) for label in labels if label.startswith(LABEL_ROLE_PREFIX)),
        address=next(addresses, ""),
        version=(status.get("nodeInfo") or {}).get("kubeletVersion", ""),
    )
