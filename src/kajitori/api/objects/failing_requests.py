"""The events with which the built-in proxy reports that the requests of an Ingress or a route fail."""

import re

FAILING, RECOVERED = "RequestsFailing", "RequestsRecovered"
_MESSAGE = re.compile(
    r"(?:most )?requests for Service (?P<service>\S+) (?:get the status (?P<status>\d+)|succeed again)"
)


def describe_failing(service: str, status: str) -> str:
    return f"most requests for Service {service} get the status {status}"


def describe_recovered(service: str) -> str:
    return f"requests for Service {service} succeed again"


def parse_report(message: str) -> tuple[str, str] | None:
    """Return the Service and the status of such an event. The status is empty after a recovery."""
    match = _MESSAGE.fullmatch(message)
    return (match["service"], match["status"] or "") if match else None
