"""Runs cases on one side."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import nullcontext
from pathlib import Path

from kajitori.kit.http_parser import BadMessage
from tools.compare.streams import debug, logs, sessions
from tools.compare.streams.channels import Rejected
from tools.compare.streams.side import Side

CASES = dict([*logs.cases(), *sessions.cases(), *debug.cases()])
CASES_AT_ONCE = 6
CASE_MAX_S = 240


async def run_trial(kubeconfig: Path, names: Iterable[str]) -> AsyncIterator[tuple[str, str]]:
    """Yields each case with its outcome, in the order in which they end."""
    side, places = Side(kubeconfig), asyncio.Semaphore(CASES_AT_ONCE)

    async def run(name: str) -> tuple[str, str]:
        try:
            async with nullcontext() if name.startswith("slow") else places, asyncio.timeout(CASE_MAX_S):
                return name, await CASES[name](side)
        except Rejected as rejection:
            return name, str(rejection)
        except (OSError, BadMessage) as error:
            return name, repr(error)

    await asyncio.wait_for(side.prepare(), CASE_MAX_S)
    for outcome in asyncio.as_completed([asyncio.create_task(run(name)) for name in names]):
        yield await outcome
