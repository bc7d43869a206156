"""Leader election with upstream's names, so that upstream's components can share the Leases.

A data directory has one supervisor, which runs each component once. But with a shared store or a user's kubeconfig,
other processes may do the same work.
"""

import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from kajitori.app.wiring.candidacy import stand_for_election
from kajitori.client.interface import Client
from kajitori.client.leader import LeaderElection, LeadershipLost, LeaseTiming
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import read_record
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.exposition import Metrics
from kajitori.scheduler.model.pod_view import DEFAULT_SCHEDULER

log = logging.getLogger("kajitori.app")

CONTROLLER_MANAGER = "kube-controller-manager"
"""The name of the controller manager's lease in kube-system."""


@dataclass(frozen=True, slots=True)
class LeaseSettings:
    name: str
    namespace: str = "kube-system"
    timing: LeaseTiming = field(default_factory=LeaseTiming)


class LeaseLost(CommandError):
    """This process has lost its lease, so another one may act now."""


Act = Callable[[], Awaitable[None]]


def scheduler_lease(scheduler: str) -> LeaseSettings:
    """The lease for a scheduler's name. Schedulers with different names share no pods, and so need no common lease."""
    return LeaseSettings("kube-scheduler" if scheduler == DEFAULT_SCHEDULER else scheduler)


def has_equals(options: ComponentOptions) -> bool:
    """Whether another process may do the same work on the same objects. Raises CommandError."""
    if options.leader_elect is not None:
        return options.leader_elect
    record = None if options.elsewhere else read_record(Layout(options.data_dir))
    return record is None or record.store.startswith("etcd")


async def lead(
    options: ComponentOptions,
    client: Client,
    clock: Clock,
    lease: LeaseSettings,
    act: Act,
    metrics: Metrics,
    on_active: Callable[[], None] = lambda: None,
) -> None:
    """Run `act`; if other processes may do the same, only while holding the lease. `metrics` show whether it runs.

    `on_active` is called whenever the work is seen to be done: by this process, or by another that renews the lease.
    Raises LeaseLost.
    """
    leading = False
    metrics.gauge("leader_election_master_status", "1 for the leader.", lambda: [({"name": lease.name}, int(leading))])

    async def run() -> None:
        nonlocal leading
        leading = True
        on_active()
        try:
            await act()
        finally:
            leading = False

    if not has_equals(options):
        await run()
        return
    layout = None if options.elsewhere else Layout(options.data_dir)
    try:
        with stand_for_election(layout, f"{lease.namespace}/{lease.name}") as candidacy:
            election = LeaderElection(
                client,
                clock,
                name=lease.name,
                namespace=lease.namespace,
                identity=candidacy.identity,
                timing=lease.timing,
                has_ended=candidacy.succeeds,
            )
            await election.run(run, on_standby=on_active)
    except LeadershipLost as error:
        raise LeaseLost(f"{error}; restart this process") from error


async def keep_leading(
    options: ComponentOptions,
    client: Client,
    clock: Clock,
    lease: LeaseSettings,
    act: Act,
    metrics: Metrics,
    on_active: Callable[[], None] = lambda: None,
) -> None:
    """The same for one of several components of a process. When it loses its lease it does not end the process: it
    waits, and calls `act` again when it leads again.
    """
    while True:
        try:
            return await lead(options, client, clock, lease, act, metrics, on_active)
        except LeaseLost as error:
            log.warning("%s; standing by", error.__cause__)
