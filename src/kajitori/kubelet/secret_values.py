"""Secrets' values: they travel as base64, and are bytes, because a password may be in any encoding.

In environment variables, which are strings, bytes that are not UTF-8 are kept as lone surrogates (PEP 383), like file
names in Python; `variable_bytes` returns exactly the original bytes.
"""

import base64


def decode_secret(value: str) -> bytes:
    return base64.b64decode(value)


def variable_text(value: bytes) -> str:
    return value.decode(errors="surrogateescape")


def variable_bytes(text: str) -> bytes:
    return text.encode(errors="surrogateescape")
