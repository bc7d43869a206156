"""The checks of the practice lessons accept other correct ways than their solutions, and reject near misses."""

from pathlib import Path

import pytest
import yaml

from kajitori.learn.course.catalogue import built_in
from tests.support.course import learning

pytestmark = pytest.mark.slow
WAYS = yaml.safe_load(Path(__file__).with_name("other_ways.yaml").read_text("utf-8"))
LESSONS = {each.name: each for each in built_in()}
SETTLE_S = 20
FUNCTIONS = """
pod() {
  kubectl delete pod $1 --now --ignore-not-found
  echo "{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {$2}}" | kubectl create -f -
}
template() { kubectl patch $1 -p "spec: {template: {spec: {$2}}}"; }
"""


async def check_after(learner, commands, **step):
    await learner.do(commands, SETTLE_S)
    result = await learner.call("checkStep", inputs=[], **step)
    assert result["errors"] == []
    return result


@pytest.mark.parametrize("name", WAYS)
async def test_each_check_fails_for_a_near_miss_and_passes_for_another_way(name):
    async with learning() as learner:
        await learner.start(name)
        await learner.do(FUNCTIONS)
        memory = {}
        for number, (step, ways) in enumerate(zip(LESSONS[name].steps, WAYS[name], strict=True)):
            learner.shell.context.files.update(step.files)
            place = {"lesson": name, "step": number, "memory": memory}
            missed = [(await check_after(learner, each, **place))["met"] for each in ways["misses"]]
            assert not any(map(all, missed)), f"step {number + 1} accepts a near miss: {missed}"
            assert not any(map(all, zip(*missed, strict=True))), f"step {number + 1} has a check that never fails"
            result = await check_after(learner, ways["other"], **place)
            assert result["done"], f"step {number + 1} rejects another way: {result}"
            memory = {"value": result["remembered"]}


async def test_the_timed_tasks_are_all_solved_at_the_end_also_in_reverse_order():
    lesson = LESSONS["ckad-practice"]
    async with learning() as learner:
        await learner.start(lesson.name)
        await learner.clock.advance(SETTLE_S)
        for step in reversed(lesson.steps):
            learner.shell.context.files.update(step.files)
            await learner.do(step.solution.source)
        await learner.clock.advance(SETTLE_S)
        results = [await learner.call("checkStep", lesson=lesson.name, step=each, memory={}) for each in range(15)]
        assert [each["done"] for each in results] == [True] * len(lesson.steps)


async def test_the_crd_of_a_lesson_ends_with_it_and_the_learners_own_stays():
    async with learning() as learner:
        await learner.start("crds")
        learner.shell.context.files.update(LESSONS["crds"].steps[0].files)
        await learner.do(
            "kubectl apply -f crd.yaml; sed s/lesson.kajitori.dev/a.example/ crd.yaml | kubectl apply -f -"
        )
        await learner.start("crds")
        await learner.clock.advance(SETTLE_S)
        assert await learner.do("kubectl get crd -o jsonpath={.items[*].spec.group}") == "a.example"
