"""Where a node's agent and runtime find their settings, such as registry mirrors, logins and seccomp profiles.

A node that hides the host's files from its pods still uses the host's settings, unless it has its own.
"""

import os
from pathlib import Path

from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node_files import MachineFiles
from kajitori.kubelet.plugins.paths import host_path, node_files


class NodeSettings:
    """Use an instance for one operation."""

    def __init__(self, config: KubeletConfig) -> None:
        self._config = config
        self._files = node_files(config)

    def locate(self, path: Path) -> Path:
        found = self._files.locate(path) if self._files else host_path(self._config, path)
        return path if self._falls_back(path) and not os.path.lexists(found) else found

    def entries(self, directory: Path) -> dict[str, Path]:
        names = set((self._files or MachineFiles()).entries(directory))
        if self._falls_back(directory):
            names.update(MachineFiles().entries(directory))
        return {name: self.locate(directory / name) for name in sorted(names)}

    def _falls_back(self, path: Path) -> bool:
        settings = self._config.files
        if settings is None or self._files is None:
            return False
        return settings.has_host_settings and not settings.shows_host and not self._files.mounted(path)
