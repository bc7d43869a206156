"""Run scenarios against two clusters at once and print the differences: how far the controllers behave as upstream's.

    python -m tools.compare.scenarios OURS THEIRS [--scenario TEXT] [--ignore TEXT] [--nodes N] [--at-once N]
    python -m tools.compare.scenarios OURS THEIRS --chance 20 --seed 1

OURS and THEIRS are kubeconfigs of control planes without nodes (`kajitori up --nodes 0`, and upstream's API server,
controller manager and scheduler). Simulated nodes are added to both. Lines that begin with `+` occur only in ours.
The scenarios are in the YAML files beside this module; `--chance` makes up others.
"""

import argparse
import asyncio
import contextlib
import re
import shlex
import sys
import uuid
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from kajitori.api.kinds import apps, autoscaling, batch, core, discovery, policy
from kajitori.api.meta import Object, name_of
from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kit.clock import Clock, SystemClock
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from tools.compare.scenarios.generator import random_scenario
from tools.compare.scenarios.snapshot import Picture, differences, picture, plain

SCENARIOS = Path(__file__).parent
RULES = SCENARIOS / "pods.rules"
"""The rules by which simulated pods behave, by their label `does`."""
QUIET_S, LONGEST_S, LOOK_EVERY_S = 4.0, 40.0, 0.5
TIMEOUT_S = 90.0
"""How long a command may take."""
LOG = re.compile(r"[EIW]\d{4} ")
"""How kubectl's own log begins, which depends on the moment."""
SEEN = (
    *(core.POD, core.SERVICE, core.ENDPOINTS, core.CONFIG_MAP, core.PERSISTENT_VOLUME_CLAIM, core.EVENT),
    *(core.PERSISTENT_VOLUME, core.SECRET),
    *(core.REPLICATION_CONTROLLER, core.RESOURCE_QUOTA, core.SERVICE_ACCOUNT, policy.POD_DISRUPTION_BUDGET),
    *(apps.DEPLOYMENT, apps.REPLICA_SET, apps.STATEFUL_SET, apps.DAEMON_SET, apps.CONTROLLER_REVISION),
    *(batch.JOB, batch.CRON_JOB, discovery.ENDPOINT_SLICE, autoscaling.HORIZONTAL_POD_AUTOSCALER),
)


@dataclass
class Side:
    """One of the two clusters."""

    kubeconfig: Path
    client: HttpClient
    cache: Cache
    said: str = field(default="", init=False)
    names: dict[str, str] = field(default_factory=dict, init=False)
    """Plain names for this cluster's objects; see `picture`."""

    async def do(self, namespace: str, step: Object) -> None:
        words = arguments_of(step["do"], namespace)
        process = await asyncio.create_subprocess_exec(
            kubectl_path(),
            *("--kubeconfig", str(self.kubeconfig), "--namespace", namespace, *words),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        documents = step.get("with", [])
        documents = documents if isinstance(documents, list) else [documents]
        manifest = yaml.safe_dump_all(documents).replace("NAMESPACE", namespace)
        try:
            output, _ = await asyncio.wait_for(process.communicate(manifest.encode()), TIMEOUT_S)
        except TimeoutError:
            process.kill()
            output = b"(does not end) "
        self.said = f"{re.sub(' {2,}', ' ', output.decode())}(ended with {process.returncode})"

    async def settled(self, namespace: str, quiet_for_s: float) -> Picture:
        """The state when nothing has changed for a while, or when the time limit has passed."""
        found = self._look(namespace)
        quiet_s = waited_s = 0.0
        while quiet_s < quiet_for_s and waited_s < LONGEST_S:
            await asyncio.sleep(LOOK_EVERY_S)
            waited_s += LOOK_EVERY_S
            before, found = found, self._look(namespace)
            quiet_s = quiet_s + LOOK_EVERY_S if found == before else 0.0
        return found

    def _look(self, namespace: str) -> Picture:
        found = [
            {"kind": kind.kind} | obj
            for kind in SEEN
            for obj in self.cache.informer(kind).list(namespace if kind.namespaced else None)
            if kind.namespaced or namespace in name_of(obj)
        ]
        return picture(found, self.names)


def _rules() -> Object:
    metadata = {"name": "simulated-pods"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"rules.yaml": RULES.read_text()}}


def arguments_of(command: str, namespace: str) -> list[str]:
    """The words of a command. JSON in it stays one word, unless the command has single quotes of its own."""
    if "'" not in command:
        command = " ".join(f"'{word}'" if word[0] in "{[" or "={" in word else word for word in command.split())
    return [word.replace("NAMESPACE", namespace) for word in shlex.split(command)]


async def report(scenario: Object, sides: list[Side], ignored: list[str]) -> int:
    """Run one scenario on both sides. Returns the total number of lines that differ."""
    namespace = f"scenario-{uuid.uuid4().hex[:8]}"
    reported = [f"== {scenario['scenario']}"]
    for side in sides:
        await side.client.create(core.NAMESPACE, {"metadata": {"name": namespace}})
    total, known = 0, set[str]()
    for step in scenario["steps"]:
        await asyncio.gather(*(side.do(namespace, step) for side in sides))
        if not step.get("quiet_s", QUIET_S):
            continue
        ours, theirs = await asyncio.gather(*(side.settled(namespace, step.get("quiet_s", QUIET_S)) for side in sides))
        found = [line for line in differences(ours, theirs) if not any(text in line for text in ignored)]
        said = [{line for line in plain(side.said, side.names).splitlines() if not LOG.match(line)} for side in sides]
        found += [f"+ says {line}" for line in sorted(said[0] - said[1])]
        found += [f"- says {line}" for line in sorted(said[1] - said[0])]
        fresh = [line for line in found if line not in known]
        known = set(found)
        total += len(fresh)
        reported += [
            f"   {step['do'].split(' -p')[0]}: {'the same' if not fresh else ''}",
            *(f"      {line}" for line in fresh),
        ]
    print("\n".join(reported), flush=True)
    for side in sides:
        await side.client.delete(core.NAMESPACE, namespace)
    return total


@contextlib.asynccontextmanager
async def simulated(sides: list[Side], nodes: int, clock: Clock) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as group:
        tasks: list[asyncio.Task[Any]] = []
        for side in sides:
            world = SimulatedNodes(SimConfig(nodes=nodes, fewest_writes=True), side.client, side.cache, clock)
            for kind in SEEN:
                side.cache.informer(kind)
            tasks += [group.create_task(side.cache.run()), group.create_task(world.run())]
            await world.ready.wait()
            await side.cache.synced()
        yield
        for task in tasks:
            task.cancel()


def read_scenarios(part_of_name: str) -> list[Object]:
    scenarios = [scenario for path in sorted(SCENARIOS.glob("*.yaml")) for scenario in yaml.safe_load(path.read_text())]
    return [scenario for scenario in scenarios if part_of_name in scenario["scenario"]]


async def report_all(scenarios: list[Object], sides: list[Side], arguments: argparse.Namespace) -> list[int]:
    """Run the scenarios that may share the nodes together, then the others (`alone`) one by one."""
    free = asyncio.Semaphore(arguments.at_once)

    async def report_one(scenario: Object) -> int:
        async with free:
            return await report(
                scenario, [Side(side.kubeconfig, side.client, side.cache) for side in sides], arguments.ignore
            )

    found = await asyncio.gather(*(report_one(scenario) for scenario in scenarios if not scenario.get("alone")))
    return found + [await report_one(scenario) for scenario in scenarios if scenario.get("alone")]


async def run(arguments: argparse.Namespace) -> int:
    clock = SystemClock()
    clients = {path: DirectClient(read_kubeconfig(path), clock) for path in (arguments.ours, arguments.theirs)}
    sides = [Side(path, client, Cache(client, clock)) for path, client in clients.items()]
    scenarios = read_scenarios(arguments.scenario)
    if arguments.chance:
        scenarios = [random_scenario(seed) for seed in range(arguments.seed, arguments.seed + arguments.chance)]
    if not scenarios:
        sys.exit(f"scenarios: none has {arguments.scenario!r} in its name: see {SCENARIOS}")
    async with simulated(sides, arguments.nodes, clock):
        for side in sides:
            await side.do("kube-system", {"do": "apply -f -", "with": _rules()})
        found = await report_all(scenarios, sides, arguments)
    print(f"scenarios: {len(found)} run, {sum(not differing for differing in found)} without differences")
    return sum(found)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ours", type=Path)
    parser.add_argument("theirs", type=Path)
    parser.add_argument("--scenario", "--story", default="", help="only scenarios with this text in their names")
    parser.add_argument(
        "--ignore",
        action="append",
        default=[],
        help="leave out lines with this text, as of a distribution's own objects; may be repeated",
    )
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--chance", type=int, default=0, help="this many random scenarios, and no others")
    parser.add_argument("--seed", type=int, default=1, help="the number of the first of them")
    parser.add_argument("--at-once", type=int, default=8, help="how many scenarios run together")
    sys.exit(bool(asyncio.run(run(parser.parse_args()))))


if __name__ == "__main__":
    main()
