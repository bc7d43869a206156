"""The node's own containerd: started in its own session, so that it survives the agent, and adopted by the next agent.

A containerd that dies is started again, and so is one whose program or configuration has changed. Meanwhile the shims
hold the containers, which the new one finds.
"""

import asyncio
import logging
import os
import re
import shlex
import shutil
import signal
import stat
import subprocess
import sys
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kit.distribution import install_command
from kajitori.kit.durability import sync_path
from kajitori.kit.duty import Duty, Problems
from kajitori.kit.files import replace_file
from kajitori.kit.linux import process_exit
from kajitori.kit.process_identity import ProcessIdentity, identify, read_running, write_identity
from kajitori.kit.upgrades import CHECK_EVERY_S, UpgradeWatch
from kajitori.kubelet.command import run
from kajitori.kubelet.runtime.containerd_config import (
    ContainerdConfig,
    HostTraits,
    config_table,
    config_toml,
    read_config,
    read_host_traits,
    snapshotter_file,
)
from kajitori.kubelet.runtime.ctr import UNKNOWN_VERSION, ctr_command, major_version, program_version
from kajitori.kubelet.runtime.interface import Runtime, RuntimeFailure, RuntimeUnavailable
from kajitori.kubelet.runtime.pause_image import PAUSE_ALIAS, host_architecture, pause_archive, sandbox_image
from kajitori.kubelet.runtime.registries.hosts_files import write_hosts_files

logger = logging.getLogger(__name__)

RESTART = Backoff(initial_s=0.1, max_s=30.0)
READY_TIMEOUT_S = 60.0
READY_TRY_S = 0.03
STOP_TIMEOUT_S = 15.0
KILL_TIMEOUT_S = 60.0
OUTPUT_BYTES_MAX = 1 << 20
LONG_ENOUGH_S = 60.0
"""A containerd that ran this long counts as having started well."""
_CRASH = re.compile(r"^(?:panic|fatal error): .*", re.MULTILINE)
_CRASHED_STACK = re.compile(r"^goroutine \d+ [^\n]*\[running.*?(?:\n\n|\Z)", re.MULTILINE | re.DOTALL)
_OF_DATABASE = re.compile(r"go\.etcd\.io/bbolt|invalid database|file size too small|checksum error")
_EDIT = """\
import json, sys
with open(sys.argv[1] + "/config.json", "r+", encoding="utf-8") as file:
    spec = json.load(file)
    spec["linux"]["cgroupsPath"] = ""
    spec["linux"]["resources"] = {"devices": spec["linux"].get("resources", {}).get("devices")}
    file.seek(0)
    json.dump(spec, file)
    file.truncate()
"""


class ContainerdError(Exception):
    """containerd cannot be started; the message says why and what to do."""


class Containerd:
    def __init__(self, config: ContainerdConfig, clock: Clock, problems: Problems | None = None) -> None:
        self._duty = Duty("containerd", logger, clock, problems)
        self._config = config
        self._clock = clock
        self._child: subprocess.Popen[bytes] | None = None
        self._log_offset = 0
        """Where the output of the last start begins."""
        self._importing = asyncio.Lock()

    @cached_property
    def _traits(self) -> HostTraits:
        return read_host_traits(self._config.root.resolve())

    @property
    def snapshotter(self) -> str:
        return self._traits.snapshotter

    @property
    def running(self) -> ProcessIdentity | None:
        return read_running(self._config.pid_file)

    async def run(self) -> None:
        """Keep a containerd running until cancelled; after that it keeps running."""
        failures = 0
        while True:
            self._protect_state()
            if not self._config.has_cgroups:
                replace_file(self._config.runtime_script, runtime_script(self._config.runtime_binary), 0o700)
            began_s = self._clock.monotonic()
            identity = self.running or self._start()
            was_stopped = await self._watch(identity)
            self._reap()
            if not was_stopped:
                failures = 1 if self._clock.monotonic() - began_s > LONG_ENOUGH_S else failures + 1
                self._duty.fail(f"it exited, and is restarted: see {self._config.log_file}")
                await self._clock.sleep(RESTART.delay_s(failures))

    async def _watch(self, identity: ProcessIdentity) -> bool:
        """Return when containerd has ended: True if it was stopped because it is outdated."""
        upgrade = UpgradeWatch(self._find_sources)
        while True:
            with suppress(TimeoutError):
                await within(self._clock, CHECK_EVERY_S, process_exit(identity.pid))
                return False
            with self._duty.attempt():
                if upgrade.has_changed():
                    if await self.stop_if_outdated():
                        return True
                    upgrade = UpgradeWatch(self._find_sources)

    def _find_sources(self) -> list[Path | str | None]:
        return [shutil.which(self._config.binary), self._config.host_config]

    def _protect_state(self) -> None:
        """The root of a pod with a user namespace (containerd 2 and later) is an ordinary user on the host, and must
        reach the pod's file system below the state directory. Early releases leave CRI's own directories there open to
        all users (CVE-2024-25621), so those are closed first."""
        config = self._config
        config.state.mkdir(mode=0o700, parents=True, exist_ok=True)
        config.run_state.mkdir(mode=0o711, exist_ok=True)
        for name in ("io.containerd.grpc.v1.cri", "io.containerd.sandbox.controller.v1.shim"):
            (config.run_state / name).mkdir(exist_ok=True)
            (config.run_state / name).chmod(0o700)
        config.run_state.chmod(0o711)
        config.state.chmod(0o711 if major_version(config.binary) >= 2 else 0o700)

    def _start(self) -> ProcessIdentity:
        config = self._config
        for directory in (config.root, config.data, config.cni_conf_dir):
            directory.mkdir(parents=True, exist_ok=True)
        traits = self._traits
        write_hosts_files(config.hosts_directory, config.registries())
        replace_file(config.config_file, config_toml(config, traits, program_version(config.binary)).encode())
        replace_file(snapshotter_file(config.socket), traits.snapshotter.encode())
        command = [config.binary, "--config", str(config.config_file), "--log-level", "warn"]
        with config.log_file.open("ab") as log:
            self._log_offset = log.seek(0, os.SEEK_END)
            try:
                self._child = subprocess.Popen(
                    command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True, cwd="/"
                )
            except FileNotFoundError:
                raise ContainerdError(
                    f"{config.binary} is not installed; install it with: {install_command('containerd')}"
                ) from None
        identity = identify(self._child.pid)
        if identity is None:
            self._reap()
            raise self._ended_at_once()
        write_identity(config.pid_file, identity)
        logger.info("containerd started (pid %d)", identity.pid)
        return identity

    def _ended_at_once(self) -> ContainerdError:
        with self._config.log_file.open("rb") as log:
            log.seek(self._log_offset)
            return ContainerdError(explain_exit(self._config, log.read(OUTPUT_BYTES_MAX).decode(errors="replace")))

    def _reap(self) -> None:
        if self._child is not None:
            self._child.poll()

    async def ready(self, runtime: Runtime) -> None:
        """Wait until CRI responds and the sandbox image is there; raises ContainerdError when it takes too long."""
        try:
            await within(self._clock, READY_TIMEOUT_S, self._responds(runtime))
        except TimeoutError:
            raise ContainerdError(
                f"containerd did not respond on {self._config.socket} within {READY_TIMEOUT_S:g} s; see "
                f"{self._config.log_file}"
            ) from None
        try:
            await self.ensure_sandbox_image(runtime)
        except RuntimeFailure as error:
            raise ContainerdError(str(error)) from error

    async def ensure_sandbox_image(self, runtime: Runtime) -> None:
        """Import the image if it is missing, as after `ctr images rm`. Raises RuntimeFailure."""
        async with self._importing:
            try:
                if not await _has_sandbox_image(runtime):
                    await within(self._clock, READY_TIMEOUT_S, self._import_pause(runtime))
            except (ContainerdError, OSError) as error:
                raise RuntimeFailure(f"the sandbox image cannot be imported: {str(error) or 'timed out'}") from error

    async def stop_if_outdated(self) -> bool:
        """Stop a containerd that runs another program or configuration than a new one would. Its containers keep
        running. Returns whether it did."""
        if (identity := self.running) is None:
            return False
        program, version = shutil.which(self._config.binary), program_version(self._config.binary)
        if program is None or version == UNKNOWN_VERSION:
            logger.warning("keeping the running containerd, because the installed one does not run")
            return False

        if not identity.runs(Path(program)):
            logger.info("restarting containerd, because its program has changed")
        elif config_table(self._config, self._traits, version) != read_config(self._config):
            logger.info("restarting containerd, because its configuration has changed")
        else:
            return False
        await self.stop()
        return True

    async def _responds(self, runtime: Runtime) -> None:
        while True:
            if self._child is not None and self._child.returncode is not None:
                raise self._ended_at_once()
            try:
                if self._config.socket.exists():
                    await runtime.version()
                    return
            except RuntimeUnavailable:
                pass
            except RuntimeFailure as error:
                # While its plugins load, containerd responds but does not yet know the service.
                logger.debug("containerd is not ready: %s", error)
            await self._clock.sleep(READY_TRY_S)

    async def _import_pause(self, runtime: Runtime) -> None:
        archive = self._config.root / "pause.tar"
        archive.write_bytes(pause_archive(host_architecture()))
        try:
            await import_archive(self._config.socket, archive)
        finally:
            archive.unlink()
        await asyncio.to_thread(_flush_pause, self._config)
        while not await _has_sandbox_image(runtime):
            await self._clock.sleep(READY_TRY_S)

    async def stop(self) -> None:
        """Stop containerd; containers keep running under their shims."""
        if (identity := self.running) is None:
            return
        os.kill(identity.pid, signal.SIGTERM)
        try:
            await within(self._clock, STOP_TIMEOUT_S, process_exit(identity.pid))
        except TimeoutError:
            os.kill(identity.pid, signal.SIGKILL)
            try:
                await within(self._clock, KILL_TIMEOUT_S, process_exit(identity.pid))
            except TimeoutError:
                raise OSError(
                    f"containerd did not exit after SIGKILL (pid {identity.pid}); it may wait for a disk"
                ) from None
        self._reap()
        self._config.pid_file.unlink(missing_ok=True)


def _flush_pause(config: ContainerdConfig) -> None:
    """containerd does not flush unpacked layers, and flushing the whole file system would delay the node's start."""
    for pattern in ("*.overlayfs/snapshots/*/fs/pause", "*.native/snapshots/*/pause"):
        for program in config.data.glob(pattern):
            with suppress(FileNotFoundError):  # that of a container, which can also put other things there
                if stat.S_ISREG(program.lstat().st_mode):
                    sync_path(program)


async def _has_sandbox_image(runtime: Runtime) -> bool:
    record = await runtime.image(sandbox_image())
    return record is not None and PAUSE_ALIAS in record.tags


async def import_archive(socket: Path, archive: Path) -> None:
    """Load an image archive (OCI or Docker) so that CRI finds it; raises ContainerdError."""
    code, output = await run(*ctr_command(socket, ("images", "import", str(archive))))
    if code:
        raise ContainerdError(f"importing {archive} failed: {output}")


def explain_exit(config: ContainerdConfig, output: str) -> str:
    """Say from the output of one run why containerd has exited. After a crash, its last line is only a stack frame."""
    crash, stack = _CRASH.search(output), _CRASHED_STACK.search(output)
    reason = crash[0] if crash else output.strip().rpartition("\n")[2]
    evidence = stack[0] if stack else output
    if not _OF_DATABASE.search(evidence):
        return f"containerd exited at startup: {reason or 'it printed nothing'}; see {config.log_file}"
    name = "metadata.db" if "snapshots/storage" in evidence else "meta.db"
    return (
        f"containerd exited at startup, because its database {name} is damaged: run `kajitori down`, delete "
        f"{config.data}, run `kajitori up` and load your images again; objects and volumes are kept"
    )


def runtime_script(runtime: str) -> bytes:
    """Return a script in front of runc, for a node without cgroups. containerd 2 has removed `disable_cgroup`.

    A rootless runc does without a cgroup if the container's specification names none and sets no limits, so the script
    removes both. `runc update` only changes limits, so it has nothing to do."""
    return f"""#!/bin/sh
previous=
for word; do
    case "$previous $word" in
        "update --resources"*) exit 0 ;;
        "--bundle "*) {shlex.join((sys.executable, "-IS", "-c", _EDIT))} "$word" || exit ;;
    esac
    previous=$word
done
exec {shlex.quote(runtime)} "$@"
""".encode()
