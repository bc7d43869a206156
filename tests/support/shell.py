"""Runs a command of the terminal to its end."""

from contextlib import asynccontextmanager
from typing import NamedTuple

from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.local_client import ServerWire
from kajitori.learn.shell.session import Exit, Shell
from kajitori.testing.simulated import simulated_cluster


class Result(NamedTuple):
    out: str
    err: str = ""
    code: int = 0


async def run(shell: Shell, text: str) -> Result:
    *outputs, last = [event async for event in shell.run(text)]
    assert isinstance(last, Exit)
    out, err = ("".join(each.text for each in outputs if each.is_error == wanted) for wanted in (False, True))
    return Result(out, err, last.code)


@asynccontextmanager
async def terminal(files=None, *, journal=False, **options):
    """A shell, and the simulated cluster that it reaches."""
    async with simulated_cluster(heartbeat_s=600, journal=journal) as cluster:
        yield Shell(ServerWire(cluster._server, ADMIN, "kubectl"), cluster.clock, files, **options), cluster
