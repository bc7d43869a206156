"""Mistakes in an experiment file are found before anything runs."""

import json
from pathlib import Path

import pytest

from kajitori import lab
from tests.support.lab import simulated

EXAMPLES = Path(__file__).parents[2] / "examples" / "lab"
VALID = """nodes:
- {name: worker, count: 2}
workload:
- count: 5
  cpu: 1
events:
- {at: 1m, fail: worker-1}
policies:
- default
seeds: 1-2
"""


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("seeds", "seed", r"10: seed: .*unknown field.*seeds"),
        ("1-2", "2-1", r"10: seeds: .*42-51"),
        ("cpu: 1", "cpu: 1\n  cpu: 2", r" line 6: .*keep one"),
        ("  cpu", "\tcpu", r"5: invalid YAML: .*no tabs"),
        ("cpu: 1", "duration: 30", r"5: workload\[0\].duration: 30: must be a duration with a unit"),
        ("cpu: 1", "cpu: [1, 2]", r"5: .*write \{choice"),
        ("cpu: 1", "cpu:\n    choice:\n    - 1\n    - x", r"8: workload\[0\].cpu.choice\[1\]: 'x': must be a quantity"),
        ("cpu: 1", "cpu: {choice: [1, 2], weights: [1]}", r"5: .*one for each choice"),
        ("cpu: 1", "gpus: 1.5", r"5: .*a fraction of one GPU"),
        ("cpu: 1", "spec:\n    tolerations: [{operator: Often}]", r"6: workload\[0\].spec.tolerations\[0\].operator"),
        ("cpu: 1", "trace: absent.csv", r"5: .*absent.csv does not exist: .*--pods-file"),
        ("worker-1", "db", r"7: events\[0\].fail: 'db' matches no node: .*worker"),
        ("- default", "- defualt", r"9: policies\[0\]: 'defualt': must be one of default"),
        ("- default", "- default\n- default", r"10: .*two policies are named default"),
        (
            "- default",
            "- {name: a, score: 'mine.py:Absent'}",
            r"9: .*mine.py has no class Absent; it has: Sorts, Holds",
        ),
        ("- default", "- {name: a, score: 'mine.py:Sorts'}", r"9: .*Sorts is not a Score plugin"),
        ("- default", "- {name: a, use: 'mine.py:Holds'}", r"9: .*Permit plugin Holds .*mode: full"),
        ("- default", "- {name: a, use: 'broken.py:A'}", r"9: .*SyntaxError.*broken.py:1"),
        ("- default", "- {name: a, score: fgd, args: {x: 1}}", r"9: .*cannot create the plugin fgd: .*'x'"),
        ("- default", "- name: a\n  pluginConfig:\n  - name: NodeResourcesFit\n    args: {x: 1}", r"12: policies\[0\]"),
    ],
)
def test_a_mistake_names_file_line_and_fix(tmp_path, old, new, message):
    (tmp_path / "broken.py").write_text("class A(:")
    (tmp_path / "mine.py").write_text(
        "from kajitori.scheduler.framework import *\nclass Sorts(QueueSort): pass\nclass Holds(Permit): pass"
    )
    (tmp_path / "e.yaml").write_text(VALID.replace(old, new))
    with pytest.raises(lab.BadConfiguration, match=rf"e\.yaml:{message}"):
        lab.load(tmp_path / "e.yaml")


def test_a_mistake_in_a_manifest_names_its_line(tmp_path):
    pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: %s}\nspec:\n  containers:\n  - {name: a, %s: i}\n"
    (tmp_path / "pods.yaml").write_text(pod % ("a", "image") + "---\n" + pod % ("b", "imag"))
    with pytest.raises(lab.BadConfiguration, match=r"pods.yaml:13: spec.containers\[0\].imag: unknown field"):
        lab.load({"nodes": [{}], "workload": [{"manifests": str(tmp_path / "pods.yaml")}]})


def test_distributions_keep_their_bounds_and_their_mean():
    entry = {
        "count": 400,
        "every": {"exponential": "10s"},
        "cpu": {"normal": {"mean": 2, "stddev": 2}, "min": 1, "max": 3},
    }
    pods = simulated({"nodes": [{}], "workload": [entry | {"duration": "0s"}]}).pods
    assert (pods["cpu"].min(), pods["cpu"].max()) == (1, 3)
    assert pods["submitted_s"][-1] == pytest.approx(4000, rel=0.15)


@pytest.mark.sweep
@pytest.mark.parametrize("name", ["packing-vs-spreading", "own-plugin"])
def test_the_second_policy_of_an_example_uses_fewer_nodes(name):
    path = EXAMPLES / f"{name}.yaml"
    first, second = (simulated(path, policies=[each.name], duration="20m") for each in lab.load(path).policies)
    assert second.metrics["nodes_used"] < 0.8 * first.metrics["nodes_used"]


@pytest.mark.parametrize("more", [{"use": "dotprod"}, {"plugins": {"score": {"enabled": [{"name": "dotprod"}]}}}])
def test_score_replaces_only_the_default_scores(more):
    experiment = lab.load({"nodes": [{}], "workload": [{}], "policies": [{"name": "a", "score": "bestfit", **more}]})
    assert {plugin.name for plugin in experiment.policies[0].profile().scores} == {"bestfit", "dotprod"}


def test_gangs_count_with_all_their_gpus_towards_the_target(tmp_path):
    (tmp_path / "t.csv").write_text("gpus\n1\n")
    entry = {"trace": str(tmp_path / "t.csv"), "columns": {"gpus": "gpus"}, "gang": 4, "every": "1s"}
    run = simulated({"nodes": [{"gpus": 8}], "workload": [entry | {"fillGpusTo": "150%"}]})
    assert run.pods["gpus"].sum() == 12


def test_the_limits_hold_for_sums_and_products(tmp_path):
    (tmp_path / "n.csv").write_text("cpu\n1\n")
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    spec = {"replicas": 2_000_000_000, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    huge = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": spec}
    (tmp_path / "m.json").write_text(json.dumps(huge))
    node_list = {"file": str(tmp_path / "n.csv"), "columns": {"cpu": "cpu"}}
    for fields, message in (
        ({"workload": [{"gpus": 64_000, "gpusPerPod": 1, "gang": 10_000}]}, "640,000,000 pods"),
        ({"workload": [{"manifests": str(tmp_path / "m.json")}], "mode": "full"}, "at most 5000000 pods"),
        ({"nodes": [{"name": "a", "count": 50_000}, node_list]}, "50,001 nodes"),
    ):
        with pytest.raises(lab.BadConfiguration, match=message):
            lab.load({"nodes": [{}], "workload": [{}]} | fields)
