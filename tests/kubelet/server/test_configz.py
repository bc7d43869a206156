"""/configz has the names and units of a KubeletConfiguration."""

from dataclasses import replace

from kajitori.kubelet.server.configz import configuration


async def test_the_settings_in_force_are_shown(node):
    settings = [
        ("address", "listen_address", "192.0.2.1"),
        ("port", "port", 1),
        ("healthzBindAddress", "healthz_address", "::1"),
        ("healthzPort", "healthz_port", 2),
        ("clusterDNS", "cluster_dns", ["10.0.0.10"]),
        ("clusterDomain", "cluster_domain", "test"),
        ("allowedUnsafeSysctls", "allowed_unsafe_sysctls", ["net.*"]),
        ("kubeReserved", "kube_reserved", {"cpu": "1"}),
        ("systemReserved", "system_reserved", {"cpu": "2"}),
        ("podPidsLimit", "pod_pids_limit", 3),
    ]
    shown = configuration(replace(node.config, **{name: value for _, name, value in settings}))
    assert [shown[key] for key, _, _ in settings] == [value for _, _, value in settings]


async def test_the_defaults_are_those_of_upstream(node):
    defaults = {
        "authentication": {"anonymous": {"enabled": False}, "webhook": {"enabled": True, "cacheTTL": "2m0s"}},
        "authorization": {"mode": "Webhook"},
        "containerLogMaxFiles": 5,
        "containerLogMaxSize": "10Mi",
        "cpuCFSQuota": True,
        "maxPods": 110,
        "podPidsLimit": -1,
        "seccompDefault": False,
        "nodeLeaseDurationSeconds": 40,
        "nodeStatusReportFrequency": "300s",
        "nodeStatusUpdateFrequency": "10s",
        "enforceNodeAllocatable": ["pods"],
    }
    shown = configuration(node.config)
    assert {key: shown[key] for key in defaults} == defaults
