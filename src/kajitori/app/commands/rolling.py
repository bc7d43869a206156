"""`kajitori rolling` runs a command for one machine at a time, with the user's kubeconfig. Raises CommandError."""

import asyncio
import os
import secrets
import shlex
import socket
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from kajitori.app.commands.options import WhyOptions
from kajitori.app.commands.why import query_cluster
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock, SystemClock, within
from kajitori.kit.errors import CommandError
from kajitori.machines.rolling.plan import RollingOptions
from kajitori.machines.rolling.run import RollingRun

STOP_LIMIT_S = 10.0


def preview(access: WhyOptions, options: RollingOptions) -> list[str]:
    """The commands that a run would start."""
    return query_cluster(access, lambda client, _: RollingRun(client, SystemClock(), options).preview())


def roll(access: WhyOptions, options: RollingOptions, command_limit_s: float) -> None:
    clock = SystemClock()
    identity = f"{socket.gethostname()} (pid {os.getpid()}, {secrets.token_hex(4)})"

    async def run(client: Client, _namespace: str) -> None:
        await RollingRun(client, clock, options).run(partial(execute, clock=clock, limit_s=command_limit_s), identity)

    query_cluster(access, run)


async def execute(command: Sequence[str], clock: Clock, limit_s: float) -> int:
    """Runs the command on this terminal, and returns its exit code. A single word is a line for the shell."""
    try:
        if len(command) == 1:
            process = await asyncio.create_subprocess_shell(command[0])
        else:
            process = await asyncio.create_subprocess_exec(*command)
    except OSError as error:
        raise CommandError(f"cannot run {command[0]}: {error.strerror}") from error
    try:
        return await within(clock, limit_s, process.wait())
    except TimeoutError:
        raise CommandError(
            f"`{shlex.join(command)}` was stopped after {limit_s:.0f} s: check the machine, or raise --command-timeout"
        ) from None
    finally:
        await _stop(process, clock)


async def _stop(process: asyncio.subprocess.Process, clock: Clock) -> None:
    for end in (process.terminate, process.kill):
        if process.returncode is None:
            with suppress(ProcessLookupError, TimeoutError):
                end()
                await within(clock, STOP_LIMIT_S, process.wait())
