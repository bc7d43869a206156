"""Runs the expressions that are too costly for the event loop in threads, one at a time for each namespace."""

from collections import Counter
from collections.abc import Callable

from kajitori.kit.computation import compute
from kajitori.kit.shares import SharedSlots


class CostlyExpressions:
    """Two run at most, because each thread competes with the event loop for the GIL. The seats of priority and
    fairness bound the number of those that wait."""

    def __init__(self) -> None:
        self._threads = SharedSlots(each=1, spare=1)
        self._unfinished: Counter[tuple[str, str]] = Counter()

    def has(self, namespace: str, source: str) -> bool:
        """Whether the expression is proving costly in this namespace, so that a try on the event loop is a waste."""
        return (namespace, source) in self._unfinished

    async def run[T](self, namespace: str, source: str, evaluate: Callable[[], T]) -> T:
        self._unfinished[namespace, source] += 1
        try:
            await self._threads.acquire(namespace)
            try:
                return await compute(evaluate)
            finally:
                self._threads.release(namespace)
        finally:
            self._unfinished -= Counter([(namespace, source)])
