"""Asks the API of a cluster as its administrator, for commands on a server."""

import asyncio
from collections.abc import Awaitable, Callable

from kajitori.api.errors import NotFound, StatusError
from kajitori.client.http import HttpClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError


def ask[T](layout: Layout, question: Callable[[Client], Awaitable[T]]) -> T:
    """The response to the request. Raises NotFound, and CommandError for every other failure."""

    async def respond() -> T:
        client = HttpClient(read_kubeconfig(layout.kubeconfig), SystemClock())
        try:
            return await question(client)
        finally:
            await client.close()

    try:
        return asyncio.run(respond())
    except NotFound:
        raise
    except KubeconfigError as error:
        raise CommandError(str(error)) from error
    except (StatusError, Disconnected) as error:
        raise CommandError(f"the request to the API server failed ({error}): see `kajitori status`") from error
