"""Two clusters that did the same have equal pictures, whatever names and times they chose; real differences show."""

from tools.compare.scenarios.__main__ import arguments_of, read_scenarios
from tools.compare.scenarios.generator import random_scenario
from tools.compare.scenarios.snapshot import differences, picture


def _world(uid, template_hash, end, *, phase="Running"):
    """A Deployment's ReplicaSet with one pod, with names as one of the clusters chose them."""
    name = f"web-{template_hash}"
    labels = {"pod-template-hash": template_hash}
    owner = {"kind": "ReplicaSet", "name": name, "uid": uid + "rs", "controller": True}
    replica_set = {
        "kind": "ReplicaSet",
        "metadata": {
            "name": name,
            "uid": uid + "rs",
            "labels": labels,
            "annotations": {"deployment.kubernetes.io/revision": "2"},
            "ownerReferences": [{"kind": "Deployment", "name": "web", "uid": uid + "d", "controller": True}],
        },
    }
    pod = {
        "kind": "Pod",
        "metadata": {
            "name": f"{name}-{end}",
            "generateName": f"{name}-",
            "uid": uid + "p",
            "labels": labels,
            "ownerReferences": [owner],
        },
        "status": {"phase": phase, "startTime": f"2026-01-01T00:00:{uid}Z"},
    }
    created = {
        "kind": "Event",
        "type": "Normal",
        "reason": "SuccessfulCreate",
        "message": f"Created pod: {name}-{end}",
        "involvedObject": {"kind": "ReplicaSet", "name": name},
    }
    return [{"kind": "Deployment", "metadata": {"name": "web", "uid": uid + "d"}}, replica_set, pod, created]


def test_generated_values_are_not_differences():
    assert differences(picture(_world("11", "abc", "x7k2v"), {}), picture(_world("22", "def", "p9zzb"), {})) == []


def test_a_difference_names_the_object_and_the_field():
    ours, theirs = (picture(_world("11", "abc", "x7k2v", phase=phase), {}) for phase in ("Pending", "Running"))
    assert differences(ours, theirs) == [
        '+1 Pod web-r2-* .status.phase = "Pending"',
        '-1 Pod web-r2-* .status.phase = "Running"',
    ]


def test_events_of_deleted_pods_are_compared():
    names = {}
    before = picture(_world("11", "abc", "x7k2v"), names)
    *_, event = _world("11", "abc", "x7k2v")
    line = "Event ReplicaSet web-r2 Normal SuccessfulCreate: Created pod: web-r2-*"
    assert before[line] == picture([event], names)[line] == 1


def test_every_scenario_is_well_formed():
    scenarios = read_scenarios("")
    assert len({scenario["scenario"] for scenario in scenarios}) == len(scenarios)
    for scenario in [*scenarios, *map(random_scenario, range(50))]:
        for step in scenario["steps"]:
            assert arguments_of(step["do"], "here")
            assert ("with" in step) == step["do"].endswith("-f -")


def test_a_seed_gives_one_scenario():
    assert random_scenario(7) == random_scenario(7) != random_scenario(8)


def test_json_in_a_command_stays_one_word():
    assert arguments_of('patch x -p {"a":"NAMESPACE"}', "here") == ["patch", "x", "-p", '{"a":"here"}']
    assert arguments_of("""patch x -p '{"a": 1}'""", "here") == ["patch", "x", "-p", '{"a": 1}']
