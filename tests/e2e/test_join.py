"""A machine becomes a node by one printed line, and leaves again."""

import base64
import json
import os
from collections.abc import Iterator

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import Laboratory, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


@pytest.fixture(scope="module")
def machines(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laboratory]:
    """A server, `a1`, and two machines that could join."""
    with laboratory(tmp_path_factory.mktemp("machines") / f"join-{os.getpid()}", a=3) as found:
        found["a1"].kajitori("up", "--detach", "--wait")
        yield found


def join(machines: Laboratory, name: str, *options: str) -> None:
    program, *line = machines["a1"].run("kajitori", "token", "create").stdout.split()
    assert program == "kajitori"
    machines[name].kajitori(*line, "--detach", "--wait", *options)


def nodes(machines: Laboratory) -> dict[str, str]:
    found = json.loads(machines["a1"].run("kajitori", "status", "-o", "json", check=False).stdout)["nodes"]
    assert isinstance(found, dict)
    return found


def test_a_machine_joins_and_comes_back_after_a_power_failure(machines: Laboratory) -> None:
    join(machines, "a2")
    assert nodes(machines) == {"node-1": "Ready", "a2": "Ready"}
    assert machines["a2"].run("kajitori", "status").returncode == 0
    machines["a2"].kill()
    machines["a2"].boot()
    machines["a2"].kajitori("up", "--detach", "--wait")
    assert nodes(machines)["a2"] == "Ready"


def test_name_of_a_live_machine_is_rejected_without_leftovers(machines: Laboratory) -> None:
    line = machines["a1"].run("kajitori", "token", "create").stdout.split()[1:]
    rejected = machines["a3"].run("kajitori", *line, "--name", "a2", check=False)
    assert (rejected.returncode, "another machine is already running as the node a2" in rejected.stderr) == (1, True)
    assert machines["a3"].run("ls", "/var/lib/kajitori").stdout == ""


def test_the_server_gives_a_token_no_certificate_of_a_live_node(machines: Laboratory) -> None:
    _, _, server, _, token, *_ = machines["a1"].run("kajitori", "token", "create").stdout.split()
    kubectl = ("kubectl", f"--server=https://{server}", f"--token={token}", "--insecure-skip-tls-verify")
    key = ec.generate_private_key(ec.SECP256R1())
    for node, outcome in (("a2", "Denied"), ("node-1", "Denied"), ("a3", "Approved")):
        subject = x509.Name.from_rfc4514_string(f"CN=system:node:{node},O=system:nodes")
        request = x509.CertificateSigningRequestBuilder(subject).sign(key, hashes.SHA256())
        spec = {
            "request": base64.b64encode(request.public_bytes(serialization.Encoding.PEM)).decode(),
            "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
            "usages": ["digital signature", "client auth"],
        }
        kind = {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest"}
        document = json.dumps({**kind, "metadata": {"name": node}, "spec": spec})
        machines["a3"].run(*kubectl, "create", "--validate=false", "-f", "-", stdin=document)
        machines["a1"].kubectl("wait", f"--for=condition={outcome}", f"csr/{node}", TIMEOUT)


def test_a_node_joins_again_with_its_own_certificate(machines: Laboratory) -> None:
    machines["a2"].kajitori("down", "--grace-period=0")
    line = machines["a1"].run("kajitori", "token", "create").stdout.split()
    machines["a2"].run(*line, "--detach", "--wait")
    assert nodes(machines)["a2"] == "Ready"


def test_removed_node_stops_and_needs_a_new_join_command(machines: Laboratory) -> None:
    machines["a1"].kajitori("node", "remove", "a2")
    assert nodes(machines) == {"node-1": "Ready"}

    def stopped() -> bool:
        return not json.loads(machines["a2"].run("kajitori", "status", "-o", "json", check=False).stdout)["running"]

    eventually(stopped, "the removed machine has stopped")
    again = machines["a2"].run("kajitori", "up", "--detach", check=False)
    assert "not in a cluster" in again.stderr
    join(machines, "a2")
    assert nodes(machines)["a2"] == "Ready"


def test_a_purged_machine_has_left_its_cluster(machines: Laboratory) -> None:
    machines["a2"].kajitori("down", "--purge")
    assert nodes(machines) == {"node-1": "Ready"}
    assert machines["a2"].run("ls", "/var/lib/kajitori").stdout == ""
