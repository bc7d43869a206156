"""Permissions and messages that the owners of policies get."""

from collections.abc import Collection
from typing import Any

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.family import IPV4
from kajitori.network.policy.documents import Direction
from kajitori.network.policy.grants import EVENTS_PER_BATCH, Grants
from kajitori.network.policy.port_names import _message


class Policies(dict[ObjectKey, Object]):
    """Stands for an informer."""


class Events(list[str]):
    """Stands for a recorder."""

    def event(self, obj: Object, _type: str, reason: str, message: str) -> None:
        self.append(obj["metadata"]["name"])


def grants_of(count: int, **rule: Any) -> tuple[Grants, Events]:
    policies, events = Policies(), Events()
    for number in range(count):
        metadata = {"namespace": "shop", "name": str(number)}
        policies[ObjectKey("shop", str(number))] = {
            "metadata": metadata,
            "spec": {"podSelector": {}, "ingress": [rule]},
        }
    grants = Grants(policies, events, (IPV4,))  # type: ignore[arg-type]
    for key in policies:
        grants.read(key)
    return grants, events


def test_every_invalid_policy_is_reported_even_if_there_are_many() -> None:
    count = 2 * EVENTS_PER_BATCH + 7
    grants, events = grants_of(count, **{"from": [{"ipBlock": {"cidr": "10.0.0.0/99"}}]})
    rounds = [grants.write_events(lambda _: True) for _ in range(3)]
    assert rounds == [True, True, False]
    assert sorted(map(int, events)) == list(range(count))


async def test_only_policies_not_yet_in_the_kernel_are_suspected() -> None:
    grants, _ = grants_of(10)
    asked: list[Collection[ObjectKey]] = []

    async def judge(keys: Collection[ObjectKey]) -> dict[ObjectKey, str]:
        asked.append(keys)
        return dict.fromkeys(keys, "no")

    grants.settle()
    grants.read(ObjectKey("shop", "3"))
    assert list(await grants.blame(judge, 0)) == [ObjectKey("shop", "3")]
    assert grants.granted(ObjectKey("shop", "3"))[IPV4].ingress == (), "it isolates its pods, and allows nothing"
    assert grants.granted(ObjectKey("shop", "4"))[IPV4].ingress
    grants.suspect_all()
    await grants.blame(judge, 0)
    assert [len(keys) for keys in asked] == [1, 9], "a refused one is not asked about again"


def test_an_unknown_port_name_is_reported_for_its_own_direction() -> None:
    assert _message([(Direction.EGRESS, 0, ("db",))]).startswith(
        "an egress rule allows no traffic: no destination pod has a port named db."
    )
