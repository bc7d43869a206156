import asyncio

from kajitori.api.kinds.flowcontrol import FLOW_SCHEMA, PRIORITY_LEVEL_CONFIGURATION
from kajitori.apiserver.flow.conditions import DanglingConditions
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

SPEC = {"priorityLevelConfiguration": {"name": "mine"}, "rules": []}


async def test_flow_schema_condition_reports_a_missing_priority_level():
    objects, clock = FakeObjects(), VirtualClock()
    objects.put(FLOW_SCHEMA, {"metadata": {"name": "a"}, "spec": SPEC})
    task = asyncio.create_task(DanglingConditions(objects, clock).run())
    await clock.advance(1)
    dangling = objects.cached(FLOW_SCHEMA, "a")["status"]["conditions"]
    objects.put(PRIORITY_LEVEL_CONFIGURATION, {"metadata": {"name": "mine"}, "spec": {}})
    await clock.advance(10)
    found = objects.cached(FLOW_SCHEMA, "a")["status"]["conditions"]
    writes = objects.writes
    objects.put(PRIORITY_LEVEL_CONFIGURATION, {"metadata": {"name": "other"}, "spec": {}})
    await clock.advance(1)
    assert objects.writes == writes
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    [dangling], [found] = dangling, found
    assert (dangling["type"], dangling["status"], dangling["reason"]) == ("Dangling", "True", "NotFound")
    assert found["message"] == (
        'This FlowSchema references the PriorityLevelConfiguration object named "mine" and it exists'
    )
    assert (found["status"], found["reason"]) == ("False", "Found")
    assert found["lastTransitionTime"] > dangling["lastTransitionTime"]


async def test_a_fight_with_another_writer_is_slowed_down_but_the_condition_returns():
    objects, clock = FakeObjects(), VirtualClock()
    task = asyncio.create_task(DanglingConditions(objects, clock).run())
    restored = 0
    for _ in range(30):
        objects.put(FLOW_SCHEMA, {"metadata": {"name": "a"}, "spec": SPEC, "status": {}})
        await clock.advance(1)
        restored += "conditions" in objects.cached(FLOW_SCHEMA, "a")["status"]
    assert restored == 6
    await clock.advance(35)
    assert objects.cached(FLOW_SCHEMA, "a")["status"]["conditions"]
    task.cancel()
