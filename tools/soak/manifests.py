"""The workload, for a real cluster and for one in virtual time."""

from pathlib import Path
from string import Template

RESIDENT = Path(__file__).with_name("resident.yaml")
ROUND_SELECTOR = "soak=round"
CLUSTER_SCOPED = (
    "namespaces",
    "customresourcedefinitions",
    "validatingwebhookconfigurations",
    "validatingadmissionpolicybindings",
    "validatingadmissionpolicies",
)
"""Deleting these by `ROUND_SELECTOR` deletes a round."""


def round_manifests(name: str) -> str:
    return Template(Path(__file__).with_name("round.yaml").read_text()).substitute(name=name)


def widget_manifest(name: str) -> str:
    """An object of the round's CRD."""
    return f"apiVersion: {name}.example.com/v1\nkind: Widget\nmetadata: {{name: {name}, namespace: {name}}}\nsize: 1"
