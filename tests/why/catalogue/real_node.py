"""Runs cases on the real node of $KUBECONFIG, several at once, each in a namespace. Arguments select cases."""

import asyncio
import json
import os
import shlex
import sys
import time
from pathlib import Path

from kajitori.api.kinds import core
from kajitori.client.http import HttpClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.client.transport import Transport, TransportSettings
from kajitori.kit.clock import SystemClock
from kajitori.why.view import View
from tests.why.catalogue import containers, programs
from tests.why.catalogue.runner import run_case, shell

LIMIT_S = float(os.environ.get("CATALOGUE_LIMIT_S", "240"))
AT_ONCE = 14


class RealCaseCluster:
    def __init__(self, client, transport, namespace):
        self.client, self._transport = client, transport
        self.namespace = self.scope = namespace

    def view(self):
        return View(self.client, upgrade=self._transport.upgrade)

    async def apply(self, objects):
        text = shlex.quote("\n".join(map(json.dumps, objects)))
        await self.run(f"printf %s {text} | kubectl apply -n {self.namespace} --validate=false -f -")

    async def run(self, line):
        await shell(line)

    async def wait(self, seconds):
        await asyncio.sleep(seconds)

    async def eventually(self, attempt):
        until_s = time.monotonic() + LIMIT_S
        while True:
            await asyncio.sleep(6)
            try:
                return await attempt()
            except AssertionError:
                if time.monotonic() > until_s:
                    raise


async def main(names):
    access, clock = read_kubeconfig(Path(os.environ["KUBECONFIG"])), SystemClock()
    client, transport = HttpClient(access, clock), Transport(access, clock, "catalogue", TransportSettings())

    slots = asyncio.Semaphore(AT_ONCE)

    async def passes(case):
        async with slots:
            return await attempt(case)

    async def attempt(case):
        namespace = await client.create(core.NAMESPACE, {"metadata": {"generateName": "case-"}})
        try:
            await run_case(case, RealCaseCluster(client, transport, namespace["metadata"]["name"]))
        except AssertionError as error:
            sys.stderr.write(f"FAILED {case.name}: {error}\n")
            return False
        finally:
            await client.delete(core.NAMESPACE, namespace["metadata"]["name"])
        sys.stderr.write(f"passed {case.name}\n")
        return True

    by_name = {each.name: each for each in (*containers.CASES, *programs.CASES)}
    return all(await asyncio.gather(*(passes(by_name[name]) for name in names or by_name)))


if __name__ == "__main__":
    sys.exit(0 if asyncio.run(main(sys.argv[1:])) else 1)
