"""Jobs whose pods have an index each: the limits of such Jobs, and the indexes that decide about their success."""

from kajitori.api.field_errors import InOrder, invalid, required, too_long, too_many
from kajitori.api.meta import Object
from kajitori.api.validation.checks import Errors, each, not_negative, optional_one_of
from kajitori.api.values.job_indexes import index_ranges

_PARALLELISM_MAX = _FAILED_MAX = _MANY = 100_000
_OF_MANY_MAX = 10_000
"""The parallelism, and the number of failed indexes, of a Job with more than `_MANY` completions."""
_INDEXES_BYTES_MAX = 64 * 1024
_RULES_MAX = 20
_ABOUT_INDEXES = ("completions", "parallelism", "backoffLimitPerIndex", "maxFailedIndexes", "successPolicy")


def changes_indexes(spec: Object, stored: Object | None) -> bool:
    """Whether the rules about indexes apply. A stored Job stays valid while it keeps its indexes."""
    return stored is None or any(spec.get(name) != stored.get(name) for name in _ABOUT_INDEXES)


def completion_mode(path: str, spec: Object) -> Errors:
    mode = spec.get("completionMode")
    yield from optional_one_of(f"{path}.completionMode", mode, ("NonIndexed", "Indexed"))
    if mode == "Indexed":
        if spec.get("completions") is None:
            yield required(f"{path}.completions", "when completion mode is Indexed")
        if (spec.get("parallelism") or 0) > _PARALLELISM_MAX:
            detail = f"must be less than or equal to {_PARALLELISM_MAX} when completion mode is Indexed"
            yield invalid(f"{path}.parallelism", spec["parallelism"], detail)
    elif mode in (None, "NonIndexed"):
        for name in ("backoffLimitPerIndex", "maxFailedIndexes"):
            if spec.get(name) is not None:
                yield invalid(f"{path}.{name}", spec[name], "requires indexed completion mode")


def index_limits(path: str, spec: Object) -> Errors:
    per_index, most = spec.get("backoffLimitPerIndex"), spec.get("maxFailedIndexes")
    completions, parallelism = spec.get("completions") or 0, spec.get("parallelism") or 0
    at = f"{path}.maxFailedIndexes"
    if most is not None and per_index is None:
        yield required(f"{path}.backoffLimitPerIndex", "when maxFailedIndexes is specified")
    if spec.get("completionMode") != "Indexed":
        return
    if most is not None and spec.get("completions") is not None and most > completions:
        yield invalid(at, most, "must be less than or equal to completions")
    if most is not None and most > _FAILED_MAX:
        yield invalid(at, most, f"must be less than or equal to {_FAILED_MAX}")
    if per_index is None or completions <= _MANY:
        return
    detail = f"when completions are above {_MANY} and used with backoff limit per index"
    if most is None:
        yield required(at, f"must be specified when completions is above {_MANY}")
    if parallelism > _OF_MANY_MAX:
        yield invalid(f"{path}.parallelism", parallelism, f"must be less than or equal to {_OF_MANY_MAX} {detail}")
    if most is not None and most > _OF_MANY_MAX:
        yield invalid(at, most, f"must be less than or equal to {_OF_MANY_MAX} {detail}")


def success_policy(path: str, policy: Object, spec: Object, stored: Object | None) -> Errors:
    if spec.get("completionMode") != "Indexed":
        rules = policy.get("rules")
        shown = rules and [
            InOrder(SucceededIndexes=rule.get("succeededIndexes"), SucceededCount=rule.get("succeededCount"))
            for rule in rules
        ]
        yield invalid(path, InOrder(Rules=shown), "requires indexed completion mode")
        return
    rules = policy.get("rules") or ()
    if not rules:
        yield required(f"{path}.rules", "at least one rules must be specified when the successPolicy is specified")
    if len(rules) > _RULES_MAX:
        yield too_many(f"{path}.rules", len(rules), _RULES_MAX)
    for rule, at in each(policy, "rules", path):
        count, indexes = rule.get("succeededCount"), rule.get("succeededIndexes")
        if count is None and indexes is None:
            yield required(at, "at least one of succeededCount or succeededIndexes must be specified")
        completions, total = spec.get("completions") or 0, None
        if indexes is not None and changes_indexes(spec, stored):
            if len(indexes) > _INDEXES_BYTES_MAX:
                yield too_long(f"{at}.succeededIndexes", indexes, _INDEXES_BYTES_MAX)
            try:
                total = sum(map(len, index_ranges(indexes, completions)))
            except ValueError as error:
                total = 0
                yield invalid(f"{at}.succeededIndexes", indexes, f"error parsing succeededIndexes: {error}")
        yield from not_negative(f"{at}.succeededCount", count)
        if count is not None and count > completions:
            detail = f"must be less than or equal to {completions} (the number of specified completions)"
            yield invalid(f"{at}.succeededCount", count, detail)
        if count is not None and total is not None and count > total:
            whose = "the number of indexes in the specified succeededIndexes field"
            yield invalid(f"{at}.succeededCount", count, f"must be less than or equal to {total} ({whose})")
