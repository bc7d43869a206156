"""The count of writes in flight, for which events wait."""

from unittest.mock import Mock

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.core import POD
from kajitori.controllers.writes import Writes


async def test_write_counts_until_its_response(loops):
    def reject(*_):
        raise Forbidden(f"in flight: {writes.under_way}")

    loops.api.reject = reject
    writes = Writes(loops.api, Mock(), loops.clock)
    with pytest.raises(Forbidden, match="in flight: 1"):
        await writes.update(POD, {"metadata": {"name": "p"}})
    assert writes.under_way == 0
