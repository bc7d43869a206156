"""Envoy's working directory. Only root may read it, because it holds a private key."""

import json
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any

from kajitori.kit.files import replace_file
from kajitori.network.envoy.resources.certificates import certificate_resource
from kajitori.network.envoy.resources.listeners import FALLBACK_CERTIFICATE

logger = logging.getLogger(__name__)

_FALLBACK_FILE = "fallback.json"


def prepare(directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    directory.chmod(0o700)


def fallback_certificate(directory: Path, make: Callable[[], tuple[bytes, bytes]]) -> dict[str, Any]:
    """The certificate for names without one, made once, so that Envoy keeps it when a new agent comes."""
    file = directory / _FALLBACK_FILE
    try:
        chain, key = json.loads(file.read_text())
    except OSError, ValueError:
        chain, key = (pem.decode() for pem in make())
        try:
            replace_file(file, json.dumps([chain, key]).encode())
        except OSError as error:
            logger.warning("cannot save the fallback certificate, so it changes at the next start: %s", error)
    return certificate_resource(FALLBACK_CERTIFICATE, chain.encode(), key.encode())
