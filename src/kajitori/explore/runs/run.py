"""One run of a user's test: a new cluster in this process, with the operator and the test as child processes."""

import asyncio
import os
import re
import ssl
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, closing, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, is_deleting, uid_of
from kajitori.apiserver.http.protocol import Application
from kajitori.client.kubeconfig import write_kubeconfig
from kajitori.explore.runs.activity import POLL_S, Activity, list_objects
from kajitori.explore.runs.clusters import Cluster, Template
from kajitori.explore.runs.hot_loops import watch_for_hot_loops
from kajitori.explore.runs.injector import Injector
from kajitori.explore.runs.permissions import Account, Identity
from kajitori.explore.runs.process import WEBHOOK_PORT, OperatorProcess
from kajitori.explore.runs.webhooks import Webhooks, write_certificate
from kajitori.explore.verdict.keys import Key, key_of
from kajitori.explore.verdict.loops import Pace, find_repeated_changes
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import RETRIED_FAULTS, FaultPoint, FaultType, WriteLog
from kajitori.explore.verdict.secret_values import hide_secret_values
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import ClosableClock
from kajitori.kit.system.foreground import process_tree

RESTARTS = Backoff(initial_s=0.1, max_s=2.0)
START_S = 30.0
"""The time for a restart, which does not count as recovery."""
FAILED_STARTS_MAX = 3
OUTPUT_LINES = 40
OUTPUT_BYTES = 32_768
RECOVERY_S = 15.0
RETRY_S = 75.0
"""The default time for recovery after the operator saw an error. kopf retries a handler after 60 s."""
RECOVERIES_MAX = 3
"""A run waits for recovery after the test, and after each of the two restarts of STALE."""
CERTIFICATES = Path("k8s-webhook-server", "serving-certs")
"""Where controller-runtime expects them, below the temporary directory."""
_PORT_CONFLICT = re.compile("address (already )?in use|EADDRINUSE|only one usage of each socket", re.IGNORECASE)
_LATE_RETRY = "The operator retried after the test had failed. Give the test a longer timeout."
_STILL_BUSY = "Objects were still changing when the time for recovery ended. Raise --recovery."
_OUT_OF_TIME = "The waits after the test take longer on a busy machine. Use fewer --jobs, or raise --timeout."


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    operator: str
    setup: str
    """Like `operator`, a line for the shell."""
    test: Sequence[str]
    idle_s: float
    recovery_s: float | None
    """None for the default of each fault."""
    timeout_s: float
    ready: str = ""
    """A line for the shell that succeeds when the operator is ready."""
    webhook_port: int | None = None
    """0 for a free port in each run; None leaves webhooks as they are."""
    account: Account | None = None
    setup_once: str = ""
    """A line for the shell that prepares the cluster of which each run gets a copy."""


IsExpected = Callable[[Sequence[Object], Key | None], bool]
"""Whether the operator has recovered from the fault, given the objects and the child that the fault has deleted."""


class Run:
    def __init__(
        self, template: Template, options: RunOptions, folder: Path, point: FaultPoint | None, ports: dict[str, str]
    ) -> None:
        self._template = template
        self._options = options
        self._folder = folder
        self._point = point
        self._clock = ClosableClock()
        self._activity = Activity(self._clock)
        certificate = ssl.PEM_cert_to_DER_cert(template.operator.certificate.decode())
        self._storage = template.copy_storage()
        self._injector = Injector(point, certificate, self._clock, self._activity, options.idle_s, self._storage)
        self._identity = Identity(options.account, certificate)
        self._operator = OperatorProcess(self._activity)
        self._own = folder / "run"
        self._variables = ports | {"KAJITORI_RUN_DIR": str(self._own)}
        self._webhooks = None
        if options.webhook_port is not None:
            port = options.webhook_port or int(self._variables[WEBHOOK_PORT])
            self._variables |= {WEBHOOK_PORT: str(port), "KAJITORI_CERT_DIR": str(self._own / CERTIFICATES)}
            self._webhooks = Webhooks(port, template.ca.certificate, certificate, self._operator)
        self._outcome = Outcome()
        self._tasks: list[asyncio.Task[None]] = []
        self._stage = "the setup command did not end"

    async def play(self, is_expected: IsExpected) -> Outcome:
        with closing(self._clock):
            return await self._play(is_expected)

    async def _play(self, is_expected: IsExpected) -> Outcome:
        injector = self._injector
        self._own.mkdir()
        async with self._template.start_cluster(self._storage, self._clock, self._intercept) as cluster:
            observers = (self._activity.follow(self._storage), self._activity.count_time(), injector.recorder.follow())
            self._tasks += map(asyncio.create_task, observers)
            try:
                failure = await self._run_in_time(cluster)
                failure = await self._finish_in_time(cluster, is_expected, failure)
                self._record_exits()
                objects = list_objects(cluster.server)
                lifetimes = injector.recorder.list_lifetimes(cluster.server.registry)
                children = injector.recorder.list_children(cluster.server.registry, objects)
            finally:
                for task in self._tasks:
                    task.cancel()
                await asyncio.gather(*self._tasks, return_exceptions=True)
                injector.close()
        output = read_output(self._folder)
        return replace(
            self._outcome,
            states=[objects],
            writes=injector.operator_log.writes,
            steps=[each for each in injector.test_log.writes if each.resource.split("/")[0] in injector.read_resources],
            children=[child.deletion for child in children],
            reached=self._outcome.reached or injector.reached,
            has_overtaken=injector.has_overtaken,
            lifetimes=lifetimes,
            failure=failure,
            output=hide_secret_values(output, objects),
            possible=injector.operator_log.possible,
            has_port_conflict=self._outcome.has_port_conflict or bool(_PORT_CONFLICT.search(output)),
            usage=self._identity.measure_usage(objects),
        )

    def _intercept(self, application: Application) -> Application:
        application = self._identity.around(application)
        return self._injector.around(self._webhooks.around(application) if self._webhooks else application)

    async def _run_in_time(self, cluster: Cluster) -> str:
        try:
            async with asyncio.timeout(self._options.timeout_s):
                return await self._run_programs(cluster)
        except TimeoutError:
            return f"{self._stage} within the timeout of {self._options.timeout_s:g} s"
        except OSError as error:
            return f"a command cannot be started: {error}"

    async def _finish_in_time(self, cluster: Cluster, is_expected: IsExpected, failure: str) -> str:
        """Returns the reason of a failure, which is the test's if there is one. Each wait has a limit of its own, but
        in the time of `Activity`, which almost stops on an overloaded machine."""
        options = self._options
        is_retried = self._point is not None and self._point.fault in RETRIED_FAULTS
        recovery_s = options.recovery_s or (RETRY_S if is_retried else RECOVERY_S)
        limit_s = options.timeout_s + START_S + RECOVERIES_MAX * (recovery_s + 3 * options.idle_s)
        try:
            async with asyncio.timeout(limit_s):
                if failure:
                    await self._wait_for_late_retry()
                    await self._wait_for_crash_loop()
                else:
                    await self._wait_for_result(cluster, is_expected)
        except TimeoutError:
            self._outcome.undecided = _OUT_OF_TIME
            return failure or f"the operator was not seen to finish within {limit_s:g} s after the test"
        return failure

    async def _run_programs(self, cluster: Cluster) -> str:
        """Returns the reason of a failure."""
        environment = self._template.prepare_test(cluster, self._folder)
        if self._webhooks:
            write_certificate(self._own / CERTIFICATES, self._template.ca, self._clock.now())
        if self._options.setup:
            with self._start("setup", self._options.setup, environment) as exited:
                if code := await exited:
                    return f"the setup command exited with code {code}"
        if failure := await self._identity.log_in(cluster.client):
            return failure
        if self._webhooks:
            await self._webhooks.redirect(cluster.server)
        self._injector.activate(cluster)
        self._tasks.append(asyncio.create_task(self._supervise_operator(cluster)))
        while missing := await self._probe_operator(environment):
            self._stage = f"the operator did not {missing}"
            if len(self._operator.exit_codes) >= FAILED_STARTS_MAX:
                return f"the operator exited with code {self._operator.exit_codes[-1]}, and did not {missing}"
            await self._clock.sleep(POLL_S)
        if self._webhooks:
            self._tasks.append(asyncio.create_task(self._follow_readiness(environment)))
        self._stage = "the test did not end"
        with self._start("test", self._options.test, environment) as exited:
            while not (await asyncio.wait((exited,), timeout=POLL_S))[0]:
                if self._outcome.has_port_conflict and len(self._operator.exit_codes) >= FAILED_STARTS_MAX:
                    return "a port of the operator is in use"
            return f"the test exited with code {code}" if (code := exited.result()) else ""

    async def _probe_operator(self, environment: Mapping[str, str]) -> str:
        """Returns what it has yet to do to be ready."""
        if self._webhooks and not await self._webhooks.is_listening():
            return f"listen on the webhook port {self._variables[WEBHOOK_PORT]}"
        if not self._injector.has_connected:
            return "connect to KUBECONFIG"
        if self._options.ready:
            with self._start("readiness check", self._options.ready, environment) as exited:
                if await exited:
                    return "pass the --ready command"
        return ""

    async def _follow_readiness(self, environment: Mapping[str, str]) -> None:
        while True:
            await self._operator.update_readiness(lambda: self._probe_operator(environment))
            await self._clock.sleep(POLL_S)

    async def _supervise_operator(self, cluster: Cluster) -> None:
        """Restarts it whenever it ends, as the kubelet would."""
        kubeconfig = self._folder / "operator.kubeconfig"
        access = self._template.operator_access(cluster)
        account = self._options.account
        write_kubeconfig(kubeconfig, replace(access, namespace=account.namespace) if account else access)
        environment = self._template.environment_for(kubeconfig)
        if self._webhooks:
            environment |= dict.fromkeys(("TMPDIR", "TMP"), str(self._own))
        while True:
            killed = self._injector.expect_new_process()
            self._operator.record_start()
            with self._start("operator", self._options.operator, environment) as exited:
                await asyncio.wait((exited, killed), return_when=asyncio.FIRST_COMPLETED)
                self._operator.record_end(exited.result() if exited.done() else None)
            self._activity.is_starting = True
            self._outcome.has_port_conflict |= bool(_PORT_CONFLICT.search(read_output(self._folder)))
            for name, namespace in list(self._injector.leases):  # the next leader need not wait for them to expire
                with suppress(StatusError):
                    await cluster.client.delete(LEASE, name, namespace)
            if killed.done() and self._point and self._point.fault is FaultType.KILL:
                await self._operator.stay_down(lambda: cluster.server.objects.cached_list(POD))
            else:
                await self._clock.sleep(RESTARTS.delay_s(max(1, len(self._operator.exit_codes))))

    async def _wait_for_result(self, cluster: Cluster, is_expected: IsExpected) -> None:
        def is_done() -> bool:
            objects = list_objects(cluster.server)
            if self._point is None:
                return not any(map(is_deleting, objects))
            return is_expected(objects, self._outcome.deleted_child)

        await self._injector.sighted.wait()
        await self._wait_for_recovery(is_done)
        if self._point and self._point.fault is FaultType.STALE and self._injector.operator_log.reached:
            await self._restart_with_stale_caches(is_done)
        if self._point and self._point.fault is FaultType.DRIFT and await self._delete_child(cluster):
            await self._wait_for_recovery(is_done)
        hot_loops = await watch_for_hot_loops(self._injector.recorder.attempts, self._activity, self._clock)
        self._outcome.loops = [*hot_loops, *self._outcome.loops]

    async def _restart_with_stale_caches(self, is_done: Callable[[], bool]) -> None:
        """First all caches are old, and then only those of the operator's inputs. An old child often hides a bug,
        because its update conflicts and ends the reconciliation."""
        await self._injector.restart_in_the_past(START_S)
        await self._wait_for_recovery(is_done)
        inputs = self._injector.list_outdated_inputs()
        if inputs and is_done():
            await self._injector.restart_in_the_past(START_S, inputs)
            await self._wait_for_recovery(is_done)

    async def _delete_child(self, cluster: Cluster) -> bool:
        """Returns whether the child of the fault point exists."""
        log = WriteLog(self._point)
        children = self._injector.recorder.list_children(cluster.server.registry, list_objects(cluster.server))
        child = next((each for each in children if log.record(each.deletion)), None)
        if child is None:
            return False
        key = key_of(child.obj)
        try:
            await cluster.client.delete(
                child.resource, key.name, key.namespace, uid=uid_of(child.obj), propagation="Background"
            )
        except StatusError:
            # It has just gone, or a webhook protects it.
            return False
        self._activity.touch()
        self._outcome.reached = log.reached
        self._outcome.deleted_child = key
        return True

    async def _wait_for_recovery(self, is_done: Callable[[], bool]) -> None:
        """A run without faults waits longer, because nothing says when it is complete."""
        activity = self._activity
        idle_s = self._options.idle_s * (1 if self._point else 3)
        half_s = (idle_s + (self._options.recovery_s or RECOVERY_S)) / 2
        await activity.wait_until_idle(0.0, START_S)
        has_recovered = await activity.wait_until_idle(idle_s, half_s, is_done)
        halfway_s = self._clock.monotonic()
        has_recovered = has_recovered or await activity.wait_until_idle(idle_s, half_s, is_done)
        if not has_recovered and self._may_retry() and not self._options.recovery_s and not is_done():
            has_recovered = await activity.wait_until_idle(idle_s, RETRY_S - RECOVERY_S, is_done)
        await self._operator.wait_until_stable(2 * half_s)
        self._outcome.loops = []
        self._outcome.undecided = ""
        if not has_recovered:
            await self._record_unfinished_work(idle_s, halfway_s)

    async def _record_unfinished_work(self, idle_s: float, since_s: float) -> None:
        """Tell an operator that repeats itself from one that only needs more time."""
        writes = self._injector.operator_log.writes
        attempts = self._injector.recorder.attempts
        before = len(writes)
        if await self._activity.wait_until(lambda: self._activity.is_quiet(self._options.idle_s), 2 * idle_s):
            self._outcome.loops = find_repeated_changes(attempts, since_s, Pace.PERIODIC)
            return
        ongoing = {write.with_any_name() for write in writes[before:]}
        repeated = find_repeated_changes(attempts, since_s, Pace.ENDLESS)
        self._outcome.loops = [loop for loop in repeated if loop.action in ongoing]
        if ongoing and not self._outcome.loops:
            self._outcome.undecided = _STILL_BUSY

    def _may_retry(self) -> bool:
        return self._point is not None and self._point.fault in RETRIED_FAULTS and self._injector.reached is not None

    async def _wait_for_late_retry(self) -> None:
        """A test that gives up before the operator's retry has not shown a bug."""
        if self._may_retry() and await self._activity.wait_until_idle(self._options.idle_s, 2 * self._options.idle_s):
            writes = self._injector.operator_log.writes
            before = len(writes)
            if await self._activity.wait_until(lambda: len(writes) > before, self._options.recovery_s or RETRY_S):
                self._outcome.undecided = _LATE_RETRY

    async def _wait_for_crash_loop(self) -> None:
        """A test may fail at the first exit of an operator that keeps exiting, which is the better explanation."""
        if self._point and self._operator.ends:
            await self._operator.has_ended_since(self._operator.ends)
            await self._operator.wait_until_stable(self._options.recovery_s or RECOVERY_S)

    def _record_exits(self) -> None:
        codes = self._operator.exit_codes
        keeps_exiting = self._operator.keeps_exiting()
        if codes[-1:] == [0] and (keeps_exiting or self._point is None):
            # An operator may be a script that succeeds and is started again.
            self._outcome.exits_normally = True
        elif keeps_exiting and self._injector.has_connected:
            self._outcome.crash_loop = f"the operator keeps exiting: {len(codes)} times, last with code {codes[-1]}"

    def _start(
        self, name: str, command: str | Sequence[str], environment: Mapping[str, str]
    ) -> AbstractContextManager[asyncio.Future[int]]:
        return process_tree(command, {**environment, **self._variables}, self._folder / f"{name}.log")


def read_output(folder: Path) -> str:
    """The last lines of each log in the folder."""
    lines = []
    for log in sorted(folder.glob("*.log")):
        with log.open("rb") as file:
            if file.seek(max(0, file.seek(0, os.SEEK_END) - OUTPUT_BYTES)):
                file.readline()
            last = file.read().decode(errors="replace").splitlines()[-OUTPUT_LINES:]
        if last:
            lines += [f"  Last output of the {log.stem}:", *(f"    {line}" for line in last)]
    return "\n".join(lines)
