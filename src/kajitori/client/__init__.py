"""The API client: requests, informers, events and leader election.

Other packages use `interface`. `verbs` translates it into requests over a `wire`, and `http` is the TLS client. `cache`
and `informer` keep objects in memory, `events` records events, and `leader` implements leader election.
"""

from typing import TYPE_CHECKING

from kajitori.kit.exports import export_lazily

if TYPE_CHECKING:
    from kajitori.client.blocking import ApiFailure as ApiFailure
    from kajitori.client.blocking import BlockingClient as BlockingClient
    from kajitori.client.http import HttpClient as HttpClient
    from kajitori.client.informer import Informer as Informer
    from kajitori.client.informer import without_managers as without_managers
    from kajitori.client.interface import Disconnected as Disconnected
    from kajitori.client.interface import PatchType as PatchType
    from kajitori.client.kubeconfig import read_kubeconfig as read_kubeconfig
    from kajitori.client.leader import LeaderElection as LeaderElection
    from kajitori.client.leader import LeadershipLost as LeadershipLost
    from kajitori.kit.clock import Clock as Clock
    from kajitori.kit.clock import SystemClock as SystemClock

export_lazily(
    __name__,
    {
        ".http": "HttpClient",
        ".blocking": "BlockingClient ApiFailure",
        ".kubeconfig": "read_kubeconfig",
        ".leader": "LeaderElection LeadershipLost",
        ".informer": "Informer without_managers",
        ".interface": "Disconnected PatchType",
        "kajitori.kit.clock": "Clock SystemClock",
    },
)
