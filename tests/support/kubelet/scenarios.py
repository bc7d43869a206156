"""Runs a test's story on a fake node with virtual time."""

import asyncio

from kajitori.testing.node import fake_node


def scenario(story):
    async def main():
        async with fake_node() as node:
            await story(node)

    asyncio.run(main())
