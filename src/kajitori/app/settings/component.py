"""Reads the options of `app/flags/component.py`: the port for health and metrics, and leader election."""

import logging
from collections.abc import Collection, Sequence
from pathlib import Path

from kajitori.app.wiring.leader_election import LeaseSettings
from kajitori.app.wiring.status_port import PortSettings
from kajitori.client.leader import LeaseTiming
from kajitori.cluster.datadir.flags import Flags
from kajitori.configuration.section import BadConfiguration
from kajitori.serving.guard import OPEN_PATHS

log = logging.getLogger("kajitori.app")


def warn_of_ignored_flags(arguments: Sequence[str], without_effect: Collection[str]) -> None:
    given = {argument.removeprefix("--").partition("=")[0] for argument in arguments}
    if useless := sorted(given.intersection(without_effect)):
        log.warning("ignored flags: %s", ", ".join(f"--{name}" for name in useless))


def port_of(flags: Flags, port: int) -> PortSettings:
    """Raises BadConfiguration."""
    flags.only_with("tls-cert-file", "tls-private-key-file")
    flags.only_with("tls-private-key-file", "tls-cert-file")
    return PortSettings(
        port=flags.number("secure-port", port),
        address=flags.text("bind-address"),
        certificate=_file(flags, "tls-cert-file"),
        key=_file(flags, "tls-private-key-file"),
        client_cas=_file(flags, "client-ca-file"),
        open_paths=flags.list("authorization-always-allow-paths") or OPEN_PATHS,
    )


def _file(flags: Flags, name: str) -> Path | None:
    path = flags.path(name)
    if path is not None and not path.is_file():
        raise BadConfiguration(f"--{name} {path}: there is no such file")
    return path


def lease_of(flags: Flags, usual: LeaseSettings) -> LeaseSettings:
    """Raises BadConfiguration."""
    try:
        timing = LeaseTiming(
            int(flags.seconds("leader-elect-lease-duration", usual.timing.duration_s)),
            flags.seconds("leader-elect-renew-deadline", usual.timing.renew_s),
            flags.seconds("leader-elect-retry-period", usual.timing.retry_s),
        )
    except ValueError as error:
        raise BadConfiguration(f"--leader-elect-*: {error}") from error
    return LeaseSettings(
        flags.text("leader-elect-resource-name", usual.name),
        flags.text("leader-elect-resource-namespace", usual.namespace),
        timing,
    )
