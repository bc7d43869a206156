"""Joins the facts of the machines with their Nodes, their Leases and etcd's members. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from typing import Literal

from kajitori.api.meta import Object, condition_is, condition_of, labels_of, name_of, spec_of, status_of
from kajitori.api.objects.machines import OF_FIRST_MACHINE, SIMULATED, internal_ips, machine_addresses
from kajitori.api.objects.node_problems import describe_problems
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.client.servers import SKEW_MAX_S, has_expired
from kajitori.kit.terminal import printable
from kajitori.kit.translations import Message
from kajitori.machines.facts import MachineFacts, facts_of

State = Literal["healthy", "unhealthy", "unknown"]

ENTRIES_BEHIND_MAX = 1000
"""The members are not asked at the same instant, so under load one that is in sync can seem to be behind."""
ROLLING_MANAGER = "kajitori-rolling"
"""The field manager of a rolling run's cordon. If a user cordons the node later, the field is no longer this one's."""
DISK_FULL = Message("its disk is full: free some space")
_FIRST_NODE = "node-1"
_BACKUP_PROBLEMS: dict[str, str] = {
    each: each
    for each in (Message("the last attempt failed"), Message("overdue"), Message("their disk does not respond"))
}
"""Gives the texts in a machine's facts their translations."""
_PRESSURES = ("DiskPressure", "MemoryPressure", "PIDPressure")


@dataclass(frozen=True, slots=True)
class Member:
    """A member of the embedded etcd. `fault` is empty if it votes, and is in sync with the leader."""

    name: str
    votes: bool = True
    responds: bool = True
    is_leader: bool = False
    fault: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Machine:
    """A machine has the name of its first node."""

    name: str
    is_server: bool = False
    nodes: Sequence[str] = ()
    address: str = ""
    version: str = ""
    """That of its facts, or else that of its kubelet."""
    boot_id: str = ""
    facts: MachineFacts | None = None
    member: Member | None = None
    heartbeat: str = ""
    """The time of its last heartbeat by its own clock. A change shows that it runs."""
    silence: str = ""
    """The reason why nothing current is known about it."""
    not_ready: Sequence[str] = ()
    """Its nodes that are not Ready."""
    cordoned: Sequence[str] = ()
    drained: Sequence[str] = ()
    """Those of its cordoned nodes that a rolling run has cordoned."""
    pressure: Mapping[str, list[str]] = field(default_factory=dict)
    """The conditions of its nodes that are under pressure, such as DiskPressure."""
    failing: Sequence[str] = ()
    """Its nodes that keep failing to do some of their work."""
    clock_ahead_s: int = 0
    """How far its clock is ahead of the API server's, if that is more than the tolerance."""

    @property
    def runs_kajitori(self) -> bool:
        return self.facts is not None or "+kajitori" in self.version

    @property
    def is_up(self) -> bool:
        return not self.silence and not self.not_ready

    @property
    def current_facts(self) -> MachineFacts | None:
        """None if it is silent. A server's member shows that sooner than its heartbeat."""
        is_down = self.silence or (self.member and not self.member.responds)
        return None if is_down else self.facts

    @property
    def state(self) -> State:
        if self.silence:
            return "unknown"
        if self.outages() or self.warnings() or self.failing:
            return "unhealthy"
        return "healthy" if self.facts else "unknown"

    def outages(self) -> list[str]:
        """The reasons why it cannot do its share of the work."""
        found = [self.silence] if self.silence else [f"node {name} is not ready" for name in self.not_ready]
        if self.facts and not self.silence:
            found += [f"{each} is stopped: run `kajitori component start {each}` there" for each in self.facts.stopped]
        for node, conditions in self.pressure.items() if not self.silence else ():
            found.append(f"node {node} has {' and '.join(conditions)}: see `kajitori why node/{node}`")
        return [*found, *self.faults()]

    def faults(self) -> list[str]:
        """Those of the outages that its Nodes do not show."""
        found: list[str] = []
        if self.member and self.member.fault:
            found.append(Message(t"its etcd member {self.member.fault}"))
        if self.facts and not self.silence:
            for name in self.facts.not_running:
                found.append(Message(t"{name} is not running: see `kajitori logs {name}` there"))
            for name in self.facts.stalled:
                found.append(Message(t"{name} is stalled: see `kajitori logs {name}` there"))
            if self.facts.is_disk_full:
                found.append(DISK_FULL)
            if self.facts.volume_problem:
                found.append(Message(t"{self.facts.volume_problem}: see `kajitori status` there"))
        return found

    def warnings(self) -> list[str]:
        """The problems that do not keep it from working yet."""
        found: list[str] = []
        if self.clock_ahead_s:
            ahead_s = self.clock_ahead_s
            found.append(Message(t"its clock is {ahead_s} s ahead of the API server's: synchronize the clocks"))
        if self.facts and (problem := self.facts.backup_problem):
            problem = _BACKUP_PROBLEMS.get(problem, problem)
            found.append(Message(t"scheduled backups: {problem}: see `kajitori status` there"))
        if self.facts and (problem := self.facts.certificate_problem):
            found.append(Message(t"a certificate: {problem}: see `kajitori certificates` there"))
        return found

    def problems(self) -> list[str]:
        """All reasons why it is not healthy."""
        if self.silence:
            return self.outages()
        failing = [f"node {name} has a problem: see `kajitori why node/{name}`" for name in self.failing]
        found = [*self.outages(), *self.warnings(), *failing]
        if self.facts is None:
            reason = "" if self.runs_kajitori else ", because it runs another kubelet"
            found.append(f"it reports no facts{reason}")
        return found


@dataclass(frozen=True, slots=True)
class Survey:
    """`machines` has the servers first. `members` is empty without embedded etcd. `gaps` is what could not be read."""

    machines: Sequence[Machine]
    members: Sequence[Member] = ()
    gaps: Sequence[str] = ()

    @property
    def servers(self) -> list[Machine]:
        return [each for each in self.machines if each.is_server]

    def machine(self, name: str) -> Machine | None:
        return next((each for each in self.machines if each.name == name), None)


def members_of(raft: Object) -> list[Member]:
    """The members in a response to `GET /etcd/members`."""
    committed = max((each["commitIndex"] for each in raft["members"]), default=0)

    def fault_of(member: Object) -> str:
        if not member["responds"]:
            return "does not respond"
        if not member["votes"]:
            return "is still a learner"
        if not raft["leader"] or member["leader"] != raft["leader"]:
            return "has no leader"
        behind = committed - member["appliedIndex"]
        return f"is {behind} entries behind" if behind > ENTRIES_BEHIND_MAX else ""

    return [
        Member(printable(each["name"]), each["votes"], each["responds"], each["name"] == raft["leader"], fault_of(each))
        for each in raft["members"]
    ]


def build_survey(
    nodes: Sequence[Object], leases: Sequence[Object] | None, members: Sequence[Member], now_s: float
) -> Survey:
    """The machines of the real nodes. `leases` is None if they are unknown. `now_s` is the API server's time."""
    real = {name_of(node): node for node in nodes if SIMULATED not in labels_of(node)}
    lease_of = {name_of(lease): lease for lease in leases or ()}
    member_of = {member.name: member for member in members}
    machines = [_describe(node, member_of) for node in real.values()]
    found = []
    for machine in _with_further_nodes(machines):
        machine = _with_node_states(machine, {name: real[name] for name in machine.nodes})
        if leases is not None:
            machine = _with_heartbeat(machine, lease_of.get(machine.name), now_s)
        if (condition_of(real[machine.name], "Ready") or {}).get("status", "Unknown") == "Unknown":
            machine = replace(machine, silence="its node has stopped reporting", clock_ahead_s=0)
        found.append(machine)
    return Survey(sorted(found, key=lambda each: (not each.is_server, each.name)), members)


def _with_node_states(machine: Machine, nodes: Mapping[str, Object]) -> Machine:
    pressure = {name: [each for each in _PRESSURES if condition_is(node, each)] for name, node in nodes.items()}
    return replace(
        machine,
        not_ready=[name for name, node in nodes.items() if not condition_is(node, "Ready")],
        failing=[name for name, node in nodes.items() if describe_problems(node)],
        cordoned=[name for name, node in nodes.items() if spec_of(node).get("unschedulable")],
        drained=[name for name, node in nodes.items() if is_cordoned_by_rolling(node)],
        pressure={name: conditions for name, conditions in pressure.items() if conditions},
    )


def is_cordoned_by_rolling(node: Object) -> bool:
    entries = node["metadata"].get("managedFields") or ()
    managers = {
        each.get("manager") for each in entries if "f:unschedulable" in each.get("fieldsV1", {}).get("f:spec", {})
    }
    return managers == {ROLLING_MANAGER}


def _describe(node: Object, member_of: Mapping[str, Member]) -> Machine:
    """Whether it is a server does not depend on its facts, which a worker could forge: a node cannot set the label."""
    name, facts = name_of(node), facts_of(node)
    info = status_of(node).get("nodeInfo") or {}
    is_server = LABEL_ROLE_CONTROL_PLANE in labels_of(node) or name in member_of
    return Machine(
        name=name,
        is_server=is_server,
        nodes=[name],
        address=next(filter(_is_ip, (*machine_addresses(node), *internal_ips(node))), ""),
        version=facts.version if facts else printable(info.get("kubeletVersion", "")),
        boot_id=info.get("bootID", ""),
        facts=facts,
        member=member_of.get(facts.etcd_member if facts and is_server else name),
    )


def _is_ip(text: str) -> bool:
    """The address becomes a part of commands, and the zone of an IPv6 address may be any text."""
    with suppress(ValueError):
        return bool(ip_address(text)) and "%" not in text
    return False


def _with_further_nodes(machines: Sequence[Machine]) -> Iterator[Machine]:
    """Gives the first server the further nodes that it runs in namespaces. They have no facts of their own."""
    without_facts = {each.name for each in machines if each.facts is None and not each.is_server}
    further: dict[str, list[str]] = {}
    for server in (each for each in machines if each.is_server):
        if server.facts:
            further[server.name] = sorted(without_facts.intersection(server.facts.nodes))
        elif server.name == _FIRST_NODE and server.runs_kajitori:
            further[server.name] = sorted(filter(OF_FIRST_MACHINE.fullmatch, without_facts))
    taken = {name for names in further.values() for name in names}
    for machine in (each for each in machines if each.name not in taken):
        yield replace(machine, nodes=[machine.name, *further.get(machine.name, ())])


def _with_heartbeat(machine: Machine, lease: Object | None, now_s: float) -> Machine:
    """A node writes its own time into its Lease, so the Lease also shows its clock."""
    heartbeat = spec_of(lease or {}).get("renewTime")
    if lease is None or not heartbeat:
        return replace(machine, silence="it has sent no heartbeat")
    ahead_s = parse_timestamp(heartbeat) - now_s
    if ahead_s > SKEW_MAX_S:
        return replace(machine, heartbeat=heartbeat, clock_ahead_s=round(ahead_s))
    if has_expired(lease, now_s):
        silence = f"its last heartbeat is {-ahead_s:.0f} s old: it is down, or its clock is behind"
        return replace(machine, heartbeat=heartbeat, silence=silence)
    return replace(machine, heartbeat=heartbeat)
