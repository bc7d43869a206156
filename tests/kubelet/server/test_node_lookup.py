"""Checks that a pod which the API server shows as running is found by exec, logs and port-forward."""

import asyncio
import logging

import pytest

from kajitori.api.kinds.core import POD
from kajitori.kit.http_messages import Failure
from kajitori.kubelet.server.lookup import WAIT_MAX_S, Lookup
from tools.harness.fakes.node import pod_object


@pytest.fixture
async def lookup(node):
    return Lookup(node.kubelet, node.clock)


@pytest.mark.parametrize("old_ends", [False, True])
async def test_pod_is_found_while_an_older_one_of_its_name_terminates(node, lookup, old_ends):
    node.runtime.ignores_sigterm.add("main")
    await node.create(pod_object())
    old = node.runtime.running("main")
    if old_ends:
        # The worker of the old pod stays, because the runtime does not let go of the sandbox.
        node.runtime.reject["stop_sandbox"] = "busy"
    await node.client.delete(POD, "web", "default", grace_period_s=0)
    await node.create(pod_object())
    if old_ends:
        node.runtime.exit(old.id, 137)
        await node.settle()
    assert (await node.pod())["status"]["phase"] == "Running"
    assert len(node.kubelet.workers) == 2
    shown = (await node.container())["containerID"]
    found = await lookup.running("default", "web", "", "main")
    assert f"containerd://{found.id}" == shown
    assert (await lookup.sandbox("default", "web", "")).id == found.sandbox_id
    assert (await lookup.worker("default", "web")).state.containers["main"][0].id == found.id


async def test_a_pod_is_found_as_soon_as_a_new_agent_responds(node):
    await node.create(pod_object())
    await node.stop()
    # The runtime is not asked before the agent's server is.
    node.runtime.reject["sandboxes"] = "still starting"
    await node.start()
    lookup = Lookup(node.kubelet, node.clock)
    asked = [
        asyncio.create_task(lookup.running("default", "web", "", "main")),
        asyncio.create_task(lookup.sandbox("default", "web", "")),
        asyncio.create_task(lookup.settled()),
    ]
    await node.settle()
    assert not any(task.done() for task in asked)
    del node.runtime.reject["sandboxes"]
    await node.advance(WAIT_MAX_S / 2)
    container, sandbox, _ = [task.result() for task in asked]
    assert container.sandbox_id == sandbox.id


async def test_a_container_that_does_not_run_is_rejected_with_the_reason(node, lookup, caplog):
    node.runtime.ends_at_once["main"] = 3
    await node.create(pod_object())
    with caplog.at_level(logging.INFO), pytest.raises(Failure) as rejected:
        await lookup.running("default", "web", "", "main")
    assert rejected.value.message.startswith('container not found ("main"): it waits, CrashLoopBackOff: back-off 10s')
    assert "(EXITED, run 1)" in caplog.text
    with pytest.raises(Failure, match="container not found"):
        await lookup.running("default", "web", "", "other")


async def test_a_container_that_only_the_runtime_lists_yet_is_found_and_no_other_pods(node):
    await node.create(pod_object("other"))
    pod = await node.create(pod_object())
    state, lookup = node.kubelet.workers[pod["metadata"]["uid"]].state, Lookup(node.kubelet, node.clock)
    own, state.containers = state.latest("main"), {}
    assert (await lookup.running("default", "web", "", "main")).id == own.id
    del node.runtime.found[own.id]
    for name, ending in (("main", ": it has not started yet"), ("absent", "")):
        with pytest.raises(Failure) as raised:
            await lookup.running("default", "web", "", name)
        assert raised.value.message == f'container not found ("{name}"){ending}'
