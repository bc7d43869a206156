"""Which requests Envoy sends again, for Ingresses and Gateways alike.

The policy stands in the cluster, because Envoy reads many routes again when one changes.
"""

from dataclasses import dataclass
from typing import Any

Resource = dict[str, Any]

ATTEMPTS = 4
ATTEMPTS_MAX = 100
_NOT_RECEIVED = "connect-failure,refused-stream,reset-before-request"
"""The failures after which no pod has seen the request."""
_PREVIOUS_HOSTS = "type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate"
_BACKOFF_MS = 25
_BACKOFF_GROWTH_MAX = 10
_IDEMPOTENT = {"name": ":method", "string_match": {"safe_regex": {"regex": "GET|HEAD|OPTIONS|PUT|DELETE"}}}
_REPEAT = {"header": {"key": "x-envoy-retry-on", "value": "reset"}, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}
"""Adds to the policy of the cluster. Envoy does not pass it on."""


@dataclass(frozen=True, slots=True)
class Retry:
    """Retries that a route asks for: after a broken connection, a timeout or one of `codes`, with any method."""

    attempts: int = ATTEMPTS
    codes: tuple[int, ...] = ()
    backoff_ms: int = 0
    """The mean wait before the first retry; 0 for the default."""


def retry_policy(retry: Retry | None) -> Resource:
    """An envoy.config.route.v3.RetryPolicy. Each attempt prefers a pod that has not been tried."""
    # Envoy waits for a random time below the interval.
    interval_ms = 2 * retry.backoff_ms if retry and retry.backoff_ms else _BACKOFF_MS
    policy: Resource = {
        "retry_on": _NOT_RECEIVED,
        "num_retries": retry.attempts if retry else ATTEMPTS,
        "retry_back_off": {
            "base_interval": f"{interval_ms / 1000}s",
            "max_interval": f"{interval_ms * _BACKOFF_GROWTH_MAX / 1000}s",
        },
        "retry_host_predicate": [{"name": "previous_hosts", "typed_config": {"@type": _PREVIOUS_HOSTS}}],
        "host_selection_retry_max_attempts": 5,
    }
    if retry:
        policy["retry_on"] += ",reset,retriable-status-codes"
        policy["retriable_status_codes"] = list(retry.codes)
    return policy


def with_repetition(route: Resource) -> list[Resource]:
    """A route to a backend, preceded by a copy for requests that may be repeated (RFC 9110, 9.2.2). Those are sent
    again even if a pod closes their connection. A filter that tested the method would slow every request by 5%."""
    match = {**route["match"], "headers": [*route["match"].get("headers", ()), _IDEMPOTENT]}
    headers = [*route.get("request_headers_to_add", ()), _REPEAT]
    return [{**route, "match": match, "request_headers_to_add": headers}, route]
