"""Rolling runs on the fixture `machines`."""

import asyncio

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import name_of
from kajitori.api.objects.pods import is_ready, node_name
from kajitori.machines.rolling.plan import RollingOptions
from kajitori.machines.rolling.run import RollingRun
from kajitori.why.drain.advisor import DrainAdvisor
from tests.why.catalogue.manifests import doc

ONE, TWO, THREE, WORKER = (f"simulated-{number}" for number in range(1, 5))


def new_run(machines, command=("ssh", "{}"), **options):
    clock = machines.clock
    return RollingRun(machines, clock, RollingOptions(command=command, **options), DrainAdvisor(machines, clock))


class Command:
    """Records the machines that it is run for. `effects` has what it does for each, which returns the exit code."""

    def __init__(self, machines, effect=lambda name: 0, **effects):
        self.machines, self.calls, self._effect, self._effects = machines, [], effect, effects

    async def __call__(self, words):
        name = words[1]
        assert not any(self.machines.is_down(each) for each in self.machines.servers), "two would be down"
        self.calls.append(name)
        result = self._effects.get(name, self._effect)(name)
        return (await result if asyncio.iscoroutine(result) else result) or 0

    def start(self, identity="a", **options):
        return asyncio.ensure_future(new_run(self.machines, **options).run(self, identity))

    async def roll(self, **options):
        return await self.machines.finish(self.start(**options))


async def cordoned(machines):
    nodes = (await machines.cluster.client.list(NODE)).items
    return [name_of(each) for each in nodes if each["spec"].get("unschedulable")]


async def pods(machines):
    return (await machines.cluster.client.list(POD, "default")).items


async def set_cordon(machines, name, value):
    await machines.cluster.client.patch(NODE, name, {"spec": {"unschedulable": value}}, field_manager="kubectl")


async def deploy(machines, *objects):
    """All pods start on TWO."""
    for value in (True, None):
        for name in (ONE, THREE, WORKER):
            await set_cordon(machines, name, value)
        await machines.cluster.apply(objects if value else [])
        await machines.cluster.advance(20)
    assert {(node_name(each), is_ready(each)) for each in await pods(machines)} == {(TWO, True)}


def budget(available):
    spec = f"spec: {{minAvailable: {available}, selector: {{matchLabels: {{app: web}}}}}}"
    return doc("ConfigMap", "web", spec) | {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget"}
