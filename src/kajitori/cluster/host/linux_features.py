"""Rejects the features that need Linux on other systems, with one line that says what to use."""

from kajitori.kit.errors import CommandError
from kajitori.kit.system.support import linux_alternative


def require_linux(feature: str, otherwise: str = "") -> None:
    """`otherwise` is a way that works on this system. Raises CommandError."""
    if alternative := linux_alternative():
        raise CommandError(f"{feature} needs Linux: {alternative}{f', or {otherwise}' if otherwise else ''}")
