"""Runs `ip`, `nft` and similar tools, with one transaction per call.

A batch through `ip -batch -` or `nft -f -` takes two to four milliseconds and no memory in this process, where a
netlink library would stay resident for good (measured: pyroute2 11 MB).
"""

import asyncio
import os
import re
import signal
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from kajitori.kit.linux import memfd_create
from kajitori.network.errors import CommandFailed, CommandMissing, NftCrashed

_PACKAGES = {
    "ip": "iproute2",
    "nft": "nftables",
    "conntrack": "conntrack",
    "iptables": "iptables",
    "ip6tables": "iptables",
    "modprobe": "kmod",
}


LIMIT_S = 600.0
"""nft takes minutes for the rules of a very large cluster on a slow machine."""
_FIRST_TABLE = re.compile(r"\b(?:table|chain|rule|set|map|element) ((?:ip6?|inet|bridge) [\w-]+)")
_started: deque[int] = deque(maxlen=1024)


def has_started(pid: int) -> bool:
    """Whether `run` started a program with this process id lately."""
    return pid in _started


async def run(*argv: str, stdin: str = "") -> str:
    """Returns the standard output. Raises CommandMissing or CommandFailed."""
    try:
        with _as_file(stdin) as source:
            process = await asyncio.create_subprocess_exec(
                *argv, stdin=source, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE
            )
    except FileNotFoundError:
        raise CommandMissing(argv[0], _PACKAGES.get(argv[0], argv[0])) from None
    _started.append(process.pid)
    try:
        async with asyncio.timeout(LIMIT_S):
            stdout, stderr = await process.communicate()
    except TimeoutError:
        raise CommandFailed(argv, -signal.SIGKILL, f"it did not finish within {LIMIT_S:g} s") from None
    finally:
        if process.returncode is None:
            process.kill()
    if process.returncode == -signal.SIGSEGV and argv[0] == "nft":
        raise NftCrashed(argv, process.returncode, "")
    if process.returncode:
        raise CommandFailed(argv, process.returncode, stderr.decode(errors="replace"))
    return stdout.decode(errors="replace")


@contextmanager
def _as_file(text: str) -> Iterator[int]:
    """A descriptor to read the text from. It is a file in memory, because a pipe breaks when its reader ends early."""
    descriptor = memfd_create("stdin") if text else os.open(os.devnull, os.O_RDONLY)
    try:
        if text:
            with open(descriptor, "wb", closefd=False) as file:
                file.write(text.encode())
            os.lseek(descriptor, 0, os.SEEK_SET)
        yield descriptor
    finally:
        os.close(descriptor)


async def ip_batch(lines: Sequence[str], netns: str = "", *, keep_going: bool = False) -> None:
    """Run `ip` commands in order, in a named network namespace if one is given.

    The first failure stops the batch, or, with `keep_going`, is raised after the rest has run.
    """
    if lines:
        where = ("-n", netns) if netns else ()
        force = ("-force",) if keep_going else ()
        await run("ip", *where, *force, "-batch", "-", stdin="\n".join(lines) + "\n")


async def nft(text: str) -> None:
    """Apply a ruleset text as one transaction: all of it or nothing."""
    if text:
        await _run_transaction(("nft", "-f", "-"), text)


async def check_transaction(text: str) -> None:
    """Raise the error that `nft` would, without changing anything."""
    await _run_transaction(("nft", "-c", "-f", "-"), text)


async def _run_transaction(command: Sequence[str], text: str) -> None:
    try:
        await run(*command, stdin=text)
    except NftCrashed:
        # Before it changes anything, nft reads the sets of all tables, also those that it does not understand. If the
        # last command lists a table, it reads only that one. The listing takes time, so it is not the first choice.
        table = _FIRST_TABLE.search(text)
        if table is None or text.rstrip().rpartition("\n")[2].startswith("delete table"):  # nothing to list
            raise
        await run(*command, stdin=f"{text}\nlist table {table[1]}\n")
