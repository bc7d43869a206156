"""What holds during a step, and what the learner is told about it."""

from functools import partial

import pytest

from kajitori.api.errors import BadRequest
from kajitori.learn.playground.store import SavedStorage
from tests.support.course import learning

pytestmark = pytest.mark.sweep

CREATE = "kubectl create deployment web --image=web:1 --replicas=4"
UPDATE = "kubectl set image deployment/web web=web:{}".format


def checker(learner, lesson, step):
    return partial(learner.call, "checkStep", lesson=lesson, step=step, language="ja")


async def test_an_outage_between_two_calls_ends_the_try_also_across_a_reload():
    storage = SavedStorage({})
    async with learning(storage=storage) as learner:
        await learner.start("deployments")
        await learner.do(CREATE, wait_s=10)
        check = checker(learner, "deployments", 1)
        assert (await check())["met"] == [False, True, True]
        await learner.do(f"{UPDATE(2)}; kubectl delete pods --all", wait_s=60)
        result = await check()
        assert result["met"] == [True, True, False] and not result["done"]
        assert result["saw"] == ["", "", "ステップの途中で、この条件が満たされなくなりました。"]
        assert f"`{CREATE}`" in result["advice"]
        saved = await storage.snapshot()
    async with learning(storage=SavedStorage(saved)) as learner:
        learner.shell.context.namespace = "lesson-deployments"
        check = checker(learner, "deployments", 1)
        with pytest.raises(BadRequest, match="start the lesson again"):
            await check(record=result["record"] | {"phase": "unknown"})
        await learner.clock.advance(30)
        assert await check(record=result["record"]) == result
        await learner.do(UPDATE(1), wait_s=30)
        assert "「リクエストが成功し続けている」" in (await check())["advice"]
        await learner.do(UPDATE(2), wait_s=30)
        assert (await check())["done"]


async def test_a_step_whose_work_was_done_before_it_began_asks_for_its_start():
    async with learning() as learner:
        await learner.start("deployments")
        await learner.do(CREATE.replace("web:1", "web:2"), wait_s=10)
        result = await checker(learner, "deployments", 1)()
        assert not result["done"] and f"`{CREATE}`" in result["advice"]


async def test_the_numbers_of_a_success_come_from_the_cluster():
    async with learning() as learner:
        await learner.start("scaling")
        check = checker(learner, "scaling", 2)
        await learner.do("kubectl annotate service web kajitori.dev/simulated-load=160")
        assert (await check())["observed"] is None
        await learner.do("kubectl autoscale deployment web --cpu=50% --min=1 --max=10", wait_s=110)
        desired = await learner.do("kubectl get hpa web -o jsonpath={.status.desiredReplicas}", wait_s=0)
        assert int(desired) >= 8
        assert (await check())["observed"]["en"] == f"At 160 requests per second, the HPA asks for {desired} pods."


async def test_an_answer_counts_only_after_the_work_that_it_is_about():
    async with learning() as learner:
        await learner.start("ingress")
        await learner.do("kubectl create ingress api --rule=shop.localhost/api*=api:80", wait_s=5)
        check = checker(learner, "ingress", 2)
        result = await check(inputs=["", "200"])
        assert not result["met"][1] and result["saw"][1] == "先に、上の条件を満たしてください。"
        await learner.do("kubectl scale deployment api --replicas=0", wait_s=5)
        assert not (await check(inputs=["", "200"]))["done"]
        assert (await check(inputs=["", "503 Service Unavailable"]))["done"]
        learner.shell.context.language = "ja"
        assert "このルールは/apiを取り除かないため" in (await learner.enter("curl shop.localhost/api/items")).err
        await learner.do("kubectl delete ingress api")
        result = await check(inputs=["", "404"])
        assert not result["done"] and "一致するIngressのルールがありません" in result["saw"][1]
