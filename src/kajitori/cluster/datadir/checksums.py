"""Marks a file of settings as a default, so that an upgrade can replace it unless its owner has edited it."""

import hashlib


def with_checksum(content: bytes) -> bytes:
    """Add a first line, a comment in YAML, with the checksum of the others."""
    return f"# Checksum of the default: {hashlib.sha256(content).hexdigest()}\n".encode() + content


def is_unedited(content: bytes) -> bool:
    return content == with_checksum(content.partition(b"\n")[2])
