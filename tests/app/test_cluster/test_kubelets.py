"""The checks of the annotations that control a simulation."""

from unittest.mock import Mock

import pytest

from kajitori.api.errors import Invalid
from kajitori.kit.clock import VirtualClock
from kajitori.sim.demand.load import LOAD
from kajitori.sim.kubelets import SimulatedKubelets
from kajitori.sim.node import FAILURE


@pytest.mark.parametrize(("plural", "annotation"), [("nodes", FAILURE), ("services", LOAD)])
def test_an_invalid_value_that_is_stored_does_not_block_other_updates(plural, annotation):
    def annotated(value, **labels):
        return {"metadata": {"name": "a", "labels": labels, "annotations": {annotation: value}}}

    [check] = SimulatedKubelets(Mock(), VirtualClock()).hooks()["", plural]
    check.prepare(annotated("bad", zone="b"), annotated("bad"))
    for old in (None, annotated("worse")):
        with pytest.raises(Invalid, match=annotation):
            check.prepare(annotated("bad"), old)
