"""The command against a test cluster, over TLS."""

import io

import orjson
import pytest
from kajitori.testing.nursery import Nursery

from kajitori.api.yaml_documents import dump_yaml
from tests.support.command_line import kajitori
from tests.support.why import pod, workload


@pytest.fixture
def cluster():
    with Nursery() as nursery, nursery.cluster() as found:
        yield found


def test_a_pod_and_a_manifest_are_explained(cluster, capsys, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", f"/absent:{cluster.kubeconfig}")
    cluster.apply(pod("large", cpu="5"))
    cluster.until("pod", "large", lambda found: found["status"].get("conditions"))
    assert kajitori("why", "large") == 0
    assert "lacks 1 CPU" in capsys.readouterr().out
    monkeypatch.setattr("sys.stdin", io.StringIO(dump_yaml(workload("Deployment", "web", 2)).decode()))
    assert kajitori("why", "-f", "-", "-o", "json") == 0
    assert orjson.loads(capsys.readouterr().out)["items"][0]["fit"]["fitting"] == 2
    assert kajitori("why", "pod/large", "--as", "nobody") == 1
    assert 'User "nobody" cannot get resource "pods"' in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ((), 2, "give either KIND/NAME or -f FILE"),
        (("default/pod/web",), 2, "give one object as KIND/NAME"),
        (("pod/web",), 1, "found no kubeconfig"),
    ],
)
def test_mistakes_are_reported(arguments, code, message, tmp_path, capsys):
    assert kajitori("why", *arguments, "--data-dir", tmp_path) == code
    assert message in capsys.readouterr().err
