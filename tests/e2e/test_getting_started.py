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


def test_first_application_rolls_out_and_back(cluster: Cluster, tmp_path: Path) -> None:
    script = ["set -e", f"cd {tmp_path}"]
    for file, language, text in BLOCK.findall(PAGES):
        if file:
            script.append(f"cat > {Path(file).name} <<'END'\n{text}END")
        elif language == "sh":
            with_port = text.replace("//hello.localhost/", f"//hello.localhost:{cluster.http_port}/")
            script.append(with_port.replace("kajitori up --detach --wait\n", ""))
    try:
        printed = cluster.run("sh", "-c", "\n".join(script)).stdout
        assert re.findall(r"^(\w+) from hello-", printed, re.MULTILINE) == ["Hello", "Ahoy", "Hello", "Hello"]
        assert "+    lesson: etcd" in printed and "\nkonnichiwa\n" in printed
        counts = [int(count) for count in re.findall(r"^ +(\d+) Hello from hello-", printed, re.MULTILINE)]
        assert sum(counts) == 20 and len(counts) > 1
    finally:
        cluster.kubectl("delete", "deployment,service,ingress", "hello", "--ignore-not-found")
        cluster.kubectl("delete", "pod/needs-ssd", "pod/greeter", "configmap/greeting", "--ignore-not-found")
