"""Each component keeps its imports in memory for good, so it must not load the libraries of the others."""

import subprocess
import sys

import pytest

HEAVY = {"apsw", "dns", "google.protobuf", "grpc", "jwt", "nacl", "numpy", "re2", "kajitori.api.cel.parser"}
ON_FIRST_USE = {
    *("csv", "difflib", "html", "importlib.metadata", "importlib.resources", "passlib", "tarfile", "tomllib"),
    *("kajitori.api.validation.jobs", "kajitori.api.validation.resource_slices", "kajitori.network.dns.answering"),
    *("kajitori.kubelet.server.cadvisor", "kajitori.network.policy.enforcement"),
}


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("component", "needed"),
    [("apiserver", {"apsw", "jwt"}), ("controllers", {"numpy"}), ("node", {"google.protobuf", "grpc"})],
)
def test_a_component_imports_only_what_it_needs_when_idle(component, needed):
    program = f"import sys, kajitori.app.components.{component}; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split()
    assert (HEAVY | ON_FIRST_USE).intersection(loaded) <= needed
