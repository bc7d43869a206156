"""Every write is counted. Plugins are timed one by one where that costs next to nothing."""

import re
from unittest.mock import Mock

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core
from kajitori.api.kinds.admissionregistration import MUTATING_WEBHOOK_CONFIGURATION, VALIDATING_WEBHOOK_CONFIGURATION
from kajitori.apiserver.admission.metrics import AdmissionMetrics, CallLabels
from kajitori.apiserver.admission.plugin import Chain, Plugin
from kajitori.apiserver.admission.pod_security import PodSecurity
from kajitori.apiserver.admission.step_metrics import StepMetrics
from kajitori.apiserver.admission.webhook_configurations import WebhookSource
from kajitori.apiserver.requests.interfaces import ANONYMOUS, AdmissionRequest, Operation
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import exposition
from tools.harness.fakes.objects import FakeObjects

STEP, PLUGIN = (
    "apiserver_admission_step_admission_duration_seconds",
    ("apiserver_admission_controller_admission_duration_seconds"),
)


class Slow(Plugin):
    """Takes some time in `mutate` and in `validate`."""

    def __init__(self, clock: VirtualClock, takes_s: float) -> None:
        self.clock = clock
        self.takes_s = takes_s

    async def mutate(self, request: AdmissionRequest) -> None:
        self.clock._now_s += self.takes_s

    async def validate(self, request: AdmissionRequest) -> None:
        self.clock._now_s += self.takes_s


class Rejecting(Plugin):
    async def validate(self, request: AdmissionRequest) -> None:
        raise Forbidden("no")


def write(operation: Operation = Operation.CREATE) -> AdmissionRequest:
    return AdmissionRequest(ANONYMOUS, operation, core.CONFIG_MAP, "default", "a", {"metadata": {"name": "a"}})


def shown(metrics: AdmissionMetrics) -> dict[str, float]:
    lines = exposition(metrics.families, False).decode().splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


def labels(kind: str, rejected: str = "false", operation: str = "CREATE") -> str:
    return f'type="{kind}",operation="{operation}",rejected="{rejected}"'


async def test_steps_and_plugins_have_upstreams_names_and_times() -> None:
    clock = VirtualClock()
    metrics = AdmissionMetrics(clock.monotonic)
    chain = Chain([Slow(clock, 0.02)], metrics.steps)

    for _ in range(3):
        await chain.mutate(write())
        await chain.validate(write())
    found = shown(metrics)
    for kind in ("admit", "validate"):
        assert found[f"{STEP}_count{{{labels(kind)}}}"] == 3
        assert found[f"{STEP}_sum{{{labels(kind)}}}"] == pytest.approx(0.06)
        assert found[f'{PLUGIN}_bucket{{name="Slow",{labels(kind)},le="0.025"}}'] == 3
        assert found[f'{PLUGIN}_bucket{{name="Slow",{labels(kind)},le="0.005"}}'] == 0


async def test_timed_write_is_weighted_for_the_untimed_ones_before_it() -> None:
    clock = VirtualClock()
    metrics = AdmissionMetrics(clock.monotonic)
    chain = Chain([Slow(clock, 0.001)], metrics.steps)

    for _ in range(100):
        await chain.validate(write())
    found = shown(metrics)
    assert found[f"{STEP}_count{{{labels('validate')}}}"] == 100
    assert 80 < found[f'{PLUGIN}_count{{name="Slow",{labels("validate")}}}'] <= 100


async def test_every_rejection_is_counted() -> None:
    clock = VirtualClock()
    metrics = AdmissionMetrics(clock.monotonic)
    chain = Chain([Slow(clock, 0.0), Rejecting()], metrics.steps)

    for _ in range(5):
        with pytest.raises(Forbidden):
            await chain.validate(write(Operation.UPDATE))
    found = shown(metrics)
    assert found[f"{STEP}_count{{{labels('validate', 'true', 'UPDATE')}}}"] == 5
    assert found[f'{PLUGIN}_count{{name="Rejecting",{labels("validate", "true", "UPDATE")}}}'] == 5


async def test_pod_security_evaluations_are_counted() -> None:
    metrics, objects = AdmissionMetrics(VirtualClock().monotonic), FakeObjects()
    labelled = {"pod-security.kubernetes.io/enforce": "baseline", "pod-security.kubernetes.io/warn": "restricted"}
    objects.put(core.NAMESPACE, {"metadata": {"name": "strict", "labels": labelled}})
    objects.put(core.NAMESPACE, {"metadata": {"name": "open"}})
    plugin = PodSecurity(objects, metrics)

    async def create(namespace: str, **spec: object) -> None:
        pod = {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}], **spec}}
        await plugin.validate(AdmissionRequest(ANONYMOUS, Operation.CREATE, core.POD, namespace, "p", pod))

    await create("open", hostNetwork=True)
    await create("strict")
    with pytest.raises(Forbidden):
        await create("strict", hostNetwork=True)
    found = shown(metrics)

    def count(decision: str, level: str, mode: str) -> float:
        about = 'request_operation="create",resource="pod",subresource=""'
        levels = f'policy_level="{level}",policy_version="latest",mode="{mode}"'
        return found.get(f'pod_security_evaluations_total{{decision="{decision}",{levels},{about}}}', 0)

    assert count("allow", "privileged", "enforce") == 1
    assert (count("allow", "baseline", "enforce"), count("deny", "baseline", "enforce")) == (1, 1)
    assert count("deny", "restricted", "warn") == 1


async def test_cached_create_is_counted_without_rerunning_admission() -> None:
    metrics = AdmissionMetrics(VirtualClock().monotonic)
    chain = Chain([Rejecting()], metrics.steps)  # it would reject
    await chain.repeat(write())
    found = shown(metrics)
    assert [found[f"{STEP}_count{{{labels(kind)}}}"] for kind in ("admit", "validate")] == [1, 1]


def test_plugins_are_timed_again_after_a_pause() -> None:
    step = StepMetrics(lambda: 0.0, str).step("admit", "CREATE")
    assert [step.timer(began_s) is not None for began_s in (5.0, 5.01, 5.03)] == [True, False, True]


@pytest.mark.parametrize(
    ("resource", "kept"), [(MUTATING_WEBHOOK_CONFIGURATION, "validating"), (VALIDATING_WEBHOOK_CONFIGURATION, "admit")]
)
def test_series_of_a_webhook_end_with_it(resource, kept):
    objects, metrics = FakeObjects(), AdmissionMetrics(VirtualClock().monotonic)
    WebhookSource(Mock(objects=objects, metrics=metrics), resource, None)
    hook = {"clientConfig": {}, "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 1}
    objects.put(resource, {"metadata": {"name": "c"}, "webhooks": [hook | {"name": name} for name in "ab"]})
    for name in "ab":
        for step in ("admit", "validating"):
            metrics.responded(labels := CallLabels(name, step, "CREATE"), 1, 403, rejected=True)
            metrics.rejected(labels, "no_error", 403)
            metrics.failed_open(labels)
    objects.put(resource, {"metadata": {"name": "c"}, "webhooks": [hook | {"name": "b"}]})
    series = re.findall(r'name="(\w)".*type="(admit|validating)"', exposition(metrics.families, False).decode())
    assert set(series) == {("a", kept), ("b", "admit"), ("b", "validating")}
