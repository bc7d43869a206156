"""A cache for results computed from texts that come from outside."""

from collections.abc import Callable
from functools import lru_cache, wraps


def text_cache[T](entries_max: int, length_max: int) -> Callable[[Callable[[str], T]], Callable[[str], T]]:
    """Keep the results for the most recently used texts. Longer texts are computed again each time: anybody can send
    them, and they must not fill the memory. Errors are not kept."""

    def decorate(function: Callable[[str], T]) -> Callable[[str], T]:
        kept = lru_cache(maxsize=entries_max)(function)

        @wraps(function)
        def call_cached(text: str) -> T:
            return kept(text) if len(text) <= length_max else function(text)

        return call_cached

    return decorate
