"""A result that is cached for one pod is never used for a pod that differs in any field."""

from kajitori.scheduler.model.spec_view import SpecView, spec_view
from tests.support.caches import checking_rows, vary

CONTAINER = {
    "image": "i:1",
    "ports": [{"hostPort": 80}],
    "resources": {"requests": {"cpu": "1", "memory": "900000000"}},
}
NEIGHBOUR = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "web"}}}
ZONE = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a", "b"]}]}
SPEC = {
    "containers": [CONTAINER | {"name": "c"}],
    "initContainers": [CONTAINER | {"name": "i"}],
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "team", "value": "a"}],
    "volumes": [{"name": "i", "image": {"reference": "r"}}, {"name": "d", "gcePersistentDisk": {"pdName": "d"}}],
    "hostNetwork": True,
    "hostUsers": False,
    "topologySpreadConstraints": [NEIGHBOUR | {"maxSkew": 9, "whenUnsatisfiable": "DoNotSchedule"}],
    "affinity": {
        "nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [ZONE]},
            "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": ZONE}],
        },
        "podAffinity": {
            "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": NEIGHBOUR}]
        },
    },
}


def test_cached_view_equals_a_new_one():
    for spec in (SPEC, *vary(SPEC)):
        for name in (name for name in vars(SpecView) if not name.startswith("_")):
            assert getattr(spec_view(spec), name) == getattr(SpecView(spec), name), (name, spec)


def test_cached_rows_equal_computed_ones(placer, pod):
    for number, effect in enumerate(["NoSchedule", "PreferNoSchedule"] * 4):
        taints = [{"key": "team", "value": "a", "effect": effect}]
        placer.node(f"n{number}", labels={"zone": "abc"[number % 3], "disk": "ssd"}, taints=taints)
    spec = SPEC | {"hostUsers": True}
    with checking_rows():
        for _ in range(3):
            assert placer.place(pod(labels={"app": "web"}, **spec))
            for other in vary(spec):
                if "In2" not in repr(other):  # the API rejects that operator
                    placer.decide(pod(labels={"app": "web"}, **other))
