"""The bundles of CAs that the API server trusts for clients."""

from pathlib import Path

from kajitori.api.values.pem import load_bundle
from kajitori.configuration.section import BadConfiguration, read_file


class Anchors:
    """The CAs in a PEM bundle. Raises ValueError if it has none. Without a bundle, no CA is trusted."""

    def __init__(self, pem: bytes | None) -> None:
        self.pem = pem or b""
        if pem is not None:
            load_bundle(pem)

    @staticmethod
    def read(path: Path | None) -> Anchors:
        """Reads a PEM bundle. Raises BadConfiguration."""
        try:
            return Anchors(read_file(path) if path else None)
        except ValueError as error:
            raise BadConfiguration(f"{path}: contains no PEM certificate ({error}): specify a CA bundle") from error

    def __or__(self, other: Anchors) -> Anchors:
        return Anchors(self.pem.rstrip() + b"\n" + other.pem)
