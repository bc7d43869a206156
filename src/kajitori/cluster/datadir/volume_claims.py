"""The claim to which each volume's data belongs, kept beside that data, so that it outlives the objects.

Claims are `NAMESPACE/NAME`, by the name of the volume's directory.
"""

import json
import os
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

from kajitori.cluster.datadir.layout import VOLUME_CLAIMS, Layout
from kajitori.cluster.datadir.volume_inventory import read_volume_list
from kajitori.kit.files import replace_file


def known_claims(layout: Layout) -> dict[str, str]:
    """Return the claims that the disk or the nodes' list names. Raises OSError."""
    listed = {Path(each.path).name: each.claim for each in read_volume_list(layout) if each.claim}
    return read_claims(layout.volumes) | listed


def read_claims(directory: Path) -> dict[str, str]:
    """Return the claims of a copy of the volumes; none if their file is missing or damaged."""
    try:
        return decode_claims(json.loads((directory / VOLUME_CLAIMS).read_bytes()))
    except OSError, ValueError:
        return {}


def decode_claims(document: object) -> dict[str, str]:
    return {str(name): str(claim) for name, claim in document.items()} if isinstance(document, dict) else {}


def write_claims(directory: Path, claims: Mapping[str, str], arriving: Collection[str] = ()) -> None:
    """Record the claims of the volumes that are in this copy, or are `arriving` there."""
    present = {name: claim for name, claim in claims.items() if name in arriving or os.path.lexists(directory / name)}
    if present != read_claims(directory):
        with suppress(OSError):  # a full or read-only disk must not stop the work that may repair it
            replace_file(
                directory / VOLUME_CLAIMS, json.dumps(present, indent=1, sort_keys=True).encode(), durable=True
            )
