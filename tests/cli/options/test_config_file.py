"""`up --config FILE` means the same as the options that it contains."""

from pathlib import Path
from unittest import mock

import pytest

from kajitori.app.commands.options import UpOptions
from tests.support.command_line import kajitori


def parsed(*arguments: object) -> UpOptions:
    fake = mock.Mock()
    assert kajitori("up", *arguments, fake=fake) == 0
    return fake.up.call_args.args[0]


def test_a_file_is_equivalent_to_options_and_has_paths_relative_to_itself(tmp_path: Path) -> None:
    (tmp_path / "nodes.yaml").touch()
    (tmp_path / "cluster.yaml").write_text("""
        data-dir: data
        nodes: 0
        simulated-nodes: nodes.yaml
        detach: true
        secure-defaults: false
        disable: [dns, proxy]
        tls-san: a.test
        pod-cidr: 10.1.0.0/16
        kubelet-config: kubelet.yaml
        anonymous-auth: false
        audit-log-maxage: ""
        audit-log-path: "-"
        feature-gates: {A: true, B: false}
    """)
    options = f"""--data-dir {tmp_path}/data --nodes 0 --simulated-nodes {tmp_path}/nodes.yaml -d --no-secure-defaults
        --disable dns,proxy --tls-san a.test --pod-cidr 10.1.0.0/16 --kubelet-config {tmp_path}/kubelet.yaml
        --anonymous-auth=false --audit-log-maxage= --audit-log-path=- --feature-gates A=true,B=false"""
    found = parsed("--config", tmp_path / "cluster.yaml")
    assert found == parsed(*options.split())
    assert found.given["apiserver"] == ("--anonymous-auth=false", "--audit-log-path=-", "--audit-log-maxage=")


def test_the_command_line_takes_precedence(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text("{nodes: 2, port: 7443, disable: [dns]}")
    found = parsed("--nodes", 3, "--config", tmp_path / "cluster.yaml", "--disable=proxy")
    assert found.given == {"nodes": 3, "port": 7443, "disable": ("proxy",)}


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("node: 2", "node: unknown option; did you mean `nodes`?"),
        ("config: other.yaml", "config: unknown option"),
        ("nodes: 65", "nodes: 65 is not in the range"),
        ("nodes: 1.5", "nodes: '1.5' is not a valid integer"),
        ("nodes: [1]", "nodes: must be a single value"),
        ("nodes:", "nodes: has no value"),
        ("disable: [gravity]", "disable: gravity: choose from"),
        ("nodes: 1\nnodes: 2", '"nodes" already set'),
        ("pod-cidr: a\ncluster-cidr: b", "already set under its other name"),
        ("nodes: 1\n---\nport: 1", "one YAML mapping"),
        ("- nodes", "one YAML mapping"),
        ("nodes: [", "invalid YAML"),
    ],
)
def test_a_mistake_names_the_file_and_starts_nothing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str, why: str
) -> None:
    fake, file = mock.Mock(), tmp_path / "cluster.yaml"
    file.write_text(text)
    assert kajitori("up", "--config", file, fake=fake) == 1
    error = capsys.readouterr().err
    assert error.startswith(f"kajitori: {file}: ") and why in error
    assert not fake.up.called
