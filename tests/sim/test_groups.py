"""Node groups, from the declaration to the Nodes of a cluster."""

import asyncio
import json

import pytest

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.well_known import LABEL_ZONE
from kajitori.app.commands.options import UpOptions
from kajitori.app.commands.up import record_of
from kajitori.client.cache import Cache
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.configuration.section import BadConfiguration
from kajitori.sim.behaviour import RUNS_FOR
from kajitori.sim.groups import checked_nodes, shapes_of
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from kajitori.testing.simulated import simulated_cluster
from tools.harness.fakes.cluster import ControlPlane

GPUS = {"name": "gpu", "count": 3, "cpu": 64, "gpus": 2.5, "zones": ["a", "b"], "taints": ["gpu=yes:NoSchedule"]}


def test_a_group_gives_names_capacity_zones_and_taints():
    shapes = shapes_of([GPUS, {"name": "small"}])
    assert [(each.name, each.labels.get(LABEL_ZONE)) for each in shapes] == [
        ("simulated-gpu-1", "a"),
        ("simulated-gpu-2", "b"),
        ("simulated-gpu-3", "a"),
        ("simulated-small-1", None),
    ]
    assert shapes[0].capacity.items() >= {"cpu": "64", "nvidia.com/gpu": "2", "kajitori.dev/gpu-milli": "2500"}.items()
    assert shapes[0].taints == [{"key": "gpu", "value": "yes", "effect": "NoSchedule"}]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("memory: 64", "add a unit"),
        ("cpu: many", "must be a quantity"),
        ("count: -1", "must be 0 or more"),
        ("cpus: 4", "cpu, memory"),
        ("taints: [gpu]", "KEY=VALUE:EFFECT"),
        ("taints: ['gpu:Never']", "NoSchedule"),
        ("labels: {ssd: true}", "put it in quotes"),
        ("zones: ['eu west']", "valid label"),
        ("gpus: [", "invalid YAML"),
    ],
)
def test_a_mistake_names_file_line_and_fix(tmp_path, line, message):
    path = tmp_path / "nodes.yaml"
    path.write_text(f"nodes:\n- name: a\n- name: b\n  {line}\n")
    with pytest.raises(BadConfiguration, match=rf"nodes.yaml:{5 if line.endswith('[') else 4}: .*{message}"):
        checked_nodes(path)


async def test_a_pod_runs_on_the_group_that_fits_for_its_own_run_time():
    container = {"name": "main", "image": "i", "resources": {"limits": {"nvidia.com/gpu": "2"}}}
    spec = {"containers": [container], "restartPolicy": "Never", "tolerations": [{"operator": "Exists"}]}
    metadata = {"name": "p", "annotations": {RUNS_FOR: "10s"}}

    async with simulated_cluster([{"name": "small", "count": 2}, GPUS | {"count": 1}]) as cluster:
        await cluster.advance(1.75 - cluster.clock.now() % 1)
        await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        for seconds, phase in ((9.9, "Running"), (0.2, "Succeeded")):
            await cluster.advance(seconds)
            pod = await cluster.client.get(POD, "p", "default")
            assert (pod["spec"]["nodeName"], pod["status"]["phase"]) == ("simulated-gpu-1", phase)


async def test_only_a_node_whose_declaration_changed_is_replaced():
    async def nodes_after(plane, groups):
        cache = Cache(plane.client, plane.clock)
        simulation = SimulatedNodes(SimConfig(nodes=shapes_of(groups)), plane.client, cache, plane.clock)
        tasks = [asyncio.ensure_future(part.run()) for part in (cache, simulation)]
        await plane.settle()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        return (await plane.client.list(NODE)).items

    async with ControlPlane() as plane:
        before = await nodes_after(plane, [{"name": "a"}, {"name": "b", "labels": {"old": "x"}}, {"name": "c"}])
        same, changed = await nodes_after(plane, [{"name": "a"}, {"name": "b", "cpu": 9}])
        assert same["metadata"]["uid"] == before[0]["metadata"]["uid"]
        assert "old" not in changed["metadata"]["labels"]
        assert changed["status"]["allocatable"]["cpu"] == "9"


def test_up_remembers_the_groups_until_a_number_is_given(tmp_path):
    path = tmp_path / "nodes.yaml"
    path.write_text("nodes: [{name: a, count: 2}, {name: b, cpu: 8}]")
    record = record_of(UpOptions(data_dir=tmp_path, given={"simulated_nodes": path}), ClusterRecord())
    path.unlink()
    kept = record_of(UpOptions(data_dir=tmp_path), record)
    assert (kept.simulated_nodes, json.loads(kept.node_groups)[1]) == (3, {"name": "b", "cpu": 8})
    assert record_of(UpOptions(data_dir=tmp_path, given={"simulated_nodes": 5}), record) == ClusterRecord(
        simulated_nodes=5
    )
