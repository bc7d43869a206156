"""One run of a user's test: a new cluster in this process, with the operator and the test as child processes."""

import asyncio
import os
import ssl
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.meta import Object, is_deleting
from kajitori.apiserver.authn.pki import Pair
from kajitori.app.test_cluster.cluster import Keys, ScratchCluster, scratch_cluster
from kajitori.app.test_cluster.environment import EXPLORED_KUBECONFIG, KUBECONFIG, command_environment
from kajitori.app.test_cluster.explore.activity import POLL_S, Activity, list_objects
from kajitori.app.test_cluster.explore.injector import Injector
from kajitori.app.test_cluster.explore.points import FaultPoint
from kajitori.app.test_cluster.explore.search import Outcome
from kajitori.app.test_cluster.explore.states import hide_secret_values
from kajitori.client.kubeconfig import write_kubeconfig
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import SystemClock
from kajitori.kit.system.foreground import process_tree
from kajitori.sim.groups import Nodes
from kajitori.storage.memory import MemoryStorage

RESTARTS = Backoff(initial_s=0.1, max_s=2.0)
START_S = 30.0
"""The time for a restart, which does not count as recovery."""
FAILED_STARTS_MAX = 3
OUTPUT_LINES = 40
OUTPUT_BYTES = 32_768


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    operator: str
    setup: str
    """Like `operator`, a line for the shell."""
    test: Sequence[str]
    idle_s: float
    recovery_s: float
    timeout_s: float


@dataclass(frozen=True, slots=True)
class Template:
    """The settings that the clusters of all runs share."""

    keys: Keys
    operator: Pair
    storage: MemoryStorage
    nodes: Nodes
    apiserver: Sequence[str]


class Run:
    def __init__(self, template: Template, options: RunOptions, folder: Path, point: FaultPoint | None) -> None:
        self._template = template
        self._options = options
        self._folder = folder
        self._point = point
        self._clock = SystemClock()
        self._activity = Activity(self._clock)
        certificate = ssl.PEM_cert_to_DER_cert(template.operator.certificate.decode())
        self._injector = Injector(point, certificate, self._clock, self._activity, options.idle_s)
        self._exit_codes: list[int] = []
        self._tasks: list[asyncio.Task[None]] = []
        self._stage = "the setup command did not end"

    async def play(self, is_expected: Callable[[list[Object]], bool]) -> Outcome:
        """`is_expected` says whether the operator has recovered from the fault."""
        template, injector = self._template, self._injector
        storage = template.storage.copy()
        async with scratch_cluster(
            template.keys, storage, nodes=template.nodes, apiserver=template.apiserver, around=injector.around
        ) as cluster:
            self._tasks += map(asyncio.create_task, (self._activity.follow(storage), self._activity.count_time()))
            try:
                failure = await self._run_in_time(cluster)
                if not failure:
                    await self._wait_for_result(cluster, is_expected)
                objects = list_objects(cluster.server)
            finally:
                for task in self._tasks:
                    task.cancel()
                await asyncio.gather(*self._tasks, return_exceptions=True)
                injector.close()
        return Outcome(
            states=[objects],
            writes=injector.operator_log.writes,
            steps=[each for each in injector.test_log.writes if each.resource.split("/")[0] in injector.read_resources],
            reached=injector.operator_log.reached or injector.test_log.reached,
            failure=failure,
            output=hide_secret_values(self._read_output(), objects),
        )

    async def _run_in_time(self, cluster: ScratchCluster) -> str:
        try:
            async with asyncio.timeout(self._options.timeout_s):
                return await self._run_programs(cluster)
        except TimeoutError:
            return f"{self._stage} within the timeout of {self._options.timeout_s:g} s"
        except OSError as error:
            return f"a command cannot be started: {error}"

    async def _run_programs(self, cluster: ScratchCluster) -> str:
        """Returns the reason of a failure."""
        kubeconfig = self._folder / KUBECONFIG
        self._template.keys.write_kubeconfig(kubeconfig, cluster.port)
        environment = command_environment(kubeconfig) | {EXPLORED_KUBECONFIG: str(kubeconfig)}
        if self._options.setup:
            with self._start("setup", self._options.setup, environment) as exited:
                if code := await exited:
                    return f"the setup command exited with code {code}"
        self._injector.activate(cluster.client)
        self._stage = "the operator did not connect to KUBECONFIG"
        self._tasks.append(asyncio.create_task(self._supervise_operator(cluster)))
        while not self._injector.has_connected:
            if len(self._exit_codes) >= FAILED_STARTS_MAX:
                return f"the operator exited with code {self._exit_codes[-1]} before it connected to KUBECONFIG"
            await self._clock.sleep(POLL_S)
        self._stage = "the test did not end"
        with self._start("test", self._options.test, environment) as exited:
            return f"the test exited with code {code}" if (code := await exited) else ""

    async def _supervise_operator(self, cluster: ScratchCluster) -> None:
        """Restarts it whenever it ends, as the kubelet would."""
        kubeconfig = self._folder / "operator.kubeconfig"
        write_kubeconfig(kubeconfig, self._template.keys.access(cluster.port, self._template.operator))
        while True:
            killed = self._injector.expect_new_process()
            with self._start("operator", self._options.operator, command_environment(kubeconfig)) as exited:
                await asyncio.wait((exited, killed), return_when=asyncio.FIRST_COMPLETED)
                if exited.done():
                    self._exit_codes.append(exited.result())
            self._activity.is_starting = True
            for name, namespace in list(self._injector.leases):  # the next leader need not wait for them to expire
                with suppress(StatusError):
                    await cluster.client.delete(LEASE, name, namespace)
            await self._clock.sleep(RESTARTS.delay_s(max(1, len(self._exit_codes))))

    async def _wait_for_result(self, cluster: ScratchCluster, is_expected: Callable[[list[Object]], bool]) -> None:
        """A run without faults waits longer, because nothing says when it is complete."""

        def is_done() -> bool:
            objects = list_objects(cluster.server)
            return is_expected(objects) if self._point else not any(map(is_deleting, objects))

        await self._injector.sighted.wait()
        idle_s = self._options.idle_s * (1 if self._point else 3)
        await self._activity.wait_until_idle(0.0, START_S)
        await self._activity.wait_until_idle(idle_s, idle_s + self._options.recovery_s, is_done)

    def _start(
        self, name: str, command: str | Sequence[str], environment: Mapping[str, str]
    ) -> AbstractContextManager[asyncio.Future[int]]:
        return process_tree(command, environment, self._folder / f"{name}.log")

    def _read_output(self) -> str:
        lines = []
        for log in sorted(self._folder.glob("*.log")):
            with log.open("rb") as file:
                if file.seek(max(0, file.seek(0, os.SEEK_END) - OUTPUT_BYTES)):
                    file.readline()
                last = file.read().decode(errors="replace").splitlines()[-OUTPUT_LINES:]
            if last:
                lines += [f"  Last output of the {log.stem}:", *(f"    {line}" for line in last)]
        return "\n".join(lines)
