"""Asks the node's API for archives of containers."""

import json

import pytest

from kajitori.kit.http_messages import Failure, Request
from kajitori.kubelet.server.checkpoints import Checkpoints
from kajitori.kubelet.server.lookup import Lookup
from tools.harness.fakes.node import fake_node, pod_object


async def asked(*wishes, reject=""):
    """The responses, or the status and message of a rejection, for each method, path and timeout."""
    async with fake_node() as node:
        await node.create(pod_object())
        if reject:
            node.runtime.reject["checkpoint"] = reject
        checkpoints = Checkpoints(node.kubelet, Lookup(node.kubelet, node.clock), node.clock)
        responses = []
        for method, path, timeout in wishes:
            request = Request(method, f"/checkpoint/{path}", {"timeout": [timeout]} if timeout else {}, ())
            try:
                responses.append(json.loads((await checkpoints.respond(request, path.split("/"))).body))
            except Failure as failure:
                responses.append((int(failure.status), failure.message))
        return responses, node.runtime.done("checkpoint")


async def test_an_archive_is_named_for_its_container_and_time():
    (response,), ((name, archive, timeout_s),) = await asked(("POST", "default/web/main", "30"))
    assert response["items"][0].endswith(f"/checkpoints/{archive}")
    assert archive.startswith("checkpoint-web_default-main-20") and archive.endswith("Z.tar")
    assert (name, timeout_s) == ("main", 30)


async def test_runtime_without_checkpoint_support_is_quoted():
    rejection = "rpc error: code = Unimplemented desc = unknown method CheckpointContainer"
    (response,), _ = await asked(("POST", "default/web/main", ""), reject=rejection)
    assert response == (500, f"checkpointing of default/web/main failed ({rejection})")


@pytest.mark.parametrize(
    ("wish", "status", "said"),
    [
        (("GET", "default/web/main", ""), 405, "Not Allowed"),
        (("POST", "default/web", ""), 404, "Not Found"),
        (("POST", "default/web/other", ""), 404, "container other does not exist"),
        (("POST", "default/web/main", "soon"), 404, "cannot parse"),
        (("POST", "default/web/main", "-1"), 500, "to be > 0"),
    ],
)
async def test_invalid_requests_are_rejected(wish, status, said):
    (response,), done = await asked(wish)
    assert response[0] == status and said in response[1]
    assert not done


async def test_archives_are_private_and_a_container_that_has_exited_has_none(node):
    """An archive has the container's memory."""
    await node.create(pod_object(restartPolicy="Never", containers=[{"name": name, "image": "app:1"} for name in "ab"]))
    checkpoints, request = (
        Checkpoints(node.kubelet, Lookup(node.kubelet, node.clock), node.clock),
        Request("POST", "/", {}, ()),
    )
    node.runtime.exit(node.runtime.running("b").id, 0)
    await node.advance(2)
    await checkpoints.respond(request, ["default", "web", "a"])
    assert (node.config.root_dir / "checkpoints").stat().st_mode & 0o777 == 0o700
    with pytest.raises(Failure) as raised:
        await checkpoints.respond(request, ["default", "web", "b"])
    assert raised.value.status == 500 and "container b not found" in raised.value.message
