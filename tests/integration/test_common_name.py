"""An upgrade does not cut a cluster off from a webhook whose certificate has only a Common Name."""

import json

import pytest

from tools.compare.peers.roles import Webhook
from tools.harness.certificate_forms import HOST, ca, signed_by
from tools.harness.cluster import eventually
from tools.harness.measured_cluster import running
from tools.harness.ports import free_port

pytestmark = pytest.mark.slow


def test_only_a_cluster_of_an_earlier_release_accepts_it_and_warns_until_it_is_restarted_without():
    webhook = Webhook("legacy", setup=signed_by(ca(), name=HOST, hosts=[]))
    options = ("--nodes=0", f"--port={free_port()}", "--disable=scheduler,controllers")
    with webhook.peer, running(options) as (cluster, _):
        api = cluster.target()
        webhook.register(api)
        eventually(lambda: "legacy Common Name" in webhook.attempt(api), "the rejection in a new cluster")

        cluster.kajitori("down")
        record = json.loads((cluster.data_dir / "cluster.json").read_text())
        del record["accept_common_name"]
        (cluster.data_dir / "cluster.json").write_text(json.dumps(record))
        cluster.kajitori("up", "--detach", "--wait")
        assert webhook.attempt(api) == ""
        assert "--accept-common-name=false" in cluster.kajitori("logs", "apiserver")

        cluster.kajitori("restart", "--accept-common-name=false")
        assert "legacy Common Name" in webhook.attempt(api)
