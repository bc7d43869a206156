"""Rotates a CA in steps, so that every component can catch up between them.

1. `begin`: a new CA exists and is trusted beside the old one, which still signs.
2. `switch`: the new one signs, and the old one is still trusted.
3. `finish`: the old one is trusted no longer.

`NAME.crt` is a bundle whose first certificate belongs to `NAME.key`. Every step may be interrupted and repeated. The
old CA also signs the new one's key (`NAME-cross.crt`), so that clients that know only the old one continue to trust
servers. The replaced key stands in `NAME-before.key` until the last step.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from enum import IntEnum
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from kajitori.apiserver.authn.pki import Pair, common_name, create_ca, cross_signed
from kajitori.apiserver.authn.pki_files import read_pair, write_pair, write_secret
from kajitori.apiserver.authn.token_keys import TokenKeys


class Step(IntEnum):
    DONE = 0
    """One CA is trusted, and signs."""
    TRUSTED = 1
    """The new CA is trusted too."""
    SIGNING = 2
    """The new CA signs."""


@dataclass(frozen=True, slots=True)
class Rotation:
    """The rotation of the CA in `directory`/`name`.crt."""

    directory: Path
    name: str

    def step(self) -> Step:
        """A server that only followed the first step cannot continue the rotation, as it has no key of the new CA."""
        if self._new() is not None:
            return Step.TRUSTED
        return Step.SIGNING if self._has_switched() else Step.DONE

    def _has_switched(self) -> bool:
        """Whether the first CA was vouched for by one that is still trusted."""
        first, *others = self._bundle()
        try:
            cross = x509.load_pem_x509_certificate(self._path("-cross.crt").read_bytes())
        except FileNotFoundError:
            return False
        return cross.subject == first.subject and cross.issuer in {other.subject for other in others}

    def begin(self, now_s: float) -> None:
        """An interrupted rotation is resumed."""
        new = self._new()
        if new is None:
            name = common_name(self._bundle()[0]).partition(" since ")[0]
            new = create_ca(f"{name} since {datetime.fromtimestamp(now_s, UTC):%Y-%m-%d %H:%M:%S}", now_s)
            write_pair(self._path("-next"), new)
        self._write(*self._bundle(), _first(new))

    def switch(self, now_s: float) -> None:
        new, old = self._new(), read_pair(self._path())
        if new is None or old is None:
            return
        if self._bundle()[0] != _first(new):
            write_secret(self._path("-cross.crt"), cross_signed(old, new.certificate, now_s), mode=0o644)
            self._write(_first(new), *self._bundle())
        self.complete()

    def complete(self) -> None:
        """End a `switch` that was interrupted after it had written the certificate and before it wrote the key."""
        new, key = self._new(), self._path(".key")
        if new is not None and self._bundle()[0] == _first(new):
            if (old := key.read_bytes()) != new.key:
                write_secret(self._path("-before.key"), old)
                write_secret(key, new.key)
            for suffix in (".key", ".crt"):
                self._path(f"-next{suffix}").unlink(missing_ok=True)
        before = self._path("-before.key")
        if before.exists() and len(self._bundle()) == 1:
            before.unlink()

    def finish(self) -> None:
        self._write(self._bundle()[0])
        self.complete()

    def _new(self) -> Pair | None:
        return read_pair(self._path("-next"))

    def _path(self, ending: str = "") -> Path:
        return self.directory / f"{self.name}{ending}"

    def _bundle(self) -> list[x509.Certificate]:
        return x509.load_pem_x509_certificates(self._path(".crt").read_bytes())

    def _write(self, *certificates: x509.Certificate) -> None:
        unique = dict.fromkeys(found.public_bytes(serialization.Encoding.PEM) for found in certificates)
        if (content := b"".join(unique)) != self._path(".crt").read_bytes():
            write_secret(self._path(".crt"), content, mode=0o644)


STORE_CA = "etcd/ca"
"""That of the cluster's embedded etcd; other clusters have none."""
CAS = ("ca", "front-proxy-ca", STORE_CA)
SHARED_FILES = (
    *(f"{name}{ending}" for name in CAS for ending in ("-cross.crt", ".crt", ".key")),
    *("sa.pub", "sa.key"),
)
"""The files that all servers of a cluster have alike; `-cross.crt` exists only after a `switch`. Each key stands behind
that by which others trust it."""


def rotations(directory: Path) -> tuple[Rotation, ...]:
    """Those of all CAs that the cluster has."""
    return tuple(Rotation(directory, name) for name in CAS if (directory / f"{name}.crt").exists())


def settle(directory: Path, now_s: float) -> None:
    """End interrupted switches, without which the files do not fit together, and forget keys without valid tokens."""
    for rotation in rotations(directory):
        rotation.complete()
    TokenKeys(directory).forget_ended(now_s)


def _first(pair: Pair) -> x509.Certificate:
    return x509.load_pem_x509_certificate(pair.certificate)
