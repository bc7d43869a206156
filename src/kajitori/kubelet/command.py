"""Runs a program of the host, and waits for it without holding a thread."""

import asyncio


async def run(*words: str, pass_fds: tuple[int, ...] = ()) -> tuple[int, str]:
    """Returns the exit status, and the text printed on both outputs. Raises OSError when there is no such program."""
    process = await asyncio.create_subprocess_exec(
        *words,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        pass_fds=pass_fds,
    )
    output, _ = await process.communicate()
    return process.returncode or 0, output.decode(errors="replace").strip()
