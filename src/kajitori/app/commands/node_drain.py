"""Drains a node for `kajitori node remove`, and checks that its applications outlive it. Raises CommandError."""

from collections import Counter
from functools import partial

from kajitori.api.kinds.core import NODE, PERSISTENT_VOLUME
from kajitori.api.meta import key_of, status_of, uid_of
from kajitori.api.objects import local_path
from kajitori.api.objects.pods import is_active, is_ready
from kajitori.client.interface import Client
from kajitori.client.paging import list_all
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.nodes.drain import DRAIN_LIMIT_S, drain_node
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError
from kajitori.machines.rolling.comeback import await_workloads
from kajitori.machines.rolling.forecast import Fate
from kajitori.machines.rolling.replicas import Baseline, read_baseline, read_census
from kajitori.machines.rolling.waiting import SETTLE_MIN_S, summarize
from kajitori.why.drain.advisor import DrainAdvisor
from kajitori.why.facts.claims import claim_names


def drain_for_removal(layout: Layout, name: str) -> bool:
    """Returns False if the node has stopped being Ready meanwhile."""
    clock = SystemClock()
    was_cordoned = ask(layout, lambda client: client.get(NODE, name))["spec"].get("unschedulable")
    expected = ask(layout, partial(plan_removal, clock=clock, name=name))
    if not drain_node(layout, name):
        return False
    ask(layout, partial(verify_drain, clock=clock, name=name, expected=expected, uncordon=not was_cordoned))
    return True


async def plan_removal(client: Client, clock: Clock, name: str) -> Baseline:
    """The ready replicas that the node's workloads must have after its drain. Rejects a drain that cannot finish, or
    that would leave a workload without any."""
    forecast = await DrainAdvisor(client, clock).forecast([name])
    census, before = await read_census(client), await read_baseline(client, [name])
    serving, stranded = [each for each in forecast.pods if is_ready(each) and is_active(each)], forecast.stranded()
    lost = Counter(census.workload_of(each) for each in serving if uid_of(each) in stranded)
    affected = sorted(before.keys() & set(map(census.workload_of, serving)))
    expected = {each: before[each]._replace(ready=before[each].ready - lost[each]) for each in affected}
    for text in (*forecast.describe(Fate.WAITS, Fate.LOST, Fate.LEAVES_DATA), *forecast.gaps):
        warn(text)
    claims = await _claims_on(client, name)
    ending = [each for each, count in expected.items() if count.ready <= 0]
    # A workload that is down now, for example because the disk is full, could never return to its data.
    for workload, pods in census.pods.items():
        used = (f"{workload.namespace}/{claim}" for pod in pods for claim in claim_names(pod))
        if not census.count_ready(workload) and not claims.isdisjoint(used):
            ending.append(workload)
    obstacles = [f"{each} would have no ready replica" for each in ending]
    if obstacles := obstacles + forecast.describe(Fate.BLOCKED):
        raise CommandError(
            f"{name} was not removed: {summarize(obstacles)}; move these workloads or stop their pods first (scaling "
            "a StatefulSet with whenScaled: Delete down deletes its claims), or run "
            f"`kajitori node remove --force {name}`"
        )
    if jobs := forecast.describe(Fate.MUST_FINISH):
        raise CommandError(
            f"{name} was not removed: {summarize(jobs)}; run `kajitori kubectl cordon {name}` and try again when "
            f"these pods have finished, or run `kajitori node remove --force {name}`"
        )
    for pod in forecast.unmanaged:
        warn(f"pod {key_of(pod)} has no controller, so it is deleted for good")
    for claim in sorted(claims):
        warn(f"the data of claim {claim} stays on {name}, where no pod can use it")
    return expected


async def _claims_on(client: Client, node: str) -> set[str]:
    volumes = (each for each in await list_all(client, PERSISTENT_VOLUME) if local_path.node_of(each) == node)
    claims = (each["spec"].get("claimRef") for each in volumes if status_of(each).get("phase") == "Bound")
    return {f"{each['namespace']}/{each['name']}" for each in claims if each}


async def verify_drain(client: Client, clock: Clock, name: str, expected: Baseline, *, uncordon: bool) -> None:
    """Waits for the replacements. Without them, the node stays, so that its pods can return."""
    try:
        advisor, settle_s = DrainAdvisor(client, clock), SETTLE_MIN_S if expected else 0.0
        await await_workloads(client, clock, advisor, expected, limit_s=DRAIN_LIMIT_S, settle_s=settle_s)
    except CommandError as error:
        if uncordon:
            await client.patch(NODE, name, {"spec": {"unschedulable": None}})
        raise CommandError(f"{name} was drained, but not removed: {error}; repair that, and try again") from error
