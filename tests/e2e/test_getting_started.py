"""Checks docs/getting-started.md: its files are written and its commands run in an empty folder."""

import re
from pathlib import Path

import pytest

from harness.cluster import ROOT, Cluster

pytestmark = pytest.mark.e2e

PAGE = (ROOT / "docs" / "getting-started.md").read_text()
BLOCK = re.compile(
    r"(?:^\[[^\]\n]+\]\(\.\./(examples/[^)]+)\)[^\n]*:\n\n)?^```(\w+)\n(.*?)^```", re.MULTILINE | re.DOTALL
)
"""The link to a file, if there is one above the block; the block's language; and its text."""


def test_the_first_application_changes_and_comes_back(cluster: Cluster, tmp_path: Path) -> None:
    script = ["set -e", f"cd {tmp_path}"]
    for file, language, text in BLOCK.findall(PAGE):
        if file:
            script.append(f"cat > {Path(file).name} <<'END'\n{text}END")
        elif language == "sh":
            script.append(text.replace("kajitori up --detach --wait\n", ""))
    try:
        printed = cluster.run("sh", "-c", "\n".join(script)).stdout
        assert re.findall(r"^(\w+) from hello-", printed, re.MULTILINE) == ["Hello", "Ahoy", "Hello"]
    finally:
        cluster.kubectl("delete", "deployment,service,ingress", "hello", "--ignore-not-found")
