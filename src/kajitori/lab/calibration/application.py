"""What an experiment says about the application that was measured."""

import math
from collections.abc import Mapping
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.configuration.lines import read_yaml, with_lines
from kajitori.configuration.section import Section, read_text
from kajitori.lab.calibration.costs import Costs
from kajitori.lab.calibration.documents import with_costs
from kajitori.lab.calibration.measurements import Measurement
from kajitori.lab.inputs.code import Code
from kajitori.lab.inputs.experiment import load
from kajitori.lab.inputs.traffic import reached_operations, read_traffic

AT_LIMIT = 0.9
"""A pod that uses this share of its CPU limit counts as saturated."""


class Application:
    """The services of an experiment file, by name. Raises BadConfiguration."""

    def __init__(self, path: Path) -> None:
        self.path = path
        text = read_text(path)
        self.document = read_yaml(path, text)
        with with_lines(path, text):
            if self.document.has("sweep"):
                raise self.document.error("sweep", "the measured runs had one setting: remove the sweep to calibrate")
            if self.document.fields.get("mode") == "real":
                raise self.document.error("mode", "real pods have their own costs: remove `mode: real` to calibrate")
        self.experiment = load(path)
        self.sources = {source.service.key.name: source for source in self.experiment.services}
        with with_lines(path, text):
            self.entry_point = self._find_entry_point()
        entries = {name: source.entry for name, source in self.sources.items()}
        # An empty policy leaves the calls and the load balancing as the workload states them.
        self._traffic = read_traffic(entries, Section(path, "", {}), Code(path.parent, {}))
        self._operations = reached_operations(self._traffic, {self.entry_point: 1.0})
        totals = {name: sum(self._operations[name].values()) for name in self.sources}
        self.visits = {name: total for name, total in totals.items() if total}
        """The mean requests to each service per request from outside. Services that get none are omitted."""

    def _find_entry_point(self) -> str:
        """Return the service that gets the requests from outside the cluster."""
        names = [name for name, source in self.sources.items() if source.patterns.keys() & {"requests", "users"}]
        if len(names) != 1:
            found = ", ".join(names) or "none"
            why = f"a run has one request rate, so exactly one service must have `requests` or `users` (found: {found})"
            raise self.document.error("workload", why)
        return names[0]

    def entries_with(self, costs: Mapping[str, Costs]) -> dict[str, Object]:
        """Return the workload's entry of each service, with the costs of those that have any."""
        entries = {name: dict(source.entry.fields) for name, source in self.sources.items()}
        for name, own in costs.items():
            entries[name] = with_costs(entries[name], own.work_s / self._stated_work_s(name), own.wakeup_s)
        return entries

    def _stated_work_s(self, name: str) -> float:
        """Return the experiment's mean `cpuPerRequest` for the operations that a service gets."""
        service = self.sources[name].service
        if not service.operation_costs_s:
            return service.load.cost.mean_s
        total_s = sum(count * service.operation_costs_s[each] for each, count in self._operations[name].items())
        return total_s / self.visits[name]

    def events_per_request(self, name: str) -> float:
        """Return the mean number of events that can wake a service up for one request: its arrival and responses."""
        operations = self._traffic[name].operations
        responses = sum(
            count * call.probability
            for each, count in self._operations[name].items()
            for call in operations[each].calls
        )
        return 1 + responses / self.visits[name]

    def cores_for_requests(self, name: str, run: Measurement) -> float:
        """Return the CPU usage of a service's pods in a run, without the `cpuUsage` that the experiment states."""
        pods = run.cores[name]
        return sum(pods) - len(pods) * self.background_cores(name)

    def background_cores(self, name: str) -> float:
        """Return the mean `cpuUsage` of a pod."""
        pattern = self.sources[name].patterns.get("cpuUsage")
        return pattern.series(0).mean(0, self.experiment.duration_s) if pattern else 0.0

    def is_saturated(self, run: Measurement) -> bool:
        """Return whether any pod of a run was at its CPU limit, or had all its `threads` busy."""
        for name in self.visits:
            limit = self.sources[name].service.resources.cpu_limit_milli / 1000 or math.inf
            threads = self._traffic[name].threads or math.inf
            if max(run.cores[name]) >= AT_LIMIT * min(limit, threads):
                return True
        return False
