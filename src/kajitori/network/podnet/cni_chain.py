"""Passes the node's CNI directories on to the runtime, so that it calls the plugins that installers have chained.

Pods see these directories as /etc/cni/net.d and /opt/cni/bin. A plugin runs on the machine, where those paths are the
host's, so the runtime gets a copy of the configuration in which such paths lead to the node's own files.
"""

import json
import logging
import os
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.kit.clock import Clock
from kajitori.kit.files import replace_file
from kajitori.kit.inotify import DirectoryWatch
from kajitori.network.podnet.cni import CONFLIST, is_own_plugin, plugins_of

logger = logging.getLogger(__name__)

RETRY_S = 1.0
CONFIG_BYTES_MAX = 1 << 20
_SUFFIXES = (".conflist", ".conf", ".json")
_NODE_PATHS = ("/etc/", "/opt/", "/run/", "/var/")
"""The beginnings of the settings that are taken for paths."""


class InvalidConfig(Exception):
    """The message names the file and the reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CniChainConfig:
    conf_dir: Path
    """The node's /etc/cni/net.d."""
    bin_dir: Path
    """The node's /opt/cni/bin, from which the runtime starts plugins."""
    runtime_conf_dir: Path
    installed: Path
    """The machine's directory of plugins."""
    locate: Callable[[str], Path]
    """Returns the machine's path for a path of the node."""


class CniChain:
    def __init__(self, config: CniChainConfig, clock: Clock, report: Callable[[str], None]) -> None:
        """`report` is called once for each invalid configuration. The runtime then keeps the last valid one."""
        self._config = config
        self._clock = clock
        self._report = report
        self._reported = ""

    async def run(self) -> None:
        """Runs until cancelled. It polls only if the user has no inotify instance left. Raises OSError."""
        while True:
            await self.sync()  # creates the directory, and is the poll if it cannot be watched
            with suppress(OSError), DirectoryWatch(self._config.conf_dir) as watch:
                while self._config.conf_dir.is_dir():
                    await self.sync()  # also before the first event: a file may have changed before the watch began
                    await watch.wait()
            await self._clock.sleep(RETRY_S)

    async def sync(self) -> None:
        """Raises OSError."""
        self._config.conf_dir.mkdir(parents=True, exist_ok=True)
        link_plugins(self._config.installed, self._config.bin_dir)
        if problem := self._publish():
            await self._clock.sleep(RETRY_S)  # an installer may be writing the file in place
            problem = self._publish()
        if problem and problem != self._reported:
            logger.warning("%s", problem)
            self._report(problem)
        self._reported = problem

    def _publish(self) -> str:
        """Give the runtime the first configuration, as it would choose itself. Returns why that is not possible."""
        config = self._config
        files = sorted(path for path in config.conf_dir.iterdir() if path.suffix in _SUFFIXES and path.is_file())
        if not files:
            return ""
        try:
            document = read_config(files[0])
        except InvalidConfig as error:
            return f"{error}: correct or delete that file; until then, new pods use the last valid configuration"
        plugins = [each if is_own_plugin(each) else _translate(each, config.locate) for each in document["plugins"]]
        text = json.dumps(document | {"plugins": plugins}, indent=2) + "\n"
        target = config.runtime_conf_dir / CONFLIST
        is_private = target.exists() and not target.stat().st_mode & 0o077
        if not is_private or target.read_text(errors="replace") != text:
            replace_file(target, text.encode())
        return ""


def link_plugins(installed: Path, bin_dir: Path) -> None:
    """Link the machine's plugins into the node's directory, unless an installer has put its own there."""
    bin_dir.mkdir(parents=True, exist_ok=True)
    for plugin in installed.iterdir():
        link = bin_dir / plugin.name
        if link.is_symlink() and not link.exists():  # the machine's plugins have moved
            link.unlink()
        if not os.path.lexists(link):
            link.symlink_to(plugin)


def read_config(file: Path) -> dict[str, Any]:
    """The file as a configuration list, also if it has a single plugin. Raises InvalidConfig."""
    name = f"the CNI configuration /etc/cni/net.d/{file.name}"
    try:
        with file.open("rb") as opened:
            content = opened.read(CONFIG_BYTES_MAX + 1)
        if len(content) > CONFIG_BYTES_MAX:
            raise InvalidConfig(f"{name} is larger than {CONFIG_BYTES_MAX} bytes")
        document = json.loads(content)
    except (OSError, ValueError, RecursionError) as error:
        raise InvalidConfig(f"{name} cannot be read ({error})") from error
    if file.suffix != ".conflist" and isinstance(document, dict):
        document = {"cniVersion": document.get("cniVersion", ""), "name": document.get("name"), "plugins": [document]}
    if not plugins_of(document) or not isinstance(document.get("name"), str):
        raise InvalidConfig(f"{name} needs a `name`, and plugins that each have a `type`")
    return dict(document)


def _translate(setting: Any, locate: Callable[[str], Path]) -> Any:
    """A plugin's settings with the machine's paths for those whose directory the node has."""
    if isinstance(setting, dict):
        return {key: _translate(value, locate) for key, value in setting.items()}
    if isinstance(setting, list):
        return [_translate(each, locate) for each in setting]
    if isinstance(setting, str) and setting.startswith(_NODE_PATHS):
        with suppress(OSError, ValueError):
            if (found := locate(setting)) != Path(setting) and found.parent.is_dir():
                return str(found)
    return setting
