"""A cache of encoded responses, invalidated when an object that they depend on changes."""

import math
from collections import OrderedDict
from collections.abc import Hashable

from kajitori.api.meta import ObjectKey
from kajitori.network.dns.metrics import kind_name, rcode_name
from kajitori.network.dns.wire import with_ttl

Scope = ObjectKey | str
"""The Service on whose objects alone a response depends, or one of these two."""
EVERYTHING, NOTHING = "everything", "nothing"
Version = tuple[int, int]


class Ready:
    """A response as bytes without its id, in each rotation of its addresses, so that clients spread.

    For a response from outside, `places` are the positions of its TTLs, which count down.
    """

    __slots__ = ("expires_s", "kind", "places", "rcode", "scope", "turn", "variants")

    def __init__(
        self, kind: int, variants: list[bytes], expires_s: float, scope: Scope, places: tuple[int, ...] = ()
    ) -> None:
        self.variants = variants
        self.expires_s = expires_s
        self.scope = scope
        self.places = places
        self.turn = 0
        self.kind = kind_name(kind)
        self.rcode = rcode_name(b"\0\0" + variants[0])

    def next(self, id_: bytes, now_s: float) -> bytes:
        self.turn = (self.turn + 1) % len(self.variants)
        answer = id_ + self.variants[self.turn]
        return with_ttl(answer, self.places, math.ceil(self.expires_s - now_s)) if self.places else answer


class ReadyAnswers:
    """Keeps a bounded number; the oldest are evicted."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._found: OrderedDict[Hashable, Ready] = OrderedDict()
        self._by_scope: dict[Scope, set[Hashable]] = {}
        self.version: Version = (0, 0)
        """Changes with the owner's rules, and with the cluster's objects."""
        self.get = self._found.get

    def __len__(self) -> int:
        return len(self._found)

    def keep(self, question: Hashable, ready: Ready, since: Version) -> None:
        """`since` is the version when the work on this response began: what has changed since then may spoil it."""
        rules, objects = self.version
        if since[0] != rules or (since[1] != objects and ready.scope != NOTHING):
            return
        self._drop(question)
        self._found[question] = ready
        self._by_scope.setdefault(ready.scope, set()).add(question)
        while len(self._found) > self._limit:
            self._drop(next(iter(self._found)))

    def forget(self, service: ObjectKey | None) -> None:
        """Objects of this Service have changed, or, without one, others on which responses may depend."""
        self.version = self.version[0], self.version[1] + 1
        scopes: list[Scope] = [EVERYTHING, service] if service else [each for each in self._by_scope if each != NOTHING]
        for scope in scopes:
            for question in tuple(self._by_scope.get(scope, ())):
                self._drop(question)

    def clear(self) -> None:
        self.version = self.version[0] + 1, self.version[1]
        self._found.clear()
        self._by_scope.clear()

    def _drop(self, question: Hashable) -> None:
        ready = self._found.pop(question, None)
        if ready is not None:
            same = self._by_scope[ready.scope]
            same.discard(question)
            if not same:
                del self._by_scope[ready.scope]
