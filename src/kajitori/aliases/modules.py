"""The modules and packages that have moved since a release. Paths are relative to `kajitori`."""


def _grouped(old_package: str, new_package: str, names: str) -> dict[str, str]:
    return {f"{old_package}.{name}": f"{new_package}.{name}" for name in names.split()}


MOVED = {
    # Imported by users' programs.
    "testing.nursery": "aliases.nursery",
    "api.deletions": "aliases.deletions",
    "network.dns.customs_sources": "aliases.customs_sources",
    "api.service_addresses": "api.validation.service_addresses",
    "api.validation.formats": "api.formats",
    "api.validation.object_meta": "api.metadata",
    "api.validation.shown_schemas": "api.schema.shown",
    **_grouped("api", "api.kinds", "admissionregistration apiextensions apiregistration apps authentication"),
    **_grouped("api", "api.kinds", "authorization autoscaling batch certificates coordination core discovery"),
    **_grouped("api", "api.kinds", "dynamic_resources events flowcontrol journal networking node pod_groups policy"),
    **_grouped("api", "api.kinds", "rbac scheduler_queries scheduling snapshot_definitions snapshots storage"),
    **_grouped("api", "api.objects", "claim_resize csi default_classes gpus ingresses local_path machines node_fit"),
    **_grouped("api", "api.objects", "pod_claims pod_references pods resource_claims"),
    **_grouped("api", "api.values", "cron durations go_durations go_text images job_indexes pem private_keys"),
    **_grouped("api", "api.values", "quantity regexes urls"),
    **_grouped("scheduler", "scheduler.explain", "dump near_misses queries query_budget trial"),
    **_grouped("scheduler", "scheduler.feasibility", "claims default_selectors filtering preemption resource_fit"),
    **_grouped("scheduler", "scheduler.model", "cluster csi disks label_sets match_counts node_table nominations"),
    **_grouped("scheduler", "scheduler.model", "pod_view row_cache spec_view terms tie_break"),
    **_grouped("scheduler", "scheduler.queueing", "queue queue_hints storage_events waiting_group"),
    **_grouped("scheduler", "scheduler.results", "decision_log records reporting"),
    **{name: f"learn.{name}" for name in ("course", "shell", "traffic")},
    **_grouped("app.playground", "learn.playground", "cluster store"),
    **_grouped("cli.options", "app.flags", "apiserver component controllers features number_or_file proxy"),
    **_grouped("cli.options", "app.flags", "scheduler table"),
    "app.test_cluster.kubelets": "sim.kubelets",
    "apiserver.rest.right_to_create": "apiserver.rest.create_authorization",
    "cli.console": "kit.console",
    "cli.interface": "aliases.cli_interface",
    "cli.options.cluster": "cluster.datadir.options",
    "cli.options.clusters": "cluster.datadir.locations",
    "cli.options.option": "configuration.option",
    "host.user_kubeconfig": "client.kubeconfig_editing",
    "app.host.user_kubeconfig": "client.kubeconfig_editing",
    "cli.reports": "cluster.reports",
    # Some of these are started with `python -m`, by running supervisors and by scripts that `kajitori envtest` wrote.
    **_grouped("app", "cluster", "api_balancer certificates etcd host nodes supervisor"),
    **{name: f"cluster.{name}" for name in ("api_balancer", "backup", "certificates", "credentials", "datadir")},
    **{name: f"cluster.{name}" for name in ("etcd", "host", "nodes", "sandbox", "supervisor")},
    "app.main": "cli.main",
    "app.image": "images",
    "app.state": "cluster.datadir",
    "app.renewal": "aliases.renewal",
    "app.scratch": "app.test_cluster",
}
"""The modules of a package move with it."""


def current_path(module: str) -> str:
    """The path that a module of `kajitori` has today."""
    path = prefix = module.removeprefix("kajitori.")
    while prefix:
        if prefix in MOVED:
            return f"kajitori.{MOVED[prefix]}{path.removeprefix(prefix)}"
        prefix = prefix.rpartition(".")[0]
    return module
