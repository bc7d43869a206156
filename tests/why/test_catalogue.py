"""The catalogue's failures on simulated nodes, in virtual time. The real kubectl runs each command as it is printed."""

import asyncio
import json
import os

import pytest

from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.http.listener import HttpServer
from kajitori.testing.simulated import simulated_cluster
from kajitori.why.view import View
from tests.why.catalogue import later, objects, quiet
from tests.why.catalogue.runner import run_case, shell

pytestmark = [pytest.mark.slow, pytest.mark.needs("kubectl")]
QUIET = quiet.CASES if os.environ.get("KAJITORI_CATALOGUE") == "all" else quiet.CASES[::4]


class SimulatedCaseCluster:
    namespace, scope = "default", ""

    def __init__(self, cluster, home):
        self.client, self._cluster, self._home = cluster.client, cluster, home

    def view(self):
        return View(self.client, self._cluster.clock)

    async def apply(self, objects):
        await self._cluster.apply(objects)
        await self.wait(1)

    async def run(self, line):
        await shell(line, HOME=str(self._home), KUBECONFIG=str(self._home / "kubeconfig"))
        await self.wait(1)

    async def wait(self, seconds):
        await self._cluster.advance(seconds)

    async def eventually(self, attempt):
        for seconds in (15, 60, 120):
            await self.wait(seconds)
            try:
                return await attempt()
            except AssertionError as error:
                last = error
        raise last


@pytest.mark.parametrize("case", [*objects.CASES, *later.CASES, *QUIET], ids=lambda case: case.name)
def test_the_cause_is_found_and_its_fix_works(case, tmp_path):
    in_world(lambda world: run_case(case, world), tmp_path)


def in_world(scenario, tmp_path):
    async def run():
        async with simulated_cluster(2, heartbeat_s=60, journal=True) as cluster:
            front = HttpServer(lambda request: cluster._server.respond(request, ADMIN), cluster.clock)
            port = await front.start("127.0.0.1", 0, None)
            clusters = [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{port}"}}]
            contexts = [{"name": "c", "context": {"cluster": "c"}}]
            (tmp_path / "kubeconfig").write_text(
                json.dumps({"clusters": clusters, "contexts": contexts, "current-context": "c"})
            )
            try:
                await scenario(SimulatedCaseCluster(cluster, tmp_path))
            finally:
                await front.drain(0)

    asyncio.run(run())
