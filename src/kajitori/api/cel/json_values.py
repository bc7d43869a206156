"""Converts CEL values to JSON."""

import base64
from collections.abc import Mapping
from typing import Any

from kajitori.api.cel.times import duration_text, timestamp_text
from kajitori.api.cel.types import Type
from kajitori.api.cel.values import Duration, Opaque, Optional, Timestamp, UInt


def plain(value: Any) -> Any:
    """A value as JSON. An optional becomes its value or null, a uint an int, a time text."""
    if isinstance(value, Mapping):
        return {str(key): plain(each) for key, each in value.items()}
    if isinstance(value, list):
        return [plain(each) for each in value]
    match value:
        case Optional():
            return plain(value.value) if value.present else None
        case Timestamp():
            return timestamp_text(value)
        case Duration():
            return duration_text(value)
        case UInt():
            return int(value)
        case bytes():
            return base64.b64encode(value).decode()
        case Opaque() | Type():
            return str(value)
    return value
