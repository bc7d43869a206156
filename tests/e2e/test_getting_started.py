"""Runs the commands of docs/tutorials/getting-started.md and docs/tutorials/components.md in an empty directory."""

import re
from pathlib import Path

import pytest

from tools.harness.cluster import ROOT, Cluster

pytestmark = pytest.mark.e2e

PAGES = "".join((ROOT / "docs/tutorials" / name).read_text() for name in ("getting-started.md", "components.md"))
BLOCK = re.compile(
    r"(?:^\[[^\]\n]+\]\(\.\./\.\./(examples/[^)]+)\)[^\n]*:\n\n)?^```(\w+)\n(.*?)^```", re.MULTILINE | re.DOTALL
)
"""The link to a file, if there is one above the block; the block's language; and its text."""
ROLLOUT = "kajitori kubectl rollout status deployment/hello\n"
WAIT_FOR_OLD_PODS = (
    "kajitori kubectl get pods -o jsonpath='{.items[?(@.metadata.deletionTimestamp)].metadata.name}'"
    " | xargs -r kajitori kubectl wait --for=delete pod\n"
)
"""The Ingress and kubectl learn independently that the last old pod is terminating, and either can be first."""


def test_first_application_rolls_out_and_back(new_cluster: Cluster, tmp_path: Path) -> None:
    cluster = new_cluster  # not the shared one, because the tutorial stops the node
    cluster.up()
    script = ["set -e", f"cd {tmp_path}"]
    for file, language, text in BLOCK.findall(PAGES):
        if file:
            script.append(f"cat > {Path(file).name} <<'END'\n{text}END")
        elif language == "sh":
            with_port = text.replace("//hello.localhost/", f"//hello.localhost:{cluster.http_port}/")
            with_wait = with_port.replace(f"{ROLLOUT}curl", f"{ROLLOUT}{WAIT_FOR_OLD_PODS}curl")
            script.append(with_wait.replace("kajitori up --detach --wait\n", ""))
    printed = cluster.run("sh", "-c", "\n".join(script)).stdout
    assert re.findall(r"^(\w+) from hello-", printed, re.MULTILINE) == ["Hello", "Ahoy", *["Hello"] * 4]
    assert "\nkubectl has failed\nHello from" in printed and "\nthe application is down\n" in printed
    assert "+    lesson: etcd" in printed and "\nkonnichiwa\n" in printed
    counts = [int(count) for count in re.findall(r"^ +(\d+) Hello from hello-", printed, re.MULTILINE)]
    assert sum(counts) == 20 and len(counts) > 1
