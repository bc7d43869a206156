"""A registered plugin, the connection to it, and the handler for each plugin type."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

CSI_PLUGIN, DRA_PLUGIN, DEVICE_PLUGIN = "CSIPlugin", "DRAPlugin", "DevicePlugin"


class CallFailed(Exception):
    """A gRPC call failed. `code` is the status code as Go spells it, such as `DeadlineExceeded`."""

    def __init__(self, code: str, description: str) -> None:
        super().__init__(f"rpc error: code = {code} desc = {description}")
        self.code = code
        self.description = description


class PluginRejected(Exception):
    """A handler does not accept a plugin. The message is sent to the plugin."""


class Endpoint(Protocol):
    """A plugin's gRPC server. `method` is a full path such as `/csi.v1.Node/NodeGetInfo`."""

    async def call[Response](self, method: str, request: Any, response: type[Response], timeout_s: float) -> Response:
        """Raises CallFailed."""

    def stream[Response](self, method: str, request: Any, response: type[Response]) -> AsyncIterator[Response]:
        """The messages of a server-side stream. Raises CallFailed."""


@dataclass(frozen=True, slots=True)
class Plugin:
    type: str
    name: str
    versions: tuple[str, ...]
    endpoint: Endpoint
    socket: Path
    """The registration socket. It identifies the instance: during a rolling update, two plugins have the same name."""


class Handler(Protocol):
    async def register(self, plugin: Plugin) -> None:
        """Raises PluginRejected or CallFailed; the registration is then retried with back-off."""

    async def deregister(self, plugin: Plugin) -> None:
        """Called once for each successful `register`, when the registration socket is removed or replaced."""
