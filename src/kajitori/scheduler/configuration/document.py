"""The whole document: profiles, extenders, back-off, the connection to the API, and leader election.

A profile may leave plugins out, weigh them differently, give them arguments, and add its own, named `module:Class`:

profiles:
- schedulerName: green
  plugins:
    multiPoint:
      disabled: [{name: ImageLocality}]
      enabled: [{name: NodeAffinity, weight: 5}, {name: "my.plugins:OnlyGreen"}]
  pluginConfig:
  - name: NodeResourcesFit
    args: {scoringStrategy: {type: MostAllocated}}
  - name: "my.plugins:OnlyGreen"
    args: {shade: dark}
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from kajitori.configuration.section import Section
from kajitori.kit.backoff import Backoff
from kajitori.scheduler.configuration.arguments import GATED, TIE_BREAK, check_kind, make, tie_break
from kajitori.scheduler.configuration.extenders import read_extenders
from kajitori.scheduler.configuration.plugin_sets import OTHER_POINTS, POINTS, at_point, merged, read_set
from kajitori.scheduler.decide import STEPS, Profile
from kajitori.scheduler.extender import ExtenderSettings
from kajitori.scheduler.framework import Bind, Filter, Plugin, QueueSort, Score
from kajitori.scheduler.model.pod_view import DEFAULT_SCHEDULER
from kajitori.scheduler.plugins import PLUGINS
from kajitori.scheduler.plugins.binder import DefaultBinder
from kajitori.scheduler.plugins.sorting import PrioritySort
from kajitori.scheduler.queueing.queue import BACKOFF

_TOP = (
    "parallelism",
    "leaderElection",
    "clientConnection",
    "enableProfiling",
    "enableContentionProfiling",
    "percentageOfNodesToScore",
    "podInitialBackoffSeconds",
    "podMaxBackoffSeconds",
    "profiles",
    "extenders",
    "delayCacheUntilActive",
)


@dataclass(frozen=True, slots=True)
class LeaderElection:
    """Fields that are not given are left to the process."""

    elect: bool | None = None
    name: str = ""
    namespace: str = "kube-system"
    duration_s: float = 15.0
    renew_s: float = 10.0
    retry_s: float = 2.0


@dataclass(frozen=True, slots=True)
class SchedulerConfiguration:
    """`profiles` maps the name of a scheduler to its profile."""

    profiles: Mapping[str, Profile] = field(default_factory=lambda: {DEFAULT_SCHEDULER: Profile()})
    extenders: tuple[ExtenderSettings, ...] = ()
    backoff: Backoff = BACKOFF
    leader_election: LeaderElection = field(default_factory=LeaderElection)
    kubeconfig: str = ""

    @property
    def name(self) -> str:
        """Name of the scheduler that stands for all profiles, in leader election and in events."""
        return DEFAULT_SCHEDULER if DEFAULT_SCHEDULER in self.profiles else next(iter(self.profiles))


def read_document(document: Section, gates: Collection[str] = ()) -> SchedulerConfiguration:
    """`gates` are the feature gates that are on. Raises BadConfiguration.

    All nodes are always scored, on one thread: `percentageOfNodesToScore` and `parallelism` change nothing.
    """
    document.only("apiVersion", "kind", *_TOP)
    for switch in ("enableProfiling", "enableContentionProfiling", "delayCacheUntilActive"):
        document.flag(switch)
    if document.number("parallelism", 16) <= 0:
        raise document.error("parallelism", "must be more than 0")
    _check_percentage(document)
    extenders = read_extenders(document)
    ignored = frozenset(name for extender in extenders for name in extender.ignored_resources)
    connection = document.section("clientConnection")
    connection.only("kubeconfig", "acceptContentTypes", "contentType", "qps", "burst")
    return SchedulerConfiguration(
        _profiles(document, ignored, gates),
        extenders,
        _backoff(document),
        _leader_election(document.section("leaderElection")),
        connection.text("kubeconfig"),
    )


def _check_percentage(section: Section) -> None:
    if not 0 <= section.number("percentageOfNodesToScore", 0) <= 100:
        raise section.error("percentageOfNodesToScore", "must be from 0 to 100")


def _backoff(document: Section) -> Backoff:
    initial, most = document.number("podInitialBackoffSeconds", 1), document.number("podMaxBackoffSeconds", 10)
    if initial <= 0:
        raise document.error("podInitialBackoffSeconds", f"{initial}: must be more than 0")
    if most < initial:
        raise document.error("podMaxBackoffSeconds", f"{most}: must be at least podInitialBackoffSeconds, {initial}")
    return Backoff(initial_s=float(initial), max_s=float(most))


def _leader_election(section: Section) -> LeaderElection:
    names = ("resourceLock", "resourceName", "resourceNamespace")
    section.only("leaderElect", "leaseDuration", "renewDeadline", "retryPeriod", *names)
    if section.text("resourceLock", "leases") != "leases":
        raise section.error("resourceLock", f"{section.text('resourceLock')!r}: must be leases")
    found = LeaderElection(
        section.flag("leaderElect") if section.has("leaderElect") else None,
        section.text("resourceName"),
        section.text("resourceNamespace", "kube-system"),
        section.seconds("leaseDuration", 15.0),
        section.seconds("renewDeadline", 10.0),
        section.seconds("retryPeriod", 2.0),
    )
    if not found.duration_s > found.renew_s > found.retry_s > 0:
        raise section.error("leaseDuration", "must be more than renewDeadline, which must be more than retryPeriod")
    return found


def _profiles(document: Section, ignored: frozenset[str], gates: Collection[str]) -> dict[str, Profile]:
    sections = list(document.sections("profiles"))
    found: dict[str, Profile] = {}
    for section in sections or [Section(document.file, "profiles", {})]:
        section.only("schedulerName", "percentageOfNodesToScore", "plugins", "pluginConfig")
        _check_percentage(section)
        name = section.text(
            "schedulerName", DEFAULT_SCHEDULER if len(sections) <= 1 else "", required=len(sections) > 1
        )
        if name in found:
            raise section.error("schedulerName", f"{name}: two profiles have this name: give each its own")
        found[name] = _profile(section, ignored, gates)
    sorting = {tuple(plugin.name for plugin in profile.of(QueueSort)) for profile in found.values()}
    if len(sorting) > 1:
        raise document.error("profiles", "queueSort: must be the same in all profiles, because they share one queue")
    return found


def _profile(section: Section, ignored: frozenset[str], gates: Collection[str]) -> Profile:
    plugins, arguments = section.section("plugins"), _arguments(section)
    plugins.only("multiPoint", *POINTS, *OTHER_POINTS)
    sets = {point: read_set(plugins.section(point)) for point in ("multiPoint", *POINTS, *OTHER_POINTS)}
    made: dict[str, Plugin] = {}

    def plugin(name: str, place: Section) -> Plugin:
        if name not in made:
            made[name] = make(name, arguments.get(name), ignored, place)
        return made[name]

    for chosen in sets.values():
        for name, place in chosen.places.items():
            if name in GATED and name in chosen.enabled and name not in gates:
                raise place.error("name", f"{name} needs --feature-gates GenericWorkload=true,GangScheduling=true")
            if name != "*":
                plugin(name, place)
    usual = {kind.name: getattr(kind, "weight", 0) for kind in PLUGINS}
    usual |= {name: 0 for name in GATED if name in gates}
    weights = merged(usual, sets["multiPoint"])
    everywhere = {name: plugin(name, section) for name in weights}
    steps: dict[type[Plugin], list[Plugin]] = {}
    for point, kind in POINTS.items():
        own = {name: made[name] for name in sets[point].enabled}
        for name, each in own.items():
            if not isinstance(each, kind):
                raise sets[point].places[name].error("name", f"plugin {name} does not implement {point}")
        steps[kind] = list(at_point(kind, everywhere, own, sets[point].disabled))
    if len(steps[QueueSort]) > 1:
        # A plugin that the user names takes the place of the default one.
        steps[QueueSort] = [each for each in steps[QueueSort] if each.name != PrioritySort.name]
    if len(steps[QueueSort]) > 1:
        raise plugins.error("queueSort", f"only one plugin can sort: {', '.join(p.name for p in steps[QueueSort])}")
    # Without a plugin that binds, no pod would ever run.
    steps[Bind] = steps[Bind] or [DefaultBinder()]
    return Profile(
        [each for each in steps[Filter] if isinstance(each, Filter)],
        [each for each in steps[Score] if isinstance(each, Score)],
        _weights(made, weights | sets["score"].enabled),
        {step: steps[step] for step in STEPS},
        tie_break(arguments.get(TIE_BREAK)),
    )


def _weights(made: Mapping[str, Plugin], given: Mapping[str, int]) -> dict[str, int]:
    """Weights by the plugins' own names. The default is the class's weight for a user's plugin, 1 for upstream's."""
    found = {}
    for name, weight in given.items():
        plugin = made.get(name)
        if isinstance(plugin, Score):
            found[plugin.name] = weight or (plugin.weight if ":" in name else 1)
    return found


def _arguments(section: Section) -> dict[str, Section]:
    found: dict[str, Section] = {}
    for each in section.sections("pluginConfig"):
        name = each.only("name", "args").text("name", required=True)
        if name in found:
            raise each.error("name", f"{name} is configured twice")
        found[name] = each.section("args")
        if ":" not in name:
            check_kind(name, found[name])
    return found


def configuration_of(document: Mapping[str, Any], gates: Collection[str] = ()) -> SchedulerConfiguration:
    """Read a document that does not come from a file. Raises BadConfiguration."""
    from pathlib import Path

    return read_document(Section(Path("configuration"), "", document), gates)
