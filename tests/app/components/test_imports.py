"""Each component keeps its imports in memory for good, so it must not load the libraries of the others."""

import subprocess
import sys

import pytest

HEAVY = {"apsw", "dns", "google.protobuf", "grpc", "jwt", "nacl", "numpy", "re2", "kajitori.api.cel.parser"}


@pytest.mark.parametrize(
    ("component", "needed"),
    [("apiserver", {"apsw", "jwt"}), ("controllers", {"numpy"}), ("node", {"dns", "google.protobuf"})],
)
def test_a_component_imports_only_its_own_large_libraries(component, needed):
    program = f"import sys, kajitori.app.components.{component}; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split()
    assert HEAVY.intersection(loaded) <= needed
