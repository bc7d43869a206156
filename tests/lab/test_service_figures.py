"""The figures of several services."""

import pytest

from kajitori import lab
from kajitori.lab.output.drawing import Drawing
from kajitori.lab.output.labels import distinct_labels
from tests.support.lab import graph, simulated


@pytest.mark.parametrize(
    "names",
    [
        ["user-timeline-service", "user-timeline-redis", "user-timeline-mongodb"],
        [f"{'a' * 30}{middle}{'z' * 30}" for middle in "123"],
        [f"{'a' * 20}{first}{'m' * 20}{second}{'z' * 20}" for first in "12" for second in "12"],
    ],
)
def test_labels_fit_and_differ(names):
    drawing = Drawing("", 240, 8)
    labels = distinct_labels(drawing, names, 70)
    assert len(set(labels)) == len(names) and max(map(drawing.width_of, labels)) <= 70


class Two(lab.Autoscaler):
    def decide(self, service):
        return 2


def test_the_figures_name_each_service_and_the_graph_explains_each_color():
    names = ["user-timeline-service", "user-timeline-mongodb"]
    services = [{"requests": 5, "calls": [names[1]]}, {"wait": "5ms", "errorRate": 0.5}]
    experiment = graph("30s", **dict(zip(names, services, strict=True))) | {"policies": [Two]}
    results = lab.Results(lab.load(experiment))
    results.add(0, simulated(experiment))
    drawings = {figure.name: figure.drawing for figure in results.figures()}
    for name in ("graph-Two", "load-by-service-Two", "replicas-by-service-Two"):
        assert {text.content for text in drawings[name].texts} >= set(names)
    first_y = min(text.y for text in drawings["graph-Two"].texts if text.content in names) - 8
    shapes = drawings["graph-Two"].shapes
    legend = {shape.fill for shape in shapes if shape.points[:, 1].max() < first_y}
    used = {shape.fill or shape.stroke for shape in shapes} - {"#000000"}
    assert used == legend and len(used) == 6
