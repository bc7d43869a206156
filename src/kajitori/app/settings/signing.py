"""Loads a user's own CAs for signing certificates on request."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from kajitori.apiserver.authn.pki import Pair
from kajitori.apiserver.certificates.signer import CAs, check_ca
from kajitori.configuration.section import BadConfiguration, read_file
from kajitori.kit.errors import CommandError


def signing_cas(files: Mapping[str, tuple[Path, Path]] | None) -> CAs | None:
    """CAs by signer, from files of certificate and key. Raises CommandError for those that cannot sign now."""
    if files is None:
        return None
    for certificate, key in set(files.values()):
        try:
            check_ca(_read(certificate, key))
        except BadConfiguration as error:
            raise CommandError(str(error)) from error
        except ValueError as error:
            raise CommandError(f"{certificate} with {key} cannot sign certificates: {error}") from error
    return {signer: partial(_read, *pair) for signer, pair in files.items()}


def _read(certificate: Path, key: Path) -> Pair:
    return Pair(read_file(certificate), read_file(key))
