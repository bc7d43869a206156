"""What holds during a step, and what the learner is told about it."""

from functools import partial

import pytest

from kajitori.api.errors import BadRequest
from kajitori.learn.course.catalogue import built_in
from kajitori.learn.playground.store import SavedStorage
from tests.support.course import learning

pytestmark = pytest.mark.sweep

LESSONS = {each.name: each for each in built_in()}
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


async def test_a_new_try_says_that_it_is_judged_from_the_present_state():
    async with learning() as learner:
        await learner.start("configmaps")
        await learner.do("kubectl create configmap settings --from-literal=GREETING=a", wait_s=20)
        check = checker(learner, "configmaps", 1)
        await check()
        await learner.do("""kubectl patch configmap settings -p '{"data": {"GREETING": "x"}}'""", wait_s=0)
        await learner.do("kubectl rollout restart deployment/web", wait_s=30)
        result = await check()
        assert "現在の状態から判定をやり直します" in result["advice"]
        assert result["saw"][0].endswith("`x`です。判定の対象は、判定をやり直してからの変更だけです。")


async def test_both_notes_are_read_in_the_container_and_a_wrong_text_is_shown():
    async with learning() as learner:
        await learner.start("volumes")
        check = checker(learner, "volumes", 1)
        assert (await check())["saw"][0] == "Pod `db-1`は動いていません。"
        learner.shell.context.files.update(LESSONS["volumes"].steps[0].files)
        await learner.do("kubectl apply -f db.yaml", wait_s=20)
        write = "kubectl exec db-1 -- sh -c 'echo {}'".format
        await learner.do(write("helo > note.txt"))
        assert (await check())["saw"][0].endswith("note.txt`の内容は`helo`です。")
        await learner.do(write("hello > note.txt"))
        assert (await check())["saw"] == ["", "Pod `db-1`に、ファイル`/tmp/note.txt`はありません。", ""]
        await learner.do(write("hello > /tmp/note.txt"))
        assert (await check())["done"]


async def test_a_claim_that_is_being_deleted_does_not_count_as_kept():
    async with learning() as learner:
        await learner.start("volumes")
        learner.shell.context.files.update(LESSONS["volumes"].steps[0].files)
        await learner.do("kubectl apply -f db.yaml", wait_s=20)
        check = checker(learner, "volumes", 3)
        await check()
        await learner.do("kubectl scale sts db --replicas=1; kubectl delete pvc --all --wait=false", wait_s=40)
        assert (await check())["met"][:3] == [True, False, False]


async def test_deleting_the_namespace_does_not_count_as_deleting_the_pod():
    async with learning() as learner:
        await learner.start("pods")
        await learner.do("kubectl run web --image=web:1; kubectl delete namespace lesson-pods --wait=false")
        for _ in range(30):
            assert not (await checker(learner, "pods", 2)())["done"]
            await learner.clock.advance(1)


async def test_a_connection_that_should_be_denied_is_said_to_work():
    async with learning() as learner:
        await learner.start("network-policies")
        await learner.clock.advance(20)
        saw = (await checker(learner, "network-policies", 1)())["saw"]
        assert saw[1:] == [
            f"Pod `{name}`からはまだ接続でき、ステータスコード200が返ります。" for name in ("guest", "frontend")
        ]


@pytest.mark.parametrize(("remembered", "node"), [("simulated-2", "simulated-2"), (None, "simulated-3")])
async def test_the_advice_for_a_removed_taint_names_the_learners_node_if_it_is_known(remembered, node):
    async with learning() as learner:
        await learner.start("daemonsets")
        result = await checker(learner, "daemonsets", 2)(memory={"value": remembered})
        assert f"`kubectl taint node {node} lesson/gpu:NoExecute`" in result["advice"]
