"""Work on large objects runs in its own thread; work that turns out to be long is started again there."""

import asyncio
import threading

import pytest

from kajitori.api.errors import BadRequest
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import Object
from kajitori.api.openapi import OpenApi
from kajitori.apiserver.customresources.validation import CustomValidation
from kajitori.apiserver.offload import LARGE_BYTES, Offloader, TooSlowForLoop, is_inline_attempt
from tools.harness.fakes.cluster import ControlPlane


def _where() -> tuple[int, bool]:
    return threading.get_ident(), is_inline_attempt()


async def test_small_work_runs_inline_and_large_work_in_a_thread() -> None:
    offloader, here = Offloader(), threading.get_ident()
    assert await offloader.run(LARGE_BYTES, _where) == (here, False)
    assert (await offloader.run(LARGE_BYTES + 1, _where))[0] != here
    assert await offloader.attempt(LARGE_BYTES, _where) == (here, True)
    thread, hurried = await offloader.attempt(LARGE_BYTES + 1, _where)
    assert thread != here and not hurried and not is_inline_attempt()
    offloader.close()


async def test_event_loop_stays_responsive_during_offloaded_work() -> None:
    offloader, responded = Offloader(), threading.Event()
    work = asyncio.ensure_future(offloader.run(LARGE_BYTES + 1, responded.wait, 60))
    await asyncio.sleep(0)
    assert offloader.busy == 1
    responded.set()  # only a loop that is not blocked can do this
    assert await work is True and offloader.busy == 0
    offloader.close()


async def test_large_write_does_not_wait_for_openapi(monkeypatch: pytest.MonkeyPatch) -> None:
    building, written = threading.Event(), threading.Event()

    def build(_documents: OpenApi) -> Object:
        building.set()
        assert written.wait(60)
        return {"paths": {}}

    monkeypatch.setattr(OpenApi, "v3_index", build)
    async with ControlPlane() as plane:
        reading = asyncio.ensure_future(plane.client.raw("GET", "/openapi/v3"))
        await asyncio.to_thread(building.wait, 60)
        large = {"metadata": {"name": "large"}, "data": {"text": "x" * 2 * LARGE_BYTES}}
        await plane.client.create(CONFIG_MAP, large, "default")
        written.set()
        assert (await reading)[0] == 200


async def test_inline_work_that_runs_too_long_is_retried_in_a_thread() -> None:
    def work() -> int:
        if is_inline_attempt():
            raise TooSlowForLoop
        return threading.get_ident()

    offloader = Offloader()
    assert await offloader.attempt(1, work) != threading.get_ident()
    offloader.close()


@pytest.mark.parametrize("size", [1, LARGE_BYTES + 1])
async def test_errors_propagate_from_inline_and_offloaded_work(size: int) -> None:
    def reject() -> None:
        raise BadRequest("no")

    offloader = Offloader()
    for way in (offloader.run, offloader.attempt):
        with pytest.raises(BadRequest):
            await way(size, reject)
    offloader.close()


def _ruled(*rules: str) -> CustomValidation:
    texts: Object = {"type": "array", "maxItems": 500, "items": {"type": "integer"}}
    spec = {"type": "object", "properties": {"list": texts}}
    spec["x-kubernetes-validations"] = [{"rule": rule} for rule in rules]
    return CustomValidation({"type": "object", "properties": {"spec": spec}})


DEAR = "self.list.all(x, self.list.all(y, x >= 0 && y >= 0))"


@pytest.mark.parametrize(("size", "moved"), [(5, False), (400, True)])
async def test_expensive_rules_are_offloaded_with_the_same_errors(size: int, moved: bool) -> None:
    validation, places = _ruled(DEAR, "self.list[0] > 7"), []
    obj = {"spec": {"list": [1] * size}}

    def judge() -> list[str]:
        places.append(threading.get_ident())
        return [str(error) for error in validation.validate(obj)]

    offloader = Offloader()
    found = await offloader.attempt(1, judge)
    offloader.close()
    assert found == [str(error) for error in validation.validate(obj)] != []
    assert (len(set(places)) == 2) is moved


async def test_many_rules_are_compiled_in_a_thread() -> None:
    validation, places = _ruled(*(f"self.list[0] != {number}" for number in range(2, 1500))), []

    def judge() -> list[object]:
        places[-1].append(threading.get_ident())
        return list(validation.validate({"spec": {"list": [1]}}))

    offloader = Offloader()
    for _ in range(2):
        places.append([])
        assert await offloader.attempt(1, judge) == []
    offloader.close()
    assert [len(each) for each in places] == [2, 1]
