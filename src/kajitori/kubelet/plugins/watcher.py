"""Registers each plugin that puts a socket into `plugins_registry`, and deregisters it when the socket is removed."""

import asyncio
import logging
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.inotify import DirectoryWatch
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.plugins.interface import CallFailed, Endpoint, Handler, Plugin, PluginRejected
from kajitori.kubelet.plugins.paths import REGISTRY, host_path

logger = logging.getLogger(__name__)

SERVICE = "/pluginregistration.Registration"
CALL_TIMEOUT_S = 10.0
RETRY = Backoff(initial_s=0.05, max_s=120.0)
"""Starts short, because a socket file exists a moment before its server listens."""
RESCAN_S = 5.0
"""The polling interval when inotify is unavailable."""

Identity = tuple[int, int]
"""Inode and modification time: a restarted plugin creates a new socket under the same name."""


def _connect(path: Path) -> Endpoint:
    from kajitori.kubelet.plugins.sockets import SocketEndpoint

    return SocketEndpoint(path)


class PluginWatcher:
    """Each socket has its own task, so a plugin that hangs delays no other."""

    def __init__(self, config: KubeletConfig, clock: Clock, connect: Callable[[Path], Endpoint] = _connect) -> None:
        self.handlers: dict[str, Handler] = {}
        """The handler for each plugin type. Add handlers before `run`."""
        self._config = config
        self._clock = clock
        self._connect = connect
        self._directory = config.root_dir / REGISTRY
        self._sockets: dict[Path, Identity] = {}
        self._changed: dict[Path, asyncio.Event] = {}

    async def run(self) -> None:
        """Runs until cancelled. Plugins then stay registered in the API, because the next agent finds them again."""
        async with asyncio.TaskGroup() as group:
            while True:
                try:
                    await self._watch(group)
                except OSError as error:
                    logger.warning("cannot watch %s: %s", self._directory, error)
                    self._update(_scan(self._directory)[1], group)
                    await self._clock.sleep(RESCAN_S)

    async def _watch(self, group: asyncio.TaskGroup) -> None:
        """Returns when the set of subdirectories has changed."""
        watched = _scan(self._directory)[0]
        with DirectoryWatch(*watched) as watch:
            while True:
                directories, sockets = _scan(self._directory)
                self._update(sockets, group)
                if directories != watched:
                    return
                await watch.wait()

    def _update(self, sockets: dict[Path, Identity], group: asyncio.TaskGroup) -> None:
        old, self._sockets = self._sockets, sockets
        for path in old.keys() | sockets.keys():
            if old.get(path) == sockets.get(path):
                continue
            if path in self._changed:
                self._changed[path].set()
            else:
                self._changed[path] = asyncio.Event()
                group.create_task(self._follow(path), name=f"plugin {path.name}")

    async def _follow(self, path: Path) -> None:
        """Keeps the registration in step with one socket file, for as long as there is one."""
        changed, failures = self._changed[path], 0
        while path in self._sockets:
            changed.clear()
            try:
                plugin = await self._register(path)
            except Exception as error:
                failures += 1
                is_expected = isinstance(error, CallFailed | PluginRejected)
                level = logging.DEBUG if isinstance(error, CallFailed) and failures < 4 else logging.WARNING
                logger.log(level, "cannot register the plugin at %s: %s", path, error, exc_info=not is_expected)
                identity, timer = self._sockets.get(path), self._clock.call_later(RETRY.delay_s(failures), changed.set)
                await changed.wait()
                timer.cancel()
                failures *= identity == self._sockets.get(path)
                continue
            failures = 0
            logger.info("registered %s %s", plugin.type, plugin.name)
            await changed.wait()
            await self._deregister(plugin)
        del self._changed[path]

    async def _register(self, path: Path) -> Plugin:
        from kajitori.kubelet.plugins.api import registration_pb2 as pb

        registrar = self._connect(path)

        async def notify(error: str) -> None:
            status = pb.RegistrationStatus(plugin_registered=not error, error=error)
            await registrar.call(
                f"{SERVICE}/NotifyRegistrationStatus", status, pb.RegistrationStatusResponse, CALL_TIMEOUT_S
            )

        info = await registrar.call(f"{SERVICE}/GetInfo", pb.InfoRequest(), pb.PluginInfo, CALL_TIMEOUT_S)
        address = info.endpoint.removeprefix("unix://")
        endpoint = self._connect(host_path(self._config, address)) if address else registrar
        plugin = Plugin(info.type, info.name, tuple(info.supported_versions), endpoint, path)
        try:
            if plugin.type not in self.handlers:
                raise PluginRejected(f"no handler registered for plugin type: {plugin.type} at socket {path}")
            await self.handlers[plugin.type].register(plugin)
        except (PluginRejected, CallFailed) as error:
            with suppress(CallFailed):
                await notify(f"RegisterPlugin error -- plugin registration failed with err: {error}")
            raise PluginRejected(str(error)) from error
        try:
            await notify("")
        except CallFailed:
            await self._deregister(plugin)
            raise
        return plugin

    async def _deregister(self, plugin: Plugin) -> None:
        try:
            await self.handlers[plugin.type].deregister(plugin)
        except Exception:
            logger.exception("cannot deregister %s %s", plugin.type, plugin.name)
        else:
            logger.info("deregistered %s %s", plugin.type, plugin.name)


def _scan(top: Path) -> tuple[list[Path], dict[Path, Identity]]:
    """The directories and the sockets at and below `top`. Names that start with a dot are ignored."""
    directories, sockets = [top], {}
    for directory in directories:
        with suppress(OSError):
            for name in sorted(os.listdir(directory)):  # noqa: PTH208 -- names are filtered first
                if name.startswith("."):
                    continue
                with suppress(OSError):
                    found = (directory / name).lstat()
                    if stat.S_ISDIR(found.st_mode):
                        directories.append(directory / name)
                    elif stat.S_ISSOCK(found.st_mode):
                        sockets[directory / name] = found.st_ino, found.st_mtime_ns
    return directories, sockets
