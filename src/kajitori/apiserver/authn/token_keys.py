"""The keys of service account tokens as files: `sa.key` signs, and all keys in `sa.pub` verify.

They are replaced in the steps of `rotation`. A key that no longer signs still verifies until its last token has
expired; the line `Until: TIME` before it in `sa.pub` says when that is.
"""

import re
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.serialization import load_pem_public_key

from kajitori.api.times import parse_timestamp, timestamp
from kajitori.apiserver.authn.keyring import SigningKey, VerifyingKey, read_signing_key, read_verifying_keys
from kajitori.apiserver.authn.pki import create_signing_key, public_key
from kajitori.apiserver.authn.pki_files import write_secret

TOKEN_LIFE_S = 366 * 86400.0
"""The longest life of a token that ends: those of pods are accepted for a year."""
_KEY = re.compile(rb"(?:^Until: (\S+)\n)?(^-----BEGIN .*?^-----END [^\n]*\n?)", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True, slots=True)
class TokenKeys:
    directory: Path

    @property
    def files(self) -> tuple[Path, Path]:
        return self._signing, self._verifying

    @property
    def _signing(self) -> Path:
        return self.directory / "sa.key"

    @property
    def _verifying(self) -> Path:
        return self.directory / "sa.pub"

    @property
    def _next(self) -> Path:
        return self.directory / "sa-next.key"

    def signing(self) -> SigningKey:
        """Raises BadConfiguration."""
        return read_signing_key(self._signing)

    def verifying(self) -> list[VerifyingKey]:
        """Raises BadConfiguration."""
        return read_verifying_keys(self._verifying) if self._verifying.exists() else []

    def replaced(self) -> frozenset[str]:
        """The ids of keys that were replaced, and verify until their last token has ended."""
        known = self._known().items()
        return frozenset(VerifyingKey(load_pem_public_key(pem)).id for pem, until_s in known if until_s is not None)

    def begin(self) -> None:
        if not self._next.exists():
            write_secret(self._next, create_signing_key())
        self._write({**self._known(), public_key(self._next.read_bytes()): None})

    def switch(self, now_s: float) -> None:
        if not self._next.exists():
            return
        old, new = public_key(self._signing.read_bytes()), self._next.read_bytes()
        if old != public_key(new):
            self._write({public_key(new): None, **self._known(), old: now_s + TOKEN_LIFE_S})
            write_secret(self._signing, new)
        self._next.unlink()

    def forget_next(self) -> None:
        """Drop the next key: another server's signs instead."""
        self._next.unlink(missing_ok=True)

    def forget_ended(self, now_s: float) -> None:
        """Drop keys whose last token has ended."""
        known = self._known()
        kept = {key: until_s for key, until_s in known.items() if until_s is None or until_s > now_s}
        if kept != known:
            self._write(kept)

    def _known(self) -> dict[bytes, float | None]:
        """The keys in PEM, and when they may be forgotten."""
        found = _KEY.findall(self._verifying.read_bytes() if self._verifying.exists() else b"")
        return {pem: parse_timestamp(until.decode()) if until else None for until, pem in found}

    def _write(self, keys: dict[bytes, float | None]) -> None:
        lines = (b"Until: %b\n" % timestamp(until_s).encode() if until_s else b"" for until_s in keys.values())
        write_secret(self._verifying, b"".join(line + key for line, key in zip(lines, keys, strict=True)), mode=0o644)
