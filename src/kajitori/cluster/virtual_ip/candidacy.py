"""Decides how strongly this server competes for the virtual IP. Pure.

Health raises a server's priority, but is no condition: without a quorum, some server still serves the Ingress.

VRRP cannot elect one holder among servers that are cut off from each other, so each side has one. Only a holder whose
API server is ready, and so has a quorum, keeps announcing the address with ARP. Clients therefore turn to that one,
and a server without a quorum that hears it gives the address up.
"""

import math
from dataclasses import dataclass

ANNOUNCE_S = 1.0
"""The holder repeats its announcement also because the kernel of a frozen server still responds to ARP."""
STAND_BY_S = 5.0
"""How long a server without a quorum stays out of the election after it has heard an announcement."""
STANDS_BY = -254
"""The score at which keepalived gives the address up, and leaves the election."""


@dataclass(slots=True)
class Candidacy:
    """Times are those of the monotonic clock."""

    serves_api: bool = False
    serves_ingress: bool = False
    heard_holder_s: float = -math.inf
    """When another server last announced the address."""

    def score(self, now_s: float) -> int:
        """The number that keepalived adds to this server's priority."""
        if not self.serves_api and now_s - self.heard_holder_s < STAND_BY_S:
            return STANDS_BY
        return 100 * self.serves_api + 50 * self.serves_ingress
