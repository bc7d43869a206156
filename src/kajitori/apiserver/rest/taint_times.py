"""The time of a DeviceTaintRule's taint, from which tolerations count."""

from kajitori.api.meta import Object
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.hooks import RestHooks
from kajitori.kit.clock import Clock


class TaintRuleHooks(RestHooks):
    """A taint is dated when it has no time, and again when its effect changes and the client leaves the time alone."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock

    def settle(self, obj: Object, old: Object | None) -> None:
        taint = obj.setdefault("spec", {}).setdefault("taint", {})
        before = old["spec"]["taint"] if old else {}
        is_outdated = taint.get("effect") != before.get("effect") and taint.get("timeAdded") == before.get("timeAdded")
        if is_outdated or not taint.get("timeAdded"):
            taint["timeAdded"] = timestamp(self._clock.now())
