"""Several etcd members on this machine's loopback, without root, for `kajitori test --etcd`.

They accept only certificates of a CA that is made for them, and end with this process, also if it is killed.
"""

import asyncio
import shutil
import signal
import subprocess
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.apiserver.authn import pki, pki_files
from kajitori.apiserver.discovery.etcd_members import member_handlers
from kajitori.apiserver.requests.types import Handler
from kajitori.cluster.datadir.failure import last_words
from kajitori.cluster.etcd.member import LOOPBACK
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.ports import reserve_ports
from kajitori.kit.system.processes import end_with_parent
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.etcd_raft import RaftState

START_S, POLL_S = 60.0, 0.1
_SETTINGS = {
    "max-request-bytes": 8 << 20,
    # Slower than on servers, so that an election can be followed by eye.
    "heartbeat-interval": 200,
    "election-timeout": 2000,
    "logger": "zap",
    "log-outputs": "stderr",
}


class LocalMembers:
    def __init__(self, program: str, folder: Path, ports: Iterable[tuple[int, int]], clock: Clock) -> None:
        """`ports` are each member's ports for clients and for peers."""
        self._program, self._folder, self._clock = program, folder, clock
        self._ports = {f"etcd-{number}": pair for number, pair in enumerate(ports, 1)}
        self._processes: dict[str, asyncio.subprocess.Process] = {}
        self._changing = asyncio.Lock()
        folder.mkdir(mode=0o700)
        ca = pki_files.ensure_ca(folder, "ca", "etcd-ca", clock.now())
        pki_files.write_pair(folder / "member", pki.issue_peer(ca, "etcd", (LOOPBACK,), clock.now()))
        self._files = [str(folder / name) for name in ("ca.crt", "member.crt", "member.key")]
        addresses = tuple(f"{LOOPBACK}:{client}" for client, _ in self._ports.values())
        ca_file, certificate, key = self._files
        self.storage = EtcdStorage(EtcdAddress(addresses, ca=ca_file, certificate=certificate, key=key), clock)
        self._raft = RaftState(self.storage.calls.members)

    def path_handlers(self) -> Mapping[str, Handler]:
        return member_handlers(self._raft.read, {"start": self.start, "stop": self.stop})

    async def start(self, name: str) -> None:
        """Raises NotFound."""
        self._check(name)
        async with self._changing:
            if name in self._processes and self._processes[name].returncode is None:
                return
            with self._log(name).open("wb") as log:
                self._processes[name] = await asyncio.create_subprocess_exec(
                    *self._command(name),
                    env={},  # etcd reads its options from ETCD_* too
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,  # Ctrl-C is for the user's command
                    preexec_fn=partial(end_with_parent, signal.SIGKILL),
                )

    async def stop(self, name: str) -> None:
        """Kills the member: on SIGTERM, a leader would hand over without an election timeout. Raises NotFound."""
        self._check(name)
        async with self._changing:
            if process := self._processes.pop(name, None):
                with suppress(ProcessLookupError):
                    process.kill()
                await process.wait()

    async def start_all(self) -> None:
        """Returns when all members follow one leader. Raises CommandError."""
        for name in self._ports:
            await self.start(name)
        until_s = self._clock.monotonic() + START_S
        while not (found := (await self._raft.read())["members"]) or not all(each["leader"] for each in found):
            ended = [name for name, process in self._processes.items() if process.returncode is not None]
            if ended or self._clock.monotonic() > until_s:
                name = (ended or list(self._ports))[0]
                raise CommandError(f"--etcd: the member {name} does not start: {last_words(self._log(name))}")
            await self._clock.sleep(POLL_S)

    async def close_without_quorum(self) -> None:
        """Lets a cluster end at once, whose requests would otherwise wait for their timeouts."""
        if not (await self._raft.read())["quorum"]:
            await self.close()

    async def close(self) -> None:
        """Calls that wait for a quorum end when the members do."""
        await asyncio.gather(self.storage.close(), *map(self.stop, self._ports))

    def _check(self, name: str) -> None:
        if name not in self._ports:
            raise NotFound(f"there is no etcd member {name!r}: choose from {', '.join(self._ports)}")

    def _log(self, name: str) -> Path:
        return self._folder / f"{name}.log"

    def _command(self, name: str) -> list[str]:
        client, peer = map(_url, self._ports[name])
        files = dict(zip(("trusted-ca-file", "cert-file", "key-file"), self._files, strict=True))
        options = {
            "name": name,
            "data-dir": self._folder / name,
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": ",".join(f"{member}={_url(port)}" for member, (_, port) in self._ports.items()),
            **files,
            **{f"peer-{option}": file for option, file in files.items()},
            **_SETTINGS,
        }
        flags = ("--client-cert-auth", "--peer-client-cert-auth", "--pre-vote")
        return [self._program, *flags, *(f"--{option}={value}" for option, value in options.items())]


@asynccontextmanager
async def local_members(folder: Path, count: int, clock: Clock) -> AsyncIterator[LocalMembers]:
    """Raises CommandError."""
    if not (program := shutil.which("etcd")):
        raise CommandError("etcd is not installed, and --etcd needs it: apt-get install etcd-server")
    with reserve_ports(LOOPBACK, 2 * count) as ports:
        members = LocalMembers(program, folder, zip(ports[:count], ports[count:], strict=True), clock)
        try:
            await members.start_all()
            yield members
        finally:
            await members.close()


def _url(port: int) -> str:
    return f"https://{LOOPBACK}:{port}"
