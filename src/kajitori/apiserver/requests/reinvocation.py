"""Reinvocation of mutating admission: the plugins that ask for it, and those that are due because of a later change.

Once something that is configured (a webhook, a policy) has changed the object, all mutating plugins run a second time,
and those of the configured that ask for it (`reinvocationPolicy: IfNeeded`) are called again, but only where the object
changed after their own call. None is called for the first time in the second round. Pure.
"""

from dataclasses import dataclass, field

import orjson

from kajitori.api.meta import Object


@dataclass(slots=True)
class ReinvocationState:
    """The state for webhooks or for policies. `eligible` were called and have `reinvocationPolicy: IfNeeded`; `due`
    are those after whose call the object has changed."""

    eligible: set[str] = field(default_factory=set)
    due: set[str] = field(default_factory=set)
    _state_after_round: bytes = b""

    def changed(self) -> None:
        """Something has changed the object."""
        self.due |= self.eligible
        self.eligible.clear()

    def begin(self, obj: Object | None) -> None:
        """The second round: what others did since the first one ended counts as a change too."""
        if state_of(obj) != self._state_after_round:
            self.changed()

    def end(self, obj: Object | None) -> None:
        self._state_after_round = state_of(obj)


@dataclass(slots=True)
class ReinvocationContext:
    """`again` asks for the second round; `ends_s` is the deadline of the request, on the monotonic clock.
    `mutators` names the webhooks and policies that changed the object."""

    again: bool = False
    second: bool = False
    ends_s: float = 0.0
    webhooks: ReinvocationState = field(default_factory=ReinvocationState)
    policies: ReinvocationState = field(default_factory=ReinvocationState)
    mutators: list[str] = field(default_factory=list)


def state_of(obj: Object | None) -> bytes:
    return orjson.dumps(obj, option=orjson.OPT_SORT_KEYS)
