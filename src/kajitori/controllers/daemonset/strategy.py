"""Reads a DaemonSet's update strategy. Pure."""

from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.controllers.replicas import resolve


class Limits(NamedTuple):
    """`maxUnavailable` and `maxSurge` as numbers of nodes. They are never both zero."""

    unavailable: int
    surge: int


def is_rolling(daemonset: Object) -> bool:
    """Whether the controller replaces outdated pods, and does not leave that to the user."""
    return ((daemonset["spec"].get("updateStrategy") or {}).get("type") or "RollingUpdate") == "RollingUpdate"


def limits_of(daemonset: Object, wanted: int) -> Limits:
    """The limits of a rolling update, if `wanted` nodes should have a pod."""
    rolling = (daemonset["spec"].get("updateStrategy") or {}).get("rollingUpdate") or {}
    unavailable = resolve(rolling.get("maxUnavailable", 1), wanted, up=True)
    surge = resolve(rolling.get("maxSurge", 0), wanted, up=True)
    if unavailable == 0 and surge == 0:
        unavailable = 1  # or the update could never replace a pod
    return Limits(unavailable, surge)


def surges(daemonset: Object) -> bool:
    """Whether an update starts a node's new pod beside the old one."""
    # A percentage is rounded up, so the result is the same for any positive number of nodes.
    return is_rolling(daemonset) and limits_of(daemonset, wanted=1).surge > 0
