"""One run on real containers: a policy and a seed."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress

from kajitori.api.errors import AlreadyExists, StatusError
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, NODE, POD, SERVICE
from kajitori.api.meta import Object, ObjectKey, condition_of, name_of, uid_of
from kajitori.api.objects.pods import is_active, is_ready, node_name, phase
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.lab.engine.cautions import lasting_failures
from kajitori.lab.engine.ledger import DELETED, Ledger
from kajitori.lab.errors import RunFailed
from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.inputs.policies import Policy
from kajitori.lab.output.metrics import measure
from kajitori.lab.output.node_results import NodeUse
from kajitori.lab.output.own_metrics import add_own_metrics
from kajitori.lab.output.run_result import RunResult
from kajitori.lab.real.cluster import temporary_cluster
from kajitori.lab.real.generator import GRACE_S
from kajitori.lab.real.meter import RealMeter
from kajitori.lab.real.objects import generator_name, generator_pod, schedule, with_real_server
from kajitori.lab.services.api_deployments import ApiDeployments
from kajitori.lab.services.recorder import Recorder
from kajitori.lab.services.runner import ServiceRunner
from kajitori.lab.services.service import Service
from kajitori.scheduler.model.node_table import NodeTable
from kajitori.sim.groups import NodeShape

START_MAX_S = 300.0
"""The longest wait for pods to start, besides their `readyAfter`."""
_REPORT_DELAY_S = 0.3
"""A generator's line for a second is in its log this long after that second."""
_LOG_EVERY_S = 5
_LAGGING_SHARE_MAX = 0.01
_CLOCK = SystemClock()


class _RealDeployments(ApiDeployments):
    """The pods run before the time begins. Only the HPA is created then."""

    def __init__(self, client: Client) -> None:
        super().__init__(client, lambda: asyncio.sleep(0), {})

    async def _create_pods(self, service: Service) -> None:
        """They exist already."""

    def publish(self, key: ObjectKey, value: float) -> None:
        raise RunFailed(f"the real mode has no adapter for the metric {key.name}: return replicas instead")


def run_real(experiment: Experiment, policy: Policy, seed: int, on_progress: Callable[[float], None]) -> RunResult:
    """`on_progress` is called each second with the finished share of the run. Raises RunFailed."""

    async def run_on(access: ClusterAccess) -> RunResult:
        client = DirectClient(access, _CLOCK)
        try:
            return await _RealRun(client, experiment, seed).run(policy, on_progress)
        finally:
            await client.close()

    with temporary_cluster() as access:
        try:
            return asyncio.run(run_on(access))
        except (StatusError, Disconnected) as error:
            raise RunFailed(f"a request to the cluster with real containers failed: {error}") from None


class _RealRun:
    def __init__(self, client: Client, experiment: Experiment, seed: int) -> None:
        self._client, self._experiment, self._seed = client, experiment, seed
        self._workload = experiment.workload_of(seed)
        self._services = [with_real_server(service) for service in self._workload.services]
        self._meter = RealMeter()
        self._elapsed = VirtualClock(0.0)
        """The ledger's clock: it shows the seconds of the run."""
        self._unschedulable = ""

    async def run(self, policy: Policy, on_progress: Callable[[float], None]) -> RunResult:
        experiment = self._experiment
        duration_s, window_s = experiment.duration_s, experiment.window_s
        [node] = (await self._client.list(NODE)).items
        ledger = Ledger(self._elapsed, 0.0, [NodeShape(name_of(node), node["status"]["allocatable"])], None)
        scalers, deployments = policy.autoscalers.assign(experiment.services), _RealDeployments(self._client)
        runner = ServiceRunner(self._services, scalers, experiment.rollouts, deployments, self._meter, window_s)
        await self._start_servers()
        start_s = await self._start_generators()
        for second in range(int(duration_s) + 1):
            await _CLOCK.sleep(max(0.0, start_s + second + _REPORT_DELAY_S - _CLOCK.now()))
            await self._observe(second, ledger)
            if runner.next_s <= second or not second % _LOG_EVERY_S:
                await self._read_logs(start_s)
            while runner.next_s <= second:
                await runner.tick(runner.next_s)
            on_progress(second / duration_s)
        failures = await lasting_failures(self._client)
        await self._await_last_responses(start_s)
        run = measure(policy.name, self._seed, ledger, self._workload.mix, 0.0, duration_s, window_s, NodeUse({}))
        recorder = Recorder(self._services, self._meter, duration_s, window_s)
        recorder.record_until(duration_s)
        recorder.add_results(run, runner.scalings)
        run.warnings += [*failures, *self._warnings()]
        add_own_metrics(run, experiment.study.metrics)
        return run

    async def _start_servers(self) -> None:
        for namespace in self._workload.setup.values():
            with suppress(AlreadyExists):
                await self._client.create(NAMESPACE, namespace)
        for service in self._services:
            await self._client.create(SERVICE, service.service())
            await self._client.create(DEPLOYMENT, service.deployment())

        async def are_ready() -> bool:
            ready = [sum(map(is_ready, await self._pods(service))) for service in self._services]
            return ready == [service.replicas for service in self._services]

        limit_s = START_MAX_S + max(service.ready_s for service in self._services)
        await _wait(are_ready, limit_s, "the first pods did not become ready: lower `replicas` or `cpu`")

    async def _start_generators(self) -> float:
        """Returns the wall time at which the run begins. The generators of several services start within moments."""
        for service in self._services:
            address = (await self._client.get(SERVICE, service.key.name, service.key.namespace))["spec"]["clusterIP"]
            await self._client.create(CONFIG_MAP, schedule(service, self._experiment.duration_s))
            await self._client.create(POD, generator_pod(service, address, self._seed))

        async def have_started() -> bool:
            await self._read_logs(_CLOCK.now() - START_MAX_S)
            return not any(math.isnan(self._meter.logs[service.key].start_s) for service in self._services)

        await _wait(have_started, START_MAX_S, "a load generator did not start")
        return max(log.start_s for log in self._meter.logs.values())

    async def _await_last_responses(self, start_s: float) -> None:
        async def have_ended() -> bool:
            await self._read_logs(start_s)
            return all(log.has_ended for log in self._meter.logs.values())

        limit_s = max(service.load.timeout_s for service in self._services) + GRACE_S + 60
        await _wait(have_ended, limit_s, "a load generator did not finish")
        if any(log.lines < self._experiment.duration_s for log in self._meter.logs.values()):
            raise RunFailed("a part of a load generator's log was lost: lower the load")

    async def _pods(self, service: Service) -> list[Object]:
        return (await self._client.list(POD, service.key.namespace, label_selector=service.selector)).items

    async def _observe(self, second: int, ledger: Ledger) -> None:
        self._elapsed.jump_to(second)
        active: dict[str, Object] = {}
        for service in self._services:
            pods = await self._pods(service)
            self._meter.logs[service.key].observe(pods, second)
            active |= {uid_of(pod): pod for pod in pods if is_active(pod)}
        for uid in [uid for uid in ledger.open if uid not in active]:
            ledger.ended(uid, DELETED)
        for uid, pod in active.items():
            if uid not in ledger.open:
                ledger.submitted(uid, pod | {"spec": pod["spec"] | {"nodeName": ""}})
            if node_name(pod) and not ledger.open[uid].node:
                ledger.bound(uid, pod, node_name(pod), (), NodeTable())
            elif (condition := condition_of(pod, "PodScheduled")) and condition["status"] == "False":
                self._unschedulable = condition.get("message") or "it is unschedulable"

    async def _read_logs(self, start_s: float) -> None:
        """Reads the lines that are new, if the generators began at `start_s` or shortly before."""
        for service in self._services:
            log, namespace = self._meter.logs[service.key], service.key.namespace
            lines = max(0, math.ceil(_CLOCK.now() - start_s) - log.lines) + 30
            path = f"/api/v1/namespaces/{namespace}/pods/{generator_name(service)}/log?tailLines={lines}"
            status, _, body = await self._client.raw("GET", path)
            text = body.decode(errors="replace")
            if status == 200:
                log.read(text)
            if phase(await self._client.get(POD, generator_name(service), namespace)) == "Failed":
                raise RunFailed(f"the load generator of {service.key.name} failed: {' '.join(text.split())[-300:]}")

    def _warnings(self) -> list[str]:
        found = [f"a pod did not fit on this machine: {self._unschedulable}"] if self._unschedulable else []
        for service in self._services:
            seconds = self._meter.logs[service.key].seconds.values()
            lagging = sum(second.lag_s > service.slo_s / 4 for second in seconds)
            if lagging > _LAGGING_SHARE_MAX * len(seconds):
                found.append(
                    f"in {lagging} seconds, the generator of {service.key.name} was behind by over a quarter of the "
                    "SLO, which counts as latency: use an idle machine"
                )
        return found


async def _wait(is_done: Callable[[], Awaitable[bool]], limit_s: float, failure: str) -> None:
    deadline_s = _CLOCK.monotonic() + limit_s
    while not await is_done():
        if _CLOCK.monotonic() > deadline_s:
            raise RunFailed(f"after {limit_s:g} s, {failure}")
        await _CLOCK.sleep(0.5)
