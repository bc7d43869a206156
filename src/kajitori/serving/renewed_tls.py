"""A server TLS context that reloads its files, because certificates are renewed while a component runs."""

import ssl
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from kajitori.kit.reread import Reread


def renewed_context(files: Sequence[Path], make: Callable[[], ssl.SSLContext]) -> ssl.SSLContext:
    """Each handshake uses the context that `make` returns for the present files; open connections keep theirs. Raises
    what `make` raises now; later, files that cannot be used change nothing."""
    contexts, front = Reread(files, make), make()

    def choose(handshake: Any, _name: str | None, _front: ssl.SSLContext) -> None:
        handshake.context = contexts.current()

    front.sni_callback = choose
    return front
