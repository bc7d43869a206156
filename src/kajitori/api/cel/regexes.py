"""Regular expressions in CEL: a malformed pattern is an error of the expression."""

from typing import Any

from kajitori.api.cel.errors import EvaluationError
from kajitori.api.values import regexes


def compiled(pattern: str) -> Any:
    """The compiled pattern. Raises EvaluationError if it is malformed."""
    try:
        return regexes.compiled(pattern)
    except regexes.BadPattern as error:
        raise EvaluationError(str(error)) from None


def matches(text: str, pattern: str) -> bool:
    return compiled(pattern).search(text) is not None
