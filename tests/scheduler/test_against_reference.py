"""For random clusters and pods, the arrays give the same decisions and messages as the plain reference."""

import random
from collections import Counter

from kajitori.scheduler.feasibility.filtering import availability
from kajitori.scheduler.model.pod_view import PodView
from tests.support.scheduler.reference import HOSTNAME, ZONE, Reference

KEYS = (ZONE, HOSTNAME, "rack")


class Case(random.Random):
    def some(self, **options):
        """Each of the fields, or not."""
        return {name: option for name, option in options.items() if self.random() < 0.5}

    def nodes(self):
        return {f"n{number}": self._node(f"n{number}") for number in range(self.randint(1, 7))}

    def _node(self, name):
        labels = {HOSTNAME: name, **self.some(**{ZONE: self.choice("abc"), "rack": self.choice("rs")})}
        effects = self.choices(("NoSchedule", "PreferNoSchedule"), k=self.randint(0, 2))
        spec = self.some(taints=[{"key": self.choice("kl"), "effect": effect} for effect in effects])
        spec |= {"unschedulable": True} if self.random() < 0.1 else {}
        sizes = {"cpu": ("1", "4", "4"), "memory": ("1Gi", "3Gi"), "pods": ("3", "110", "110")}
        status = {"allocatable": {resource: self.choice(among) for resource, among in sizes.items()}}
        return {"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status}

    def pods(self):
        return [self._pod(number) for number in range(self.randint(1, 14))]

    def _pod(self, number):
        requests = self.some(cpu=self.choice(("100m", "700m")), memory=self.choice(("64Mi", "512Mi")))
        container = {"name": "c", "image": "i:1", "resources": {"requests": requests}}
        namespace, labels = self.choice(("default", "default", "default", "other")), {"app": self.choice("xy")}
        metadata = {"name": f"p{number}", "uid": f"u{number}", "namespace": namespace, "labels": labels}
        rules = self.choice((dict, self._soft_rules, self._hard_rules))()
        return {"metadata": metadata, "spec": {"containers": [container], **rules}}

    def _soft_rules(self):
        return self.some(
            tolerations=[{"key": "k", "operator": "Exists"}],
            topologySpreadConstraints=list(self._spreads("ScheduleAnyway").values()),
            affinity=self.some(podAffinity=self._affinity(0), podAntiAffinity=self._affinity(0)),
        )

    def _hard_rules(self):
        affinities = {kind: self._affinity(self.randint(1, 2)) for kind in ("podAffinity", "podAntiAffinity")}
        return self.some(
            nodeSelector={ZONE: self.choice("ab")},
            topologySpreadConstraints=list((self._spreads("ScheduleAnyway") | self._spreads("DoNotSchedule")).values()),
            affinity=self.some(**affinities),
        )

    def _term(self, key=None):
        return {"labelSelector": {"matchLabels": {"app": self.choice("xy")}}, "topologyKey": key or self.choice(KEYS)}

    def _spreads(self, when):
        keys = self.sample(KEYS, self.randint(1, 2))
        return {key: {"maxSkew": self.randint(1, 3), "whenUnsatisfiable": when, **self._term(key)} for key in keys}

    def _affinity(self, required):
        weights = [self.randint(1, 100) for _ in range(self.randint(0, 2))]
        return {
            "requiredDuringSchedulingIgnoredDuringExecution": [self._term() for _ in range(required)],
            "preferredDuringSchedulingIgnoredDuringExecution": [
                {"weight": weight, "podAffinityTerm": self._term()} for weight in weights
            ],
        }


class Choice:
    """A random generator that records how many equal nodes it chose from."""

    def randrange(self, count):
        self.count = count
        return count - 1


def _compare(placer, case):
    """Yields the plugins that rejected each pod; "" for a pod that got a node."""
    nodes, pods, leaving = case.nodes(), case.pods(), case.sample(range(14), case.randint(0, 4))
    running = {name: [] for name in nodes}
    for node in nodes.values():
        placer.nodes.put_node(node)
    reference = Reference(nodes, running)
    for number, pod in enumerate(pods):
        best, reasons = reference.decide(pod)
        choice = Choice()
        decision = placer.profile.decide(PodView(pod), placer.cluster, choice)
        if best:
            assert decision.node in best
            assert choice.count == len(best)
            placer.nodes.put_pod(PodView(pod), decision.node)
            running[decision.node].append(pod)
        else:
            assert decision.message == availability(len(nodes), reasons)
        yield from decision.plugins or [""]
        if number in leaving:
            gone = pods[number // 2]
            placer.nodes.remove_pod(gone["metadata"]["uid"])
            for there in running.values():
                there[:] = [p for p in there if p is not gone]


def test_decisions_are_those_of_the_reference(new_placer):
    seen = Counter(plugin for seed in range(200) for plugin in _compare(new_placer(), Case(seed)))
    assert len(seen) == 7, seen
    assert seen[""] > 500


def test_cached_results_equal_those_of_a_fresh_table(new_placer):
    for case in map(Case, range(40)):
        _compare_with_fresh(new_placer, case.nodes(), case.pods())


def _compare_with_fresh(new_placer, nodes, pods):
    """The same placements, once with all results cached, and once given to a new table all at once."""
    placer, placed = new_placer(), []
    for node in nodes.values():
        placer.nodes.put_node(node)
    for pod in pods:
        fresh = new_placer()
        for node in nodes.values():
            fresh.nodes.put_node(node)
        for there, where in placed:
            fresh.run(there, where)
        decision = placer.decide(pod)
        assert decision == fresh.decide(pod)
        if decision.node:
            placer.run(pod, decision.node)
            placed.append((pod, decision.node))
