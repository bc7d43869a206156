"""Host names and wildcards. "" stands for every host; `*.example.com` for all names below example.com, however deep."""

from collections.abc import Iterable

EVERY = ""


def covers(pattern: str, host: str) -> bool:
    """Whether every name that `host` stands for is also one of `pattern`."""
    if pattern in (EVERY, host):
        return True
    return pattern.startswith("*.") and host.removeprefix("*").endswith(pattern[1:]) and host != EVERY


def common(one: str, other: str) -> str | None:
    """The hosts that two patterns have in common; None without any."""
    if covers(one, other):
        return other
    return one if covers(other, one) else None


def common_hosts(listener: str, hosts: Iterable[str]) -> tuple[str, ...]:
    """The hosts of a route that a listener serves; a route without hosts takes those of the listener."""
    wanted = [host.lower() for host in hosts]
    if not wanted:
        return (listener,)
    return tuple(dict.fromkeys(found for host in wanted if (found := common(listener, host)) is not None))


def specificity(host: str) -> tuple[bool, int]:
    """Greater for a host that is to be matched first."""
    return bool(host) and not host.startswith("*"), len(host)
