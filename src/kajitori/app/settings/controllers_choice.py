"""Those options of the controllers that concern the API server too, because it runs some of these controllers."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.well_known import SIGNER_CLIENT, SIGNER_KUBELET_CLIENT, SIGNER_KUBELET_SERVING
from kajitori.cluster.datadir.flags import Flags
from kajitori.configuration.section import BadConfiguration
from kajitori.controllers.names import IN_API_SERVER, Choice, UnknownController

SIGNERS = {
    "kubelet-serving": SIGNER_KUBELET_SERVING,
    "kubelet-client": SIGNER_KUBELET_CLIENT,
    "kube-apiserver-client": SIGNER_CLIENT,
}
"""The signers, by the part of the option names that stands for them."""
_YEAR_S = 365 * 86400.0


@dataclass(frozen=True, slots=True)
class ServerLoops:
    others_do: frozenset[str]
    """Controllers of the API server, by its own names, that it must not run."""
    signing_s: int
    """The longest lifetime of a certificate that it signs, in seconds."""
    cas: Mapping[str, tuple[Path, Path]] | None = None
    """Maps each signer to its certificate and key; None means the cluster's own CA."""


def choice_of(flags: Flags) -> Choice:
    """Raises BadConfiguration."""
    words = flags.list("controllers") or ("*",)
    if not flags.flag("allocate-node-cidrs", True):
        words = ("-node-ipam-controller", *words)
    try:
        return Choice(words)
    except UnknownController as error:
        raise BadConfiguration(f"--controllers: {error}") from error


def server_loops(arguments: Sequence[str]) -> ServerLoops:
    """Raises BadConfiguration."""
    flags = Flags(arguments)
    choice = choice_of(flags)
    others = frozenset(own for name, own in IN_API_SERVER.items() if not choice.runs(name))
    return ServerLoops(others, int(flags.seconds("cluster-signing-duration", _YEAR_S)), _cas(flags))


def _cas(flags: Flags) -> Mapping[str, tuple[Path, Path]] | None:
    """One CA for all signers, or one for each; a signer without one is then left to another process."""
    found = {signer: pair for part, signer in SIGNERS.items() if (pair := _pair(flags, f"cluster-signing-{part}-"))}
    whole = _pair(flags, "cluster-signing-")
    if whole and found:
        raise BadConfiguration("--cluster-signing-cert-file: cannot be combined with the flags for individual signers")
    return dict.fromkeys(SIGNERS.values(), whole) if whole else found or None


def _pair(flags: Flags, stem: str) -> tuple[Path, Path] | None:
    names = f"{stem}cert-file", f"{stem}key-file"
    flags.only_with(names[0], names[1])
    flags.only_with(names[1], names[0])
    certificate, key = (flags.path(name) for name in names)
    return (certificate, key) if certificate and key else None
