"""The measured usage of nodes and pods, for scheduler plugins."""

import numpy as np

from kajitori.scheduler.framework import Cluster, Tracker
from kajitori.sim.demand.model import Demand
from kajitori.sim.demand.series import Floats


class Usage(Tracker):
    """What `kubectl top` would show, for plugins that declare `trackers = (Usage,)`. CPU is the mean of the last 10 s,
    so a pod that was just placed does not count yet. Outside the laboratory, nothing is measured."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.demand: Demand | None = None
        """The model that the run provides.

        :meta private:
        """

    @property
    def cpu(self) -> Floats:
        """The thousandths of a core in use on each node."""
        return 1000 * self._by_node("cpu")

    @property
    def memory(self) -> Floats:
        """The bytes in use on each node."""
        return self._by_node("memory")

    def cpu_of(self, uid: str) -> float:
        """The thousandths of a core that a pod uses; 0 if it does not run."""
        return 1000 * self.demand.cpu_of(uid) if self.demand else 0.0

    def _by_node(self, resource: str) -> Floats:
        names = self.cluster.nodes.names
        if self.demand is None:
            return np.zeros(len(names))
        sums = self.demand.by_node(getattr(self.demand.usage(), resource))
        return sums[[self.demand.node_numbers.get(name, 0) for name in names]]
