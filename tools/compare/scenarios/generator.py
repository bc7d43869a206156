"""Makes up scenarios: one workload, and changes to it that follow each other by chance. A seed gives one scenario."""

import json
from collections.abc import Callable, Sequence
from random import Random

from kajitori.api.meta import Object

Change = Callable[[Random], str]
"""Returns what kubectl is called with."""
STEPS = 9
WORK = [None, None, "break", "start-slowly"]
"""Values of the label `does` (`pods.rules`); pods without it run."""


def random_scenario(seed: int) -> Object:
    random = Random(seed)
    make, changes = random.choice(_WORKLOADS)
    manifest = make(random)
    about: list[Object] = [{"do": "apply -f -", "with": [manifest, *_companions(random)]}]
    for _ in range(STEPS):
        change = random.choice(changes)(random)
        about.append({"do": change, **({"with": manifest} if change.startswith("apply") else {})})
    return {"scenario": f"chance {seed}: {manifest['kind']}", "steps": about}


def _companions(random: Random) -> list[Object]:
    labels = {"matchLabels": {"app": "x"}}
    budget: Object = {
        "selector": labels,
        random.choice(["minAvailable", "maxUnavailable"]): random.choice([1, 2, "50%"]),
    }
    quota = {"hard": {"pods": str(random.randint(3, 6))}}
    service = {"selector": {"app": "x"}, "ports": [{"port": 80}], "clusterIP": random.choice(["None", ""])}
    every = [
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "x"}, "spec": budget},
        {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "x"}, "spec": quota},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "x"}, "spec": service},
    ]
    return [one for one in every if random.random() < 0.25]


def _patch(kind: str, spec: Object) -> str:
    return f"patch {kind} x --type=merge -p {json.dumps({'spec': spec}, separators=(',', ':'))}"


def _template(random: Random, **spec: object) -> Object:
    does = random.choice(WORK)
    labels = {"app": "x"} | ({"does": does} if does else {})
    placed = random.choice(_PLACES) if random.random() < 0.4 else {}
    return {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "x:1"}], **placed, **spec}}


def _near(app: str, rule: str = "podAffinity") -> Object:
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}
    return {"affinity": {rule: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def _spread(**more: object) -> Object:
    rule = {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [{**rule, "labelSelector": {"matchLabels": {"app": "x"}}, **more}]}


_PLACES: Sequence[Object] = (
    _near("x"),
    _near("none"),
    _near("x", "podAntiAffinity"),
    _spread(),
    _spread(minDomains=5),
    _spread(matchLabelKeys=["does"]),
    {**_spread(), "nodeSelector": {"kubernetes.io/hostname": "simulated-1"}},
    {"nodeSelector": {"no": "such"}},
    {"nodeName": "simulated-2"},
    {"containers": [{"name": "c", "image": "x:1", "ports": [{"containerPort": 80, "hostPort": 8100}]}]},
    {"containers": [{"name": "c", "image": "x:1", "resources": {"requests": {"cpu": "900"}}}]},
    {"schedulingGates": [{"name": "example.com/wait"}]},
)


def _workload(kind: str, random: Random, **spec: object) -> Object:
    spec = {"selector": {"matchLabels": {"app": "x"}}, "template": _template(random), **spec}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "x"}, "spec": spec}


def _deployment(random: Random) -> Object:
    return _workload("Deployment", random, replicas=random.randint(1, 5), progressDeadlineSeconds=3)


def _stateful_set(random: Random) -> Object:
    claims = [
        {
            "metadata": {"name": "data"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
        }
    ]
    found = _workload(
        "StatefulSet",
        random,
        replicas=random.randint(1, 4),
        podManagementPolicy=random.choice(["OrderedReady", "Parallel"]),
    )
    if random.random() < 0.3:
        # These claims are never bound, so that the pods wait.
        found["spec"]["volumeClaimTemplates"] = claims
    return found


def _daemon_set(random: Random) -> Object:
    return _workload("DaemonSet", random)


def _job(random: Random) -> Object:
    spec: Object = {
        "parallelism": random.randint(1, 4),
        "completions": random.randint(2, 5),
        "backoffLimit": random.randint(0, 2),
        "template": _template(random, restartPolicy="Never"),
    }
    spec["template"]["metadata"]["labels"]["does"] = "work"
    if random.random() < 0.8:
        spec["completionMode"] = "Indexed"
        if random.random() < 0.4:
            spec |= {"backoffLimitPerIndex": random.randint(0, 1), "maxFailedIndexes": random.randint(0, 2)}
            del spec["backoffLimit"]
        if random.random() < 0.3:
            spec["successPolicy"] = {"rules": [{"succeededCount": random.randint(1, 2)}]}
    if random.random() < 0.3:
        action = random.choice(["Ignore", "Count", "FailJob"])
        codes = {"operator": "In", "values": [3]}
        spec["podFailurePolicy"] = {"rules": [{"action": action, "onExitCodes": codes}]}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "x"}, "spec": spec}


def _of_templates(kind: str) -> Sequence[Change]:
    """Changes that fit everything with a template that may change."""
    return (
        lambda random: f"set image {kind}/x c=x:{random.randint(1, 4)}",
        lambda random: _patch(kind, {"template": {"metadata": {"labels": {"does": random.choice(WORK)}}}}),
        lambda random: _patch(kind, {"minReadySeconds": random.randint(0, 2)}),
        lambda random: _patch(kind, {"revisionHistoryLimit": random.randint(0, 2)}),
        lambda _random: f"rollout undo {kind}/x",
        lambda random: f"rollout undo {kind}/x --to-revision={random.randint(1, 4)}",
        lambda _random: f"rollout restart {kind}/x",
        lambda _random: f"rollout history {kind}/x",
        lambda _random: "delete pod -l app=x",
        lambda random: f"label pod -l app=x does={random.choice(['fail', 'break', 'work'])} --overwrite",
        lambda _random: "label pod -l app=x app=free --overwrite",
        lambda _random: "label pod -l app=free app=x --overwrite",
        lambda _random: f"delete {kind} x --cascade=orphan",
        lambda _random: "apply -f -",
        lambda _random: "apply -f -",
    )


_ROLLING = [(0, 1), (1, 0), ("25%", "25%"), ("100%", 0), (0, "100%"), (2, 1)]


def _rolling(random: Random) -> Object:
    surge, unavailable = random.choice(_ROLLING)
    return {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}


_WORKLOADS: Sequence[tuple[Callable[[Random], Object], Sequence[Change]]] = (
    (
        _deployment,
        (
            *_of_templates("deployment"),
            lambda random: f"scale deployment x --replicas={random.randint(0, 7)}",
            lambda random: f"scale deployment x --replicas={random.randint(0, 7)}",
            lambda _random: "rollout pause deployment/x",
            lambda _random: "rollout resume deployment/x",
            lambda random: _patch("deployment", {"strategy": _rolling(random)}),
            lambda _random: _patch("deployment", {"strategy": {"type": "Recreate", "rollingUpdate": None}}),
            lambda _random: "delete rs -l app=x",
        ),
    ),
    (
        _stateful_set,
        (
            *_of_templates("statefulset"),
            lambda random: f"scale statefulset x --replicas={random.randint(0, 5)}",
            lambda random: f"scale statefulset x --replicas={random.randint(0, 5)}",
            lambda random: _patch("statefulset", {"ordinals": {"start": random.randint(0, 2)}}),
            lambda random: _patch(
                "statefulset",
                {
                    "updateStrategy": {
                        "type": "RollingUpdate",
                        "rollingUpdate": {"partition": random.randint(0, 3), "maxUnavailable": random.randint(1, 2)},
                    }
                },
            ),
            lambda _random: _patch("statefulset", {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}),
            lambda random: f"delete pod x-{random.randint(0, 3)}",
            lambda random: f"label pod x-{random.randint(0, 3)} does={random.choice(['fail', 'break'])} --overwrite",
            lambda random: f"label pod x-{random.randint(0, 3)} app=free --overwrite",
            lambda random: _patch(
                "statefulset",
                {
                    "persistentVolumeClaimRetentionPolicy": {
                        "whenScaled": random.choice(["Retain", "Delete"]),
                        "whenDeleted": random.choice(["Retain", "Delete"]),
                    }
                },
            ),
        ),
    ),
    (
        _daemon_set,
        (
            *_of_templates("daemonset"),
            lambda random: _patch("daemonset", {"updateStrategy": _rolling(random)}),
            lambda _random: _patch("daemonset", {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}),
            lambda random: f"delete pod -l app=x --field-selector=spec.nodeName=simulated-{random.randint(1, 3)}",
            lambda random: _patch(
                "daemonset",
                {
                    "template": {
                        "spec": {
                            "nodeSelector": random.choice(
                                [None, {"kubernetes.io/hostname": f"simulated-{random.randint(1, 3)}"}]
                            )
                        }
                    }
                },
            ),
        ),
    ),
    (
        _job,
        (
            lambda random: _patch("job", {"parallelism": random.randint(0, 5)}),
            lambda random: _patch("job", {"suspend": random.random() < 0.5}),
            lambda random: _patch("job", {"activeDeadlineSeconds": random.choice([3, 600])}),
            lambda random: (lambda size: _patch("job", {"parallelism": size, "completions": size}))(
                random.randint(1, 5)
            ),
            *(
                lambda random, does=does: (
                    "label pod -l batch.kubernetes.io/job-completion-index="
                    f"{random.randint(0, 4)} does={does} --overwrite"
                )
                for does in ("end", "end", "fail", "fail-with-3")
            ),
            lambda random: f"delete pod -l batch.kubernetes.io/job-completion-index={random.randint(0, 4)}",
            lambda random: f"label pod -l job-name=x does={random.choice(['end', 'fail', 'fail-with-3'])} --overwrite",
            lambda _random: "delete pod -l job-name=x",
            lambda _random: "delete job x --cascade=orphan",
            lambda _random: "apply -f -",
        ),
    ),
)
