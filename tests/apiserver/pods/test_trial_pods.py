"""A pod of a scheduling trial is decoded like one that is created."""

import pytest

from kajitori.api.errors import StatusError
from kajitori.apiserver.pods.explanations import decode_pods


@pytest.mark.parametrize("priority", [-1e30, -(10**18), "high"])
def test_a_priority_that_is_no_int32_is_rejected(priority):
    with pytest.raises(StatusError, match="priority") as raised:
        decode_pods([{"pod": {"metadata": {"name": "a"}, "spec": {"priority": priority}}}])
    assert raised.value.code == 400
