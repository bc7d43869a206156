"""The component `keepalived`: runs that program, and reports this server's health to it."""

import asyncio
import logging
import math
import subprocess
from collections.abc import Iterable
from contextlib import closing, suppress

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.client.servers import host_and_port
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.access import access_of
from kajitori.cluster.datadir.known_servers import KnownServers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.etcd.member import other_servers
from kajitori.cluster.host.port_probe import accepts
from kajitori.cluster.host.readiness import notify_ready
from kajitori.cluster.virtual_ip.arp import Segment
from kajitori.cluster.virtual_ip.candidacy import ANNOUNCE_S, STANDS_BY, Candidacy
from kajitori.cluster.virtual_ip.keepalived import configuration, find_interface, find_program, is_held_here
from kajitori.kit.clock import Clock, SystemClock, within
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.services import run_until
from kajitori.kit.system import signals
from kajitori.kit.upgrades import wait_for_upgrade
from kajitori.network.errors import NetworkError
from kajitori.network.family import IPV4
from kajitori.network.kernel.command import run

CHECK_S, ADDRESS_CHECK_S = 0.5, 10.0
_LOOPBACK = "127.0.0.1"

logger = logging.getLogger("kajitori.keepalived")


async def run_keepalived(options: ComponentOptions, stopping: asyncio.Event) -> None:
    """Raises CommandError when keepalived ends by itself, or needs another configuration."""
    layout, clock = Layout(options.data_dir), SystemClock()
    record = require_record(layout)
    interface = find_interface(record)
    servers = KnownServers(access_of(options, record.node_names[0]), clock)
    files = [layout.keepalived(suffix) for suffix in ("conf", "score", "pid", "vrrp-pid")]
    config, score, pid, vrrp_pid = files
    candidate = _Candidate(layout, record, interface, servers, clock)
    replace_file(score, b"0\n")
    candidate.configure(other_servers(layout, record))
    process = await asyncio.create_subprocess_exec(
        *("setpriv", "--pdeathsig", "TERM", "--", find_program(), "--vrrp", "--dont-fork", "--dont-respawn"),
        *("--log-console", "--no-syslog", f"--use-file={config}", f"--pid={pid}", f"--vrrp_pid={vrrp_pid}"),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    try:
        duties = (candidate.check_health(), candidate.compete(), candidate.follow_peers(process))
        await run_until(
            stopping, _forward_log(process), *duties, _watch_address(layout, record, clock), _watch_program(clock)
        )
    except* CommandError as failures:
        raise failures.exceptions[0] from None
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.wait()
        with suppress(NetworkError):  # only a keepalived that was killed leaves it
            await run("ip", "address", "delete", f"{record.virtual_ip}/32", "dev", interface)
        for file in files:
            file.unlink(missing_ok=True)
        await servers.close()


async def _watch_program(clock: Clock) -> None:
    await wait_for_upgrade(find_program(), clock)
    raise CommandError("another version of keepalived was installed; restarting it")


async def _forward_log(process: asyncio.subprocess.Process) -> None:
    assert process.stdout is not None
    async for line in process.stdout:
        logger.info("%s", line.decode(errors="replace").split(": ", 1)[-1].strip())
    raise CommandError(f"keepalived exited with code {await process.wait()}: see `kajitori logs keepalived`")


class _Candidate:
    """Gives keepalived this server's score and its peers, and announces the address."""

    def __init__(
        self, layout: Layout, record: ClusterRecord, interface: str, servers: KnownServers, clock: Clock
    ) -> None:
        self._layout = layout
        self._record = record
        self._interface = interface
        self._servers = servers
        self._clock = clock
        self._own_server = f"{_LOOPBACK}:{record.port}"
        self._candidacy = Candidacy()
        self._peers: set[str] = set()
        self._has_rival = asyncio.Event()
        self._score = 0
        self._announced_s = -math.inf

    def configure(self, servers: Iterable[str]) -> None:
        """Writes keepalived's configuration for these other servers, each as HOST:PORT."""
        self._peers = self._peers_among(servers)
        text = configuration(self._record, self._interface, self._layout.keepalived("score"), self._peers)
        replace_file(self._layout.keepalived("conf"), text.encode())

    def _peers_among(self, servers: Iterable[str]) -> set[str]:
        hosts = {host_and_port(server)[0] for server in servers}
        return set(filter(IPV4.is_address, hosts)) - {self._record.address, self._record.virtual_ip, _LOOPBACK}

    async def follow_peers(self, keepalived: asyncio.subprocess.Process) -> None:
        """Reloads keepalived when a server has joined or moved."""
        while True:
            with suppress(TimeoutError):
                await within(self._clock, ADDRESS_CHECK_S, self._has_rival.wait())
            servers = other_servers(self._layout, self._record)
            if self._has_rival.is_set():  # it may have joined so recently that no file lists it
                with suppress(StatusError, Disconnected):
                    servers += await self._servers.listed(self._own_server)
                self._has_rival.clear()
            # A peer that has left does no harm, while losing the last one would repeat the election.
            if not self._peers_among(servers) <= self._peers:
                self.configure(servers)
                logger.info("the other servers are %s", ", ".join(sorted(self._peers)))
                keepalived.send_signal(signals.SIGHUP)

    async def check_health(self) -> None:
        """Runs beside `compete`, because an API server without a quorum takes seconds to respond."""
        record, candidacy = self._record, self._candidacy
        has_ingress = "ingress" not in record.disable
        while True:
            serves_api = await self._servers.is_ready(self._own_server)
            serves_ingress = has_ingress and await accepts(_LOOPBACK, record.http_port, self._clock)
            if (serves_api, serves_ingress) != (candidacy.serves_api, candidacy.serves_ingress):
                logger.info("the API server is ready: %s; the Ingress listens: %s", serves_api, serves_ingress)
            candidacy.serves_api, candidacy.serves_ingress = serves_api, serves_ingress
            await self._clock.sleep(CHECK_S)

    async def compete(self) -> None:
        while True:
            # The socket fails while the interface is down, and for good if that is created again.
            with suppress(OSError), closing(Segment(self._interface)) as segment:
                while True:
                    self._listen_and_announce(segment)
                    self._write_score()
                    await self._clock.sleep(CHECK_S)
            self._write_score()
            await self._clock.sleep(CHECK_S)

    def _listen_and_announce(self, segment: Segment) -> None:
        now_s = self._clock.monotonic()
        rivals = [claim for claim in segment.read_claims() if claim.address == self._record.virtual_ip]
        if any(claim.is_announcement for claim in rivals):
            self._candidacy.heard_holder_s = now_s
        is_due = bool(rivals) or now_s - self._announced_s >= ANNOUNCE_S
        if is_due and self._candidacy.serves_api and is_held_here(self._record):
            segment.announce(self._record.virtual_ip)
            self._announced_s = now_s
            # The others now stand by for this server. If it also did for an earlier holder, a loss of the quorum would
            # leave the address without any.
            self._candidacy.heard_holder_s = -math.inf
            if rivals:
                self._has_rival.set()

    def _write_score(self) -> None:
        score = self._candidacy.score(self._clock.monotonic())
        if score != self._score:
            if score == STANDS_BY:
                logger.info("leaving the virtual IP to a server whose API server is ready")
            replace_file(self._layout.keepalived("score"), f"{score}\n".encode())
            self._score = score


async def _watch_address(layout: Layout, record: ClusterRecord, clock: Clock) -> None:
    while not await accepts(record.virtual_ip, record.port, clock):
        await clock.sleep(CHECK_S)
    notify_ready()
    while require_record(layout).address == record.address:
        await clock.sleep(ADDRESS_CHECK_S)
    raise CommandError("this machine's IP changed; restarting keepalived")
