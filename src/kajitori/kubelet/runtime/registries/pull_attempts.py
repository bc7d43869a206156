"""The logins with which a node tries to pull an image, in order. Pure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain, islice

from kajitori.kubelet.runtime.credentials import Credential, Places
from kajitori.kubelet.runtime.registries.model import Registries, logins_for

_REDIRECT_TARGETS_MAX = 3


def plan_attempts(
    repository: str,
    registries: Registries,
    secrets: Sequence[Places],
    own: Places,
    provided: Places,
    *,
    containerd_has_logins: bool,
) -> list[Credential | None]:
    """In the order of the hosts, so that a mirror that needs a login is not skipped. With None, containerd sends the
    logins of its own configuration, if it can have any. Raises BadRegistry."""
    endpoints = registries.endpoints(repository.partition("/")[0])
    attempts: list[Credential | None] = []
    for endpoint in endpoints:
        attempts += logins_for(endpoint, repository, secrets, own, provided)
        if configured := logins_for(endpoint, repository, (), registries.logins):
            attempts += [None] if containerd_has_logins else configured

    # containerd compares a login's host with the host after a redirect, so a bound login does not get there.
    hosts = {each.host for each in endpoints}
    if len(hosts) == 1:  # there is no mirror to keep the login from
        attempts = [each and replace(each, server="") for each in attempts]
    else:
        of_registry = logins_for(endpoints[-1], repository, secrets, own, provided)
        targets = _same_login_elsewhere(of_registry, list(chain(*secrets, own, provided)), hosts)
        attempts += islice(targets, _REDIRECT_TARGETS_MAX)
    return list(dict.fromkeys(attempts)) or [None]


def _same_login_elsewhere(logins: Sequence[Credential], places: Places, hosts: set[str]) -> Iterator[Credential]:
    """The logins, bound to each further host for which their Secret or file lists them."""
    unbound = {replace(each, server="") for each in logins}
    for place, login in places:
        host = place.partition("/")[0]
        if login in unbound and host not in hosts and "*" not in host:
            yield replace(login, server=host)
