"""Logs, streams and `kubectl debug` on a real node end as upstream's did in `./run compare streams`."""

import re
import tarfile

import pytest

from kajitori.kubelet.runtime.pause_image import host_architecture, one_file_archive
from tests.support.built_images import extract_first_layer
from tests.support.cluster.one_node import busybox_archive
from tools.compare.streams.recording import expected_outcomes
from tools.compare.streams.side import OWN_NAMESPACE
from tools.compare.streams.trial import CASES, run_trial
from tools.harness.kubelets import IMAGE

pytestmark = pytest.mark.e2e

SELECTION = re.compile(
    r"(log|plain|forward|pipe exec) (?!.*&).*"  # the fast tests have the combinations of log options
    r"|(exec|attach) (ws:v5.channel .*|.* stdin\+stdout\+stderr\+tty)"  # the other protocols are only passed through
    r"|follow restart|debug \w+ sysadmin"
)


@pytest.fixture
def kubeconfig(cluster, tmp_path):
    with tarfile.open(extract_first_layer(busybox_archive(), tmp_path / "layer.tar")) as layer:
        busybox = layer.extractfile("./bin/busybox").read()
    (tmp_path / "box.tar").write_bytes(one_file_archive(IMAGE, "busybox", busybox, host_architecture(), user="0"))
    cluster.kajitori("image", "load", str(tmp_path / "box.tar"))
    yield cluster.data_dir / "kubeconfig"
    cluster.kubectl("delete", "namespace", OWN_NAMESPACE)


async def test_the_outcomes_are_those_of_upstream(kubeconfig):
    expected = expected_outcomes()
    outcomes = {name: outcome async for name, outcome in run_trial(kubeconfig, filter(SELECTION.fullmatch, CASES))}
    assert "debug pod sysadmin" in outcomes
    assert not [(name, outcome, expected[name]) for name, outcome in outcomes.items() if outcome not in expected[name]]
