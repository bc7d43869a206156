"""How long a rejected wish is left out."""

from collections.abc import Collection

from kajitori.api.meta import ObjectKey
from kajitori.network.sync.rejections import Rejections

KEY = ObjectKey("shop", "a")


def test_rejected_object_is_retried_when_it_changes() -> None:
    rejections: Rejections[str] = Rejections()
    rejections.blame(KEY, "/", "no", 0)
    assert rejections.left_out({KEY: "/"}) == {KEY}
    assert list(rejections.reasons()) == [(KEY, "no")]
    assert rejections.left_out({KEY: "/other"}) == set()
    assert rejections.next_s() is None


def test_rejected_object_is_retried_with_backoff() -> None:
    rejections: Rejections[str] = Rejections()
    now_s, pauses = 0.0, []
    for _ in range(10):
        rejections.blame(KEY, "/", "no", now_s)
        next_s = rejections.next_s()
        assert next_s is not None
        assert rejections.due(next_s - 1) == []
        assert rejections.due(next_s) == [KEY]
        pauses.append(next_s - now_s)
        now_s = next_s
    assert pauses[:3] == [30, 60, 120]
    assert pauses[-1] == 3600


async def test_only_one_of_many_objects_with_the_same_rejection_is_retried() -> None:
    keys = [ObjectKey("shop", str(number)) for number in range(100)]
    rejections: Rejections[str] = Rejections()
    for key in keys:
        rejections.blame(key, "/", "odd" if key.name == "7" else "no", 0)
    asked: list[Collection[ObjectKey]] = []
    still = {"no": True}

    async def rejected(some: Collection[ObjectKey]) -> dict[ObjectKey, str]:
        asked.append(some)
        return {key: "no" for key in some if still["no"] and key.name != "7"}

    assert await rejections.reconsider(rejected, 30) == [ObjectKey("shop", "7")]
    assert [len(some) for some in asked] == [2]
    assert rejections.due(89) == []
    still["no"] = False
    assert set(await rejections.reconsider(rejected, 90)) == set(keys) - {ObjectKey("shop", "7")}
    assert rejections.next_s() is None
