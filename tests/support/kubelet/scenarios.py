"""Runs a test's scenario on a fake node with virtual time."""

import asyncio

from kajitori.testing.node import fake_node


def scenario(scenario):
    async def main():
        async with fake_node() as node:
            await scenario(node)

    asyncio.run(main())
