"""The format of a backup: a gzip-compressed tar archive, whose CRC covers all members.

    pki/, settings/, store.db               only from a server
    saved-volumes/NAME/files/NUMBER         a tar archive of the volume, in pieces
    saved-volumes/NAME/removed/NUMBER       if it changed meanwhile: paths to delete, each with a final NUL
    saved-volumes/NAME/changes/NUMBER       and a tar archive to extract after that
    cluster.json                            the record, with the fields below

A member's header has its size, so only pieces let a volume be written as it is read. The record comes last: an archive
without it is incomplete, and the pieces of a volume that it does not list are those of a failed copy.
"""

from dataclasses import dataclass

VOLUMES_DIRECTORY = "saved-volumes"
FILES, REMOVED, CHANGES = "files", "removed", "changes"

VOLUMES_FIELD = "saved_volumes"
"""Each `SavedVolume`, by its name."""
MARK_FIELD = "volume_mark"
CLAIMS_FIELD = "volume_claims"
"""The claim of each saved volume."""
HISTORY_FIELD = "claim_history"
"""The directories that these claims have used."""
DISK_FIELD = "volumes_disk"
"""The place of the volumes, and the mount point of its disk."""

PIECE_BYTES = 1 << 20


@dataclass(frozen=True, slots=True)
class SavedVolume:
    disk_bytes: int
    entries: int
    is_image: bool
    """Whether it has an enforced size."""
