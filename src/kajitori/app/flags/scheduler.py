"""The flags of kube-scheduler, for `kajitori scheduler`. `app/settings/scheduler.py` reads them."""

from kajitori.app.flags.component import UNNEEDED, component_options
from kajitori.app.flags.features import FEATURE_GATES_HELP
from kajitori.app.flags.table import OptionTable
from kajitori.configuration.option import Option

_UNNEEDED = """
    authentication-kubeconfig authentication-skip-lookup authentication-token-webhook-cache-ttl
    authentication-tolerate-lookup-failure authorization-kubeconfig authorization-webhook-cache-authorized-ttl
    authorization-webhook-cache-unauthorized-ttl cert-dir contention-profiling kube-api-burst
    kube-api-content-type kube-api-qps leader-elect-resource-lock logging-format permit-port-sharing
    pod-max-in-unschedulable-pods-duration profiling requestheader-allowed-names requestheader-client-ca-file
    requestheader-extra-headers-prefix requestheader-group-headers requestheader-uid-headers
    requestheader-username-headers tls-cipher-suites tls-min-version vmodule
"""
WITHOUT_EFFECT = tuple(dict.fromkeys((_UNNEEDED + UNNEEDED).split()))
"""Flags of kube-scheduler that are accepted but ignored, with a warning."""

SCHEDULER = OptionTable(
    "scheduler",
    "Scheduler flags",
    (
        Option("write-config-to", "Write the configuration with all its defaults to this file, and exit.", "file"),
        Option("decision-log", "Write every scheduling decision to this file, as JSON lines.", "file"),
        Option("feature-gates", FEATURE_GATES_HELP, "list", "NAME=BOOL,..."),
        Option("kubernetes-version", "Kubernetes version of the cluster, for the APIs of gates.", metavar="VERSION"),
        Option("v", "Log verbosity; 10 logs each plugin's score for each node.", "number", default="0"),
        *component_options(10259, "kube-scheduler"),
        *(Option(name, "", hidden=True) for name in WITHOUT_EFFECT),
    ),
)
