"""The gRPC channel to an etcd cluster: one member at a time, with failover when it does not respond."""

import asyncio
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

from kajitori.kit.reread import Reread
from kajitori.kit.rpc import NO_PROXY, grpc
from kajitori.storage.interface import CannotOpen

DEFAULT_PREFIX = "/kajitori"
CALL_TIMEOUT_S = 10.0
CALLS_MAX = 256
"""Calls at the same time. Further ones wait here, where the wait does not count towards the timeout of a call."""
KEEPALIVE_S = 6.0
"""etcd rejects clients that ping more often than every 5 s, unless configured otherwise."""
CONNECT_TIMEOUT_S = 20.0
"""How long a connection may take to open, as in upstream."""
_OPTIONS = (
    NO_PROXY,
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_send_message_length", -1),
    # A silent watch shows no data for hours, and its member must be noticed when it stops responding.
    ("grpc.http2.max_pings_without_data", 0),
    # A member that comes back is found again soon; gRPC's own maximum is two minutes.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 2_000),
)


@dataclass(frozen=True, slots=True)
class EtcdAddress:
    """The members, key prefix and TLS files of an etcd cluster.

    Its URL is `etcd://host:port,host:port[/prefix][?ca=FILE&cert=FILE&key=FILE]`. TLS is used when any of the files is
    given. Without `ca`, the system's CAs are trusted.
    """

    members: tuple[str, ...]
    prefix: str = DEFAULT_PREFIX
    ca: str = ""
    certificate: str = ""
    key: str = ""
    keepalive_s: float = KEEPALIVE_S
    """How long a connection may be silent before it is pinged. The response may take half as long again."""

    @classmethod
    def parse(cls, url: str) -> EtcdAddress:
        """Parse an `etcd://` URL. Raises CannotOpen."""
        # Parsed by hand: urllib rejects several members when one of them is an IPv6 address.
        scheme, _, rest = url.partition("://")
        rest, _, query = rest.partition("?")
        hosts, _, path = rest.partition("/")
        members = tuple(member for member in hosts.split(",") if member)
        all_have_ports = all(member.rpartition(":")[2].isdigit() for member in members)
        if scheme != "etcd" or not members or not all_have_ports:
            raise CannotOpen(f"store {url!r}: not an etcd address; use etcd://host:port,host:port")
        settings = {name: values[-1] for name, values in parse_qs(query).items()}
        if unknown := settings.keys() - {"ca", "cert", "key", "keepalive"}:
            raise CannotOpen(f"store {url!r}: unknown setting {min(unknown)!r}; choose from ca, cert and key")
        prefix = f"/{path.rstrip('/')}" if path.rstrip("/") else DEFAULT_PREFIX
        keepalive_s = float(settings.get("keepalive", KEEPALIVE_S))
        return cls(
            members, prefix, settings.get("ca", ""), settings.get("cert", ""), settings.get("key", ""), keepalive_s
        )


class Members:
    """Holds a gRPC channel to each etcd member, and knows to which one (`chosen`) requests currently go.

    The first member is the preferred one, called "home": after a failover, requests return to it once it responds.
    """

    def __init__(self, address: EtcdAddress) -> None:
        self.all = address.members
        files = [Path(file) for file in (address.ca, address.certificate, address.key) if file]
        self._files = Reread(files, lambda: _credentials(address))
        self._credentials = self._files.current()
        self._options = (*_OPTIONS, *_timeout_options(address.keepalive_s))
        self._channels: dict[str, grpc.aio.Channel] = {}
        self._chosen = 0
        self._call_slots = asyncio.Semaphore(CALLS_MAX)

    @property
    def secured(self) -> bool:
        return self._credentials is not None

    @property
    def chosen(self) -> str:
        return self.all[self._chosen]

    @property
    def at_home(self) -> bool:
        return self._chosen == 0

    def turn_from(self, member: str, to: str = "") -> None:
        """Switch from `member` to `to`, by default the next one.

        This does nothing if `member` is no longer the chosen one: two failed requests must not skip a healthy member.
        """
        if member == self.chosen:
            following = (self._chosen + 1) % len(self.all)
            self._chosen = self.all.index(to) if to in self.all else following

    def return_home(self) -> None:
        self._chosen = 0

    def know(self, members: Sequence[str]) -> None:
        """Replace the list of member addresses. The preferred member stays first in it.

        Requests keep going to the chosen member if it is still listed, and otherwise to the preferred one.
        """
        chosen = self.chosen
        preferred = self.all[0]
        self.all = (preferred, *(member for member in members if member != preferred))
        self._chosen = self.all.index(chosen) if chosen in self.all else 0

    def renewed(self) -> tuple[grpc.aio.Channel, ...]:
        """Reload certificates whose files have changed, and return the channels that still use the old ones.

        The caller closes them when their calls have ended.
        """
        if (credentials := self._files.current()) is self._credentials:
            return ()
        self._credentials = credentials
        earlier, self._channels = tuple(self._channels.values()), {}
        return earlier

    def channel(self, member: str = "") -> grpc.aio.Channel:
        """Return the gRPC channel to a member, by default the chosen one. It is opened at its first use."""
        member = member or self.chosen
        if member not in self._channels:
            if self._credentials is None:
                self._channels[member] = grpc.aio.insecure_channel(member, options=self._options)
            else:
                self._channels[member] = grpc.aio.secure_channel(member, self._credentials, options=self._options)
        return self._channels[member]

    async def call[T](
        self, method: str, request: Any, response: Callable[[bytes], T], timeout_s: float = CALL_TIMEOUT_S
    ) -> T:
        """One call to the chosen member. Raises grpc.aio.AioRpcError."""
        async with self._call_slots:
            return await self.call_to(self.chosen, method, request, response, timeout_s)

    async def call_to[T](
        self, member: str, method: str, request: Any, response: Callable[[bytes], T], timeout_s: float
    ) -> T:
        stub = self.channel(member).unary_unary(
            method, request_serializer=type(request).SerializeToString, response_deserializer=response
        )
        return await stub(request, timeout=timeout_s)  # type: ignore[no-any-return]

    async def close(self) -> None:
        """Close all channels, after their running calls have finished."""
        for channel in self._channels.values():
            await channel.close(grace=CALL_TIMEOUT_S)


def _timeout_options(keepalive_s: float) -> list[tuple[str, int]]:
    """gRPC's options for the time limits of a connection. Two of them do not mean what their names say."""
    seconds = {
        # The connect timeout. It does not lengthen the pause between attempts.
        "grpc.min_reconnect_backoff_ms": CONNECT_TIMEOUT_S,
        "grpc.keepalive_time_ms": keepalive_s,
        # TCP_USER_TIMEOUT: how long the peer's kernel may leave data unacknowledged. It does not limit a ping.
        "grpc.keepalive_timeout_ms": keepalive_s / 2,
        # Nearly as long as a call, because on a slow link the response to a ping queues behind a large list.
        "grpc.http2.ping_timeout_ms": keepalive_s * 1.5,
    }
    return [(name, int(value * 1000)) for name, value in seconds.items()]


class UnusableFile(CannotOpen, ValueError):
    """A file for TLS is missing or does not fit the others, perhaps because they are just being replaced."""


def _credentials(address: EtcdAddress) -> Any:
    """gRPC's credentials from the address's TLS files; None if it has none. Raises UnusableFile."""
    if not (address.ca or address.certificate or address.key):
        return None
    if bool(address.certificate) != bool(address.key):
        raise UnusableFile("the etcd connection needs a certificate and its key: specify both, or neither")
    ca, key, certificate = (_read(path) for path in (address.ca, address.key, address.certificate))
    if address.certificate:
        _reject_mismatch(address.certificate, address.key)
    return grpc.ssl_channel_credentials(ca, key, certificate)


def _reject_mismatch(certificate: str, key: str) -> None:
    """Raise UnusableFile if the key does not belong to the certificate. Other faults are left to gRPC."""
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(certificate, key, password="")
    except (ssl.SSLError, ValueError) as error:
        if getattr(error, "reason", "") == "KEY_VALUES_MISMATCH":
            raise UnusableFile(f"{certificate} and {key} do not match: specify a matching pair") from error


def _read(path: str) -> bytes | None:
    try:
        return Path(path).read_bytes() if path else None
    except OSError as error:
        raise UnusableFile(f"{path}: {error.strerror}: specify a readable file for the etcd connection") from error


UNREACHABLE: Sequence[grpc.StatusCode] = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
