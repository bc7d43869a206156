"""Decides which node each pod runs on: `(cluster, pod, random) -> decision`, for all nodes at once, in arrays.

A pod passes through `queueing`, `feasibility`, `scoring`, `binding` and `results`. `core` is the synchronous scheduling
cycle around the pure function in `decide`, and `scheduler` connects it to an API server through `watches`. Plugins
(`framework`, `plugins`) read the cluster from `model`.
"""

from typing import TYPE_CHECKING

from kajitori.kit.exports import export_lazily

if TYPE_CHECKING:
    from kajitori.scheduler.decide import Profile as Profile
    from kajitori.scheduler.framework import Bind as Bind
    from kajitori.scheduler.framework import Filter as Filter
    from kajitori.scheduler.framework import NodeFilter as NodeFilter
    from kajitori.scheduler.framework import Permit as Permit
    from kajitori.scheduler.framework import PostBind as PostBind
    from kajitori.scheduler.framework import PostFilter as PostFilter
    from kajitori.scheduler.framework import PreBind as PreBind
    from kajitori.scheduler.framework import PreEnqueue as PreEnqueue
    from kajitori.scheduler.framework import QueueSort as QueueSort
    from kajitori.scheduler.framework import Reserve as Reserve
    from kajitori.scheduler.framework import Score as Score
    from kajitori.scheduler.framework import Tracker as Tracker
    from kajitori.scheduler.framework import Unschedulable as Unschedulable
    from kajitori.scheduler.scheduler import Scheduler as Scheduler

export_lazily(
    __name__,
    {
        ".framework": "PreEnqueue QueueSort Filter NodeFilter PostFilter Score "
        "Reserve Permit PreBind Bind PostBind Tracker Unschedulable",
        ".decide": "Profile",
        ".scheduler": "Scheduler",
    },
)
