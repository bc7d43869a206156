"""An informer tries a resource's other version only if the server lacks the present one."""

from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.gateway.kinds import HTTP_ROUTE
from kajitori.client.informer import Informer
from kajitori.client.interface import Disconnected
from tests.support.doubles import SkippingClock


@pytest.mark.parametrize(
    ("error", "other", "switches"),
    [(NotFound("a"), HTTP_ROUTE, True), (NotFound("a"), None, False), (Disconnected("a"), HTTP_ROUTE, False)],
)
async def test_an_outage_does_not_change_the_version(monkeypatch, error, other, switches):
    first = replace(HTTP_ROUTE, version="v1beta1")
    found = Informer(Mock(), SkippingClock(), first)
    found.other_version = other
    monkeypatch.setattr(found, "_list", AsyncMock(side_effect=[error, EOFError]))
    with pytest.raises(EOFError):
        await found.run()
    assert found.resource == (other if switches else first)
