"""The former names of `kajitori.testing.pool`, kept for existing test suites."""

from kajitori.testing.pool import CHAOS_RULES, Cluster, ClusterPool, Condition

__all__ = ["BAD_DAY", "Cluster", "Condition", "Nursery"]

BAD_DAY = CHAOS_RULES
Nursery = ClusterPool
