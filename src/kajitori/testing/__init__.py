"""Clusters and fixtures for tests of operators.

`pool` creates clusters that any program can reach, and `fixtures` provides them to pytest. In the test's process,
`simulated` runs a complete cluster in virtual time.
"""

from typing import TYPE_CHECKING

from kajitori.kit.exports import export_lazily

if TYPE_CHECKING:
    from kajitori.kit.clock import VirtualClock as VirtualClock
    from kajitori.testing.observed import Fault as Fault
    from kajitori.testing.observed import RecordedRequest as RecordedRequest
    from kajitori.testing.observed import UnusedFaultWarning as UnusedFaultWarning
    from kajitori.testing.pool import CHAOS_RULES as CHAOS_RULES
    from kajitori.testing.pool import Cluster as Cluster
    from kajitori.testing.pool import ClusterPool as ClusterPool
    from kajitori.testing.pool import Condition as Condition
    from kajitori.testing.simulated import SimulatedCluster as SimulatedCluster
    from kajitori.testing.simulated import simulated_cluster as simulated_cluster

export_lazily(
    __name__,
    {
        ".pool": "ClusterPool Cluster Condition CHAOS_RULES",
        ".observed": "Fault RecordedRequest UnusedFaultWarning",
        ".simulated": "simulated_cluster SimulatedCluster",
        "kajitori.kit.clock": "VirtualClock",
    },
)
