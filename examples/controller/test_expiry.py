import asyncio

import pytest
from expiry import NamespaceExpiry

from kajitori.api import NAMESPACE, NotFound
from kajitori.controllers import ControllerManager
from kajitori.testing import simulated_cluster

FEATURE = """
apiVersion: v1
kind: Namespace
metadata:
  name: feature-1
  annotations: {example.com/lives-for: "600"}
"""


def test_an_expired_namespace_is_deleted():
    async def scenario():
        async with simulated_cluster(nodes=1) as cluster:
            cluster.start(ControllerManager(cluster.client, cluster.clock, [NamespaceExpiry]).run())
            await cluster.apply(FEATURE)
            await cluster.advance(590)
            namespace = await cluster.client.get(NAMESPACE, "feature-1")
            assert namespace["status"]["phase"] == "Active"
            await cluster.advance(20)
            with pytest.raises(NotFound):
                await cluster.client.get(NAMESPACE, "feature-1")

    asyncio.run(scenario())
