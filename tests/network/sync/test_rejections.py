"""How long a refused wish is left out."""

import asyncio
from collections.abc import Collection

from kajitori.api.meta import ObjectKey
from kajitori.network.sync.rejections import Refusals

KEY = ObjectKey("shop", "a")


def test_rejected_object_is_retried_when_it_changes() -> None:
    refusals: Refusals[str] = Refusals()
    refusals.blame(KEY, "/", "no", 0)
    assert refusals.left_out({KEY: "/"}) == {KEY}
    assert list(refusals.reasons()) == [(KEY, "no")]
    assert refusals.left_out({KEY: "/other"}) == set()
    assert refusals.next_s() is None


def test_rejected_object_is_retried_with_backoff() -> None:
    refusals: Refusals[str] = Refusals()
    now_s, pauses = 0.0, []
    for _ in range(10):
        refusals.blame(KEY, "/", "no", now_s)
        next_s = refusals.next_s()
        assert next_s is not None
        assert refusals.due(next_s - 1) == []
        assert refusals.due(next_s) == [KEY]
        pauses.append(next_s - now_s)
        now_s = next_s
    assert pauses[:3] == [30, 60, 120]
    assert pauses[-1] == 3600


def test_only_one_of_many_objects_with_the_same_rejection_is_retried() -> None:
    keys = [ObjectKey("shop", str(number)) for number in range(100)]
    refusals: Refusals[str] = Refusals()
    for key in keys:
        refusals.blame(key, "/", "odd" if key.name == "7" else "no", 0)
    asked: list[Collection[ObjectKey]] = []
    still = {"no": True}

    async def refused(some: Collection[ObjectKey]) -> dict[ObjectKey, str]:
        asked.append(some)
        return {key: "no" for key in some if still["no"] and key.name != "7"}

    assert asyncio.run(refusals.reconsider(refused, 30)) == [ObjectKey("shop", "7")]
    assert [len(some) for some in asked] == [2]
    assert refusals.due(89) == []
    still["no"] = False
    assert set(asyncio.run(refusals.reconsider(refused, 90))) == set(keys) - {ObjectKey("shop", "7")}
    assert refusals.next_s() is None
