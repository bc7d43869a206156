"""The kinds and the controllers that run, when discovery fails or a gate is on."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.resource import Resource
from kajitori.client.discovery import Discovery
from kajitori.client.interface import WatchEventType
from kajitori.configuration.feature_gates import read_features
from kajitori.controllers import catalogue, kinds
from kajitori.controllers.names import Choice
from kajitori.kit.clock import VirtualClock
from kajitori.upstream.features import using

WIDGET = Resource(group="a.test", version="v1", kind="Widget", plural="widgets")
OBJECT = {"metadata": {"name": "a"}}


@pytest.mark.parametrize("failed", ["a.test/v1", "b.test/v1"])
async def test_kind_is_forgotten_only_if_the_discovery_of_its_group_works(monkeypatch, failed):
    monkeypatch.setattr(kinds, "discover", AsyncMock(side_effect=[Discovery([WIDGET]), Discovery([], {failed: "503"})]))
    monkeypatch.setattr(kinds, "discover_group", AsyncMock(return_value=Discovery()))
    known = kinds.Kinds(Mock(), lambda _: Mock(list=lambda: [OBJECT]), Mock(), VirtualClock())
    await known.refresh()
    known.subscribe(handler := Mock())
    await known.refresh()
    is_kept = failed == "a.test/v1"
    assert await known.refresh_group("a.test") is not is_kept
    assert list(known) == [WIDGET] * is_kept
    deletion = (WIDGET, WatchEventType.DELETED, OBJECT, OBJECT)
    assert [each.args for each in handler.call_args_list] == ([] if is_kept else [deletion])


@pytest.mark.parametrize("is_asked", [False, True])
@pytest.mark.parametrize("gate", [False, True])
def test_pod_groups_are_protected_if_either_the_option_or_the_gate_serves_them(is_asked, gate):
    with using(read_features(entries=[f"GenericWorkload={str(gate).lower()}"])):
        assert (catalogue.PodGroupProtection in catalogue.chosen(Choice(), pod_groups=is_asked)) is (is_asked or gate)
