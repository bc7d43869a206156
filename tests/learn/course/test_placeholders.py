"""In a lesson that declares its placeholders, every other unknown image fails to pull."""

from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from kajitori.learn.course.lesson import read_lesson
from tests.support.course import learning
from tests.support.lessons import lesson_text

pytestmark = pytest.mark.sweep


@asynccontextmanager
async def in_lesson(**fields):
    async with learning([read_lesson(Path("a.yaml"), lesson_text(**fields))]) as learner:
        await learner.start("a")
        yield learner


async def states_after(learner, commands):
    await learner.do(commands, 5)
    table = (await learner.do("kubectl get pods --no-headers")).replace("ErrImagePull", "ImagePullBackOff")
    return [" ".join(line.split()[1:3]) for line in table.splitlines()]


@pytest.mark.parametrize("rules", [[], [{"readyAfter": "1s"}]])
async def test_a_misspelt_image_fails_until_it_is_corrected_also_beside_a_placeholder(rules):
    async with in_lesson(placeholders=["web:1"], pods=rules) as learner:
        create = """kubectl run a --image=wbe:1; kubectl run b --image=busybx -- sleep 99
            kubectl run c --image=docker.io/library/web:1; kubectl create deploy d --image=web:1 --image=nginx:1.277"""
        failing, running, half = "0/1 ImagePullBackOff", "1/1 Running", "1/2 ImagePullBackOff"
        assert await states_after(learner, create) == [failing, failing, running, half]
        change = "kubectl set image pod/a a=web:1; kubectl set image pod/b b=busybox; kubectl set image pod/c c=web:2"
        assert await states_after(learner, change) == [running, running, failing, half]
        request = "kubectl exec b -- wget -qO- $(kubectl get pod a -o jsonpath={.status.podIP})"
        assert "image web:1" in await learner.do(request)
        learner.shell.context.namespace = "default"
        assert await states_after(learner, "kubectl run outside --image=web:1") == [failing]


@pytest.mark.parametrize(("fields", "state"), [({}, "1/1 Running"), ({"placeholders": []}, "0/1 ImagePullBackOff")])
async def test_only_a_lesson_without_the_field_runs_every_unknown_image(fields, state):
    async with in_lesson(**fields) as learner:
        assert await states_after(learner, "kubectl run a --image=anything:1") == [state]
