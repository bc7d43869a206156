"""The metrics APIs that the autoscaler reads."""

from unittest.mock import AsyncMock

import pytest

from kajitori.controllers.autoscaling.sources import MetricSources, NoMetrics
from kajitori.kit.clock import VirtualClock


async def test_empty_list_is_no_measurement(monkeypatch):
    monkeypatch.setattr(MetricSources, "_custom", AsyncMock(return_value=[]))
    with pytest.raises(NoMetrics, match="no metrics returned from custom metrics API"):
        await MetricSources(AsyncMock(), VirtualClock()).custom_of_pods("team", "", "requests", "")
