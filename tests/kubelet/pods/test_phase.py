"""The phase is never terminal while a container runs, nor Running before the sandbox is initialised."""

from dataclasses import replace

from kajitori.api.meta import condition_is
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object


async def test_a_pod_is_pending_while_its_init_containers_run_again(node):
    await node.create(pod_object(initContainers=[container("init")]))
    node.runtime.exit(node.runtime.running("init").id, 0)
    await node.advance(1)
    node.runtime.boxes = {key: replace(box, ready=False) for key, box in node.runtime.boxes.items()}
    await node.advance(30)
    pod = await node.pod()
    assert (pod["status"]["phase"], condition_is(pod, "Initialized")) == ("Pending", True)
    node.runtime.exit(node.runtime.running("init").id, 0)
    await node.advance(30)
    assert (await node.pod())["status"]["phase"] == "Running"


async def test_a_failed_init_container_fails_the_pod_only_after_its_sidecar_has_ended(node):
    node.runtime.ignores_sigterm.add("proxy")
    inits = [container("proxy", restartPolicy="Always"), container("init")]
    await node.create(pod_object(restartPolicy="Never", initContainers=inits))
    node.runtime.exit(node.runtime.running("init").id, 1)
    await node.advance(20)
    assert (await node.pod())["status"]["phase"] == "Pending"
    await node.advance(20)
    status = (await node.pod())["status"]
    assert (status["phase"], status["initContainerStatuses"][0]["state"]["terminated"]["reason"]) == ("Failed", "Error")


async def test_a_pod_past_its_deadline_does_not_wait_for_an_image(node, monkeypatch):
    async def pull_for_ever(*_):
        await node.clock.sleep(1e6)

    monkeypatch.setattr(node.runtime, "pull_image", pull_for_ever)
    await node.create(pod_object(containers=[container(image="large:1")], activeDeadlineSeconds=10))
    await node.advance(12)
    assert (await node.pod())["status"]["reason"] == "DeadlineExceeded"
    assert not any(box.ready for box in node.runtime.boxes.values())


async def test_a_pod_that_the_node_ends_is_not_ready_during_its_grace_period(node):
    node.runtime.ignores_sigterm.add("main")
    await node.create(pod_object(activeDeadlineSeconds=10))
    await node.advance(12)
    pod = await node.pod()
    assert (pod["status"]["phase"], condition_is(pod, "Ready")) == ("Running", False)
