"""Lists in pages, as client-go's pager reads them."""

from functools import partial
from unittest.mock import AsyncMock, Mock, call

import pytest

from kajitori.api.errors import Expired, Forbidden
from kajitori.api.kinds.core import POD
from kajitori.client.interface import ObjectList
from kajitori.client.paging import list_all


async def test_every_page_has_the_same_selectors():
    client = Mock(list=AsyncMock(side_effect=[ObjectList([1], "7", "next"), ObjectList([2], "7")]))
    selectors = {"label_selector": "a=b", "field_selector": "c=d"}
    assert await list_all(client, POD, "shop", **selectors) == [1, 2]
    page = partial(call, POD, "shop", limit=500, **selectors)
    assert client.list.mock_calls == [page(), page(continue_token="next")]


async def test_an_expired_page_starts_one_whole_list():
    client = Mock(list=AsyncMock(side_effect=[ObjectList([1], "7", "next"), Expired("old"), ObjectList([2], "9")]))
    assert await list_all(client, POD) == [2]
    assert client.list.call_args.kwargs["limit"] == 0


async def test_other_errors_are_not_retried():
    with pytest.raises(Forbidden):
        await list_all(Mock(list=AsyncMock(side_effect=[Forbidden("no")])), POD)
