"""`kajitori doctor` checks the host for the kind of cluster that `up` would start."""

import os
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.doctor import node_findings
from kajitori.cluster.host.kernel_checks import LOAD_BR_NETFILTER
from kajitori.cluster.reports import Finding
from kajitori.cluster.sandbox import requirements
from kajitori.cluster.sandbox.launch import missing_cgroups
from kajitori.cluster.sandbox.registry import is_named


def findings(data_dir: Path) -> list[Finding]:
    found = {each.name: each for each in node_findings(data_dir)}
    if uid := os.geteuid():
        found["user"] = Finding("user", f"uid {uid}: clusters are rootless")
        if not Path("/proc/sys/net/bridge").is_dir():
            found["br_netfilter"] = Finding("br_netfilter", "not loaded", LOAD_BR_NETFILTER, fatal=True)
        missing = missing_cgroups()
        found["cgroups"] = Finding("cgroups", "limits are not enforced" if missing else "delegated", missing)
    elif not is_named(data_dir) and not Layout(data_dir).sandbox.root.is_dir():
        return list(found.values())
    return [*found.values(), *(each for each in requirements.findings() if each.name not in found)]
