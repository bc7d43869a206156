"""The figures of a run's course, against time or against the demand that has arrived."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

import numpy as np

from kajitori.api.objects.gpus import GPU, GPU_MILLI, WHOLE
from kajitori.api.objects.pods import amounts
from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.inputs.nodes import Failure
from kajitori.lab.inputs.presentation import DEMAND, TIME, FigureChoice, Range
from kajitori.lab.output.axes import Axis, linear_axis, time_unit
from kajitori.lab.output.charts import Line
from kajitori.lab.output.metrics import SAMPLES
from kajitori.lab.output.plots import Figure, Plots, band
from kajitori.lab.output.run_result import Floats, RunResult
from kajitori.lab.output.tables import ByPolicy, has_changing_nodes, is_filling, resource_label, values_of
from kajitori.sim.demand.requests.settings import Degradation

TENANTS_MAX = 6
_REQUESTS = "The requests of running pods, as a share of the capacity of all nodes."


class TimeFigures:
    def __init__(self, runs: ByPolicy, experiment: Experiment) -> None:
        self._runs, self._experiment, self._plots = runs, experiment, Plots(experiment)
        self._every = [run for each in runs.values() for run in each]
        self.resource, self._label = resource_label(runs)
        self._column = "gpus" if self.resource == "gpu" else "cpu"
        self._end_s = max(float(run.timeline["time_s"][-1]) for run in self._every)
        sizes = [amounts(node.capacity) for node in experiment.nodes]
        gpu_milli = sum(max(size.get(GPU_MILLI, 0), size.get(GPU, 0) * WHOLE) for size in sizes)
        self._capacity = (
            gpu_milli if self.resource == "gpu" else sum(size.get("cpu", 0) for size in sizes)
        ) / 1000 or 1

    def builders(self) -> dict[str, Callable[[FigureChoice], Iterator[Figure]]]:
        unusable = f"The free {self._label} capacity that a pod drawn from the workload cannot use, as a share of all."
        timelines = {
            "utilization-gpu": ("gpu_percent", "GPU utilization (%)", _REQUESTS),
            "utilization-cpu": ("cpu_percent", "CPU utilization (%)", _REQUESTS),
            "utilization-memory": ("memory_percent", "Memory utilization (%)", _REQUESTS),
            "fragmentation": ("fragmentation_percent", f"{self._label} fragmentation (%)", unusable),
            "nodes": ("nodes_used", "Nodes in use", "Nodes that run at least one pod."),
            "nodes-present": ("nodes", "Nodes", "Nodes that exist, with the empty ones."),
            "pending": ("pending", "Pending pods", "The length of the scheduling queue."),
        }
        return {**{name: partial(self._timeline, *each) for name, each in timelines.items()}, "shares": self._shares}

    def defaults(self) -> list[str]:
        used = [name for name in ("cpu", "memory") if any(values_of(self._every, f"{name}_utilization_percent"))]
        names = [*(f"utilization-{name}" for name in dict.fromkeys([self.resource, *used])), "fragmentation", "nodes"]
        names += ["nodes-present"] if has_changing_nodes(self._every) else []
        names += ["pending"] if any(run.timeline["pending"].any() for run in self._every) else []
        return names + (["shares"] if any(len(run.shares) > 1 for run in self._every) else [])

    def _timeline(self, column: str, y_title: str, caption: str, choice: FigureChoice) -> Iterator[Figure]:
        """A run that ends earlier than others keeps its last state."""
        by_demand = (choice.x or (DEMAND if self._fills_up() else TIME)) == DEMAND
        if by_demand:
            end = max(float(self._demand(run)[-1]) for run in self._every)
            x_axis = linear_axis(f"Arrived {self._label} demand (% of capacity)", 0, end, tight=True)
            size = 1
        else:
            size, x_axis = self.time_axis()
        xs = np.linspace(0, x_axis.high, SAMPLES)

        def course(run: RunResult) -> Floats:
            return np.interp(
                xs * size, self._demand(run) if by_demand else run.timeline["time_s"], run.timeline[column]
            )

        lines = {
            name: band(self._plots.numbers[name], xs, list(map(course, each))) for name, each in self._runs.items()
        }
        title = f"{y_title.removesuffix(' (%)')} {'as demand arrives' if by_demand else 'over time'}"
        yield self.figure(choice, title, caption, (x_axis, y_title), lines, [] if by_demand else self.outages(size))

    def _shares(self, choice: FigureChoice) -> Iterator[Figure]:
        """One figure for each policy, all with the same axes."""
        size, x_axis = self.time_axis()
        times_s, groups = np.linspace(0, self._end_s, SAMPLES), self._tenant_groups()
        by_policy = {
            policy: {
                name: band(number, times_s / size, [_share(run, tenants, times_s) for run in each])
                for number, (name, tenants) in enumerate(groups.items())
            }
            for policy, each in self._runs.items()
        }
        highest = max((float(line.highs.max()) for lines in by_policy.values() for line in lines.values()), default=0)
        caption = f"The {self._label} requests of each tenant's running pods."
        for policy, lines in by_policy.items() if groups else ():
            named = replace(choice, name=f"{choice.name}-{policy}")
            axes, title = (x_axis, f"{self._label} share (% of capacity)"), f"Shares of tenants with {policy}"
            yield self.figure(named, title, caption, axes, lines, self.outages(size), highest)

    def figure(
        self,
        choice: FigureChoice,
        title: str,
        caption: str,
        axes: tuple[Axis, str],
        lines: dict[str, Line],
        outages: list[Range],
        highest: float = 0,
    ) -> Figure:
        highest = max(highest, 0 if "%" in axes[1] else 5, *(float(line.highs.max()) for line in lines.values()))
        if outages and self._experiment.failures:
            caption += " Nodes have failed during the gray periods."
        if outages and self._experiment.degradations:
            caption += " Periods with degraded pods are gray."
        y_axis = linear_axis(axes[1], 0, highest)
        figure = self._plots.lines(choice, title, caption, (axes[0], y_axis), lines, shaded=outages)
        return figure._replace(is_flat=not any(line.highs.any() for line in lines.values()))

    def time_axis(self) -> tuple[int, Axis]:
        size, unit = time_unit(self._end_s)
        return size, linear_axis(f"Time ({unit})", 0, self._end_s / size, tight=True)

    def outages(self, size: int) -> list[Range]:
        """The failures of nodes and the degradations of pods. Overlapping ones are one period."""
        events: list[Failure | Degradation] = [*self._experiment.failures, *self._experiment.degradations]
        periods: list[Range] = []
        for begin, end in sorted((each.at_s, min(each.until_s, self._end_s)) for each in events):
            if periods and begin <= periods[-1][1]:
                periods[-1] = periods[-1][0], max(end, periods[-1][1])
            elif begin < self._end_s:
                periods.append((begin, end))
        return [(begin / size, end / size) for begin, end in periods]

    def _fills_up(self) -> bool:
        """If pods only arrive, time means nothing."""
        grows = all(demand[0] < demand[-1] for demand in map(self._demand, self._every))
        return grows and is_filling(self._runs) and not self._experiment.failures and not self._experiment.services

    def _demand(self, run: RunResult) -> Floats:
        """The requests that have arrived by each time of the timeline, in percent of the capacity."""
        is_new = np.array([".restart-" not in name for name in run.pods["name"].tolist()], bool)
        totals = np.append(0, np.cumsum(run.pods[self._column] * is_new))
        arrived: Floats = totals[np.searchsorted(run.pods["submitted_s"], run.timeline["time_s"], "right")]
        return 100 * arrived / self._capacity

    def _tenant_groups(self) -> dict[str, list[str]]:
        """The tenants that used most have their own lines, and the others share one."""
        usage: defaultdict[str, float] = defaultdict(float)
        for run in self._every:
            for tenant, shares in run.shares.items():
                usage[tenant] += float(np.nansum(shares) * run.timeline["time_s"][-1])
        ranked = sorted(usage, key=lambda tenant: (-usage[tenant], tenant))
        own = ranked if len(ranked) <= TENANTS_MAX else ranked[: TENANTS_MAX - 1]
        rest = {f"next {len(ranked) - len(own)} tenants": ranked[len(own) :]} if len(own) < len(ranked) else {}
        return {tenant: [tenant] for tenant in sorted(own)} | rest


def _share(run: RunResult, tenants: list[str], times_s: Floats) -> Floats:
    own_s = run.timeline["time_s"]
    total = sum((run.shares[tenant] for tenant in tenants if tenant in run.shares), np.zeros(len(own_s)))
    shares: Floats = np.interp(times_s, own_s, total)
    return shares
