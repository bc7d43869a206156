"""The idle supervisor of release d4ccf4ad imports this file after an upgrade, and calls `main`.

It must be a file: that process has its own release's `kajitori` package loaded, and so lacks `kajitori.aliases`.
"""

from kajitori.cluster.supervisor.program import main

__all__ = ["main"]
