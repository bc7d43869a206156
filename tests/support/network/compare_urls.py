"""Runs on the isolated machine of tests/e2e/test_urls.py. Fails if `why URL` or a link disagrees with a request."""

import asyncio
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import product
from pathlib import Path

from kajitori.api.gateway.kinds import GATEWAY
from kajitori.api.kinds import core, networking
from kajitori.api.objects.forwarded_ports import HostAddresses
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.dashboard.links import links
from kajitori.dashboard.params import Params
from kajitori.dashboard.remote import RemoteCluster
from kajitori.kit.clock import SystemClock
from kajitori.why.traffic import follow_url
from kajitori.why.view import View


def opens(url, *options):
    local = ("--connect-to", "::127.0.0.1:") if ".example.test" in url else ()
    command = ("curl", "-gskm20", "--connect-timeout", "3", *local, *options, url)
    return subprocess.run(command, capture_output=True).stdout == b"hello\n"


def opens_in_pod(url):
    command = ("kubectl", "--kubeconfig", sys.argv[1], "exec", "web", "--", "wget", "-qO-", url)
    return subprocess.run(command, capture_output=True).stdout == b"hello\n"


async def check_links(cluster):
    for resource in (core.SERVICE, networking.INGRESS, GATEWAY):
        named = {"apiVersion": resource.api_version, "plural": resource.plural, "namespace": "default", "name": "web"}
        first, second = await links(cluster, Params(named))
        for each in (first, second):
            assert opens(each["url"], "-f", "--retry", "6", "--retry-all-errors"), each


async def compare(cluster):
    await check_links(cluster)
    view = View(cluster.client)
    nodes = await view.all(core.NODE)
    web, gone = [await view.get(core.SERVICE, name, "default") for name in ("web", "gone")]
    hosts = ["localhost", "127.0.0.1", "[::1]", "web.localhost", "gone.localhost", "web.gate.localhost"]
    hosts += [each["status"]["addresses"][0]["address"] for each in nodes]
    hosts += [web["status"]["loadBalancer"]["ingress"][0]["ip"]]
    hosts += [each["status"]["addresses"][0]["value"] for each in await view.all(GATEWAY)]
    ports = {80, 81, 82, 443, 8090, 8099, 9000, 9001, 30100, 30101, 30102}
    ports |= {each.port for each in HostAddresses(nodes).forwards}
    outside = [f"http://{host}:{port}/" for host, port in product(hosts, sorted(ports))]
    forms = product(("http", "https"), ("web.example.test", "gone.example.test"), (80, 443, 18080, 18443))
    outside += [f"{scheme}://{host}:{port}/" for scheme, host, port in forms]
    inside = [f"http://{each}/" for each in ("web:81", "web:80", "web.default.svc:81", "gone.default:82")]
    inside += [f"http://{web['spec']['clusterIP']}:81/", f"http://{gone['spec']['clusterIP']}:82/"]
    inside += [f"http://{(await view.get(core.POD, 'web', 'default'))['status']['podIP']}:8080/"]
    with ThreadPoolExecutor(32) as pool:
        results = [*pool.map(opens, outside), *pool.map(opens_in_pod, inside)]
    working = sum(results)
    wrong = []
    for url, is_open in zip(outside + inside, results, strict=True):
        chain = await follow_url(view, url, "default")
        if chain.state != ("healthy" if is_open else "broken") or ("for a pod" in str(chain.notes)) != (url in inside):
            wrong.append(f"opens={is_open}: {url} {chain.summary}: {chain.hops[-1].message}")
        if not is_open and url in ("http://web.localhost:80/", "http://localhost:81/", f"http://{hosts[6]}:30100/"):
            assert opens(chain.hops[0].fix.rpartition(" ")[2]), chain.text()
    assert working >= 30 and not wrong, "\n".join(wrong)
    sys.stdout.write(f"{working} of {len(outside + inside)} URLs open\n")
    await cluster.close()


if __name__ == "__main__":
    read = partial(read_kubeconfig, Path(sys.argv[1]))
    asyncio.run(compare(RemoteCluster(read(), read, SystemClock())))
