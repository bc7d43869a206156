"""Breaks a cluster, checks the cause, applies the fix, and checks the health."""

import asyncio
import os
import re

from kajitori.api.kinds import apps, core, discovery
from kajitori.api.meta import condition_is, is_deleting, labels_of, name_of
from kajitori.why.explanation import WhyError
from kajitori.why.objects import explain_object
from kajitori.why.scan import scan
from kajitori.why.text import cause_lines, render, render_scan
from tests.why.catalogue.bystanders import BYSTANDERS, observe_bystanders


async def shell(line, **environment):
    process = await asyncio.create_subprocess_shell(
        line, env={**os.environ, **environment}, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT
    )
    output, _ = await process.communicate()
    assert process.returncode == 0, f"{line}\n{output.decode()}"


async def run_case(case, world):
    """`world` has a `client` and a `namespace`, and can `view`, `apply`, `run`, `wait` and `eventually`."""
    if case.repair is None:
        await world.apply(BYSTANDERS)
    await _perform(case.steps, world)
    cause = await world.eventually(lambda: _diagnosis(case, world))
    if case.repair is None:
        command = cause.command or cause.change.undo
        before = await observe_bystanders(world)
        await world.run(command)
        assert await observe_bystanders(world) == before, command
    else:
        assert cause.fix and not cause.command, f"the command would not be tested: {cause}"
        await _perform(case.repair, world)
    await _perform(case.then, world)
    await world.eventually(lambda: _assert_healthy(case, world))


async def _perform(steps, world):
    for step in steps:
        if isinstance(step, str):
            await world.run(f"kubectl -n {world.namespace} {step}")
        elif isinstance(step, int):
            await world.wait(step)
        else:
            await world.apply(step if isinstance(step, list) else [step])


async def _diagnosis(case, world):
    found = await explain_object(world.view(), *case.ask.split("/"), world.namespace)
    causes = [each for each in found.root_causes() if each.state != "progressing" and (each.fix or not each.is_symptom)]
    assert not found.ok and {f"{each.check}/{each.case}" for each in causes} == {case.cause}, render(found)
    assert re.search(case.says, "\n".join(cause_lines(causes[0]))), render(found)
    if case.repair is None:  # a cause is only possible until the container has failed
        assert causes[0].command or (causes[0].change and causes[0].change.undo), render(found)
    if case.in_scan:
        everything = await scan(world.view(), world.scope)
        assert case.cause in {f"{e.cause.check}/{e.cause.case}" for e in everything.findings}, render_scan(everything)
    return causes[0]


async def _assert_healthy(case, world):
    """The cluster's own status is checked first, so that `why` does not grade itself."""

    async def listed(resource):
        return (await world.client.list(resource, world.namespace)).items

    for each in (*await listed(apps.DEPLOYMENT), *await listed(apps.STATEFUL_SET)):
        counts = {each["status"].get(name, 0) for name in ("replicas", "readyReplicas", "updatedReplicas")}
        assert counts == {each["spec"]["replicas"]}, each["status"]
    for pod in await listed(core.POD):
        assert not is_deleting(pod), name_of(pod)
        assert condition_is(pod, "Ready") or pod["status"]["phase"] in ("Succeeded", "Failed"), pod["status"]
    slices = [each for each in await listed(discovery.ENDPOINT_SLICE) if each.get("endpoints") and each.get("ports")]
    served = {labels_of(each)["kubernetes.io/service-name"] for each in slices}
    assert served >= {name_of(each) for each in await listed(core.SERVICE) if each["spec"].get("ports")}
    everything = await scan(world.view(), world.scope)
    assert everything.state == "healthy", render_scan(everything)
    try:
        found = await explain_object(world.view(), *case.ask.split("/"), world.namespace)
    except WhyError as error:  # the repair has completed its deletion
        assert "was not found" in str(error)
    else:
        assert found.ok, render(found)
