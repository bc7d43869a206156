"""The dashboard with many pods, in Chromium: first rows, filtering, and the page's heap during a rollout."""

import argparse
import gzip
import math
import statistics
import time
from collections.abc import Iterator
from urllib.parse import urlsplit

from playwright.sync_api import Page

from kajitori.dashboard.assets import STATIC
from tools.harness.dashboard import Served, chromium, dashboard, signed_in
from tools.harness.measured_cluster import Cluster, Measurement, cpu_s, resident_mb, running
from tools.harness.ports import free_port

PODS_PER_DEPLOYMENT, PODS_PER_NODE = 100, 100
LOADS = 5
IDLE_S = 5
SAMPLE_MS = 10_000

_UNTIL_SHOWN = """([selector, text]) => new Promise((resolve) => {
    const look = () => document.querySelector(selector)?.textContent.endsWith(text)
        ? resolve(performance.now()) : requestAnimationFrame(look);
    look();
})"""
"""The milliseconds since the navigation began."""
_FILTER = """(text) => new Promise((resolve) => {
    const input = document.querySelector(".toolbar input[type=search]"), began = performance.now();
    input.value = text;
    input.dispatchEvent(new Event("input"));
    requestAnimationFrame(() => {
        const total = document.querySelector(".total").textContent;
        setTimeout(() => resolve([performance.now() - began, total]));
    });
})"""
"""The milliseconds from a key to the next painted frame, and the count of rows in that frame."""


def _deploy(cluster: Cluster, deployments: int, version: int) -> None:
    manifests = (
        f"""apiVersion: apps/v1
kind: Deployment
metadata: {{name: app-{number}}}
spec:
  replicas: {PODS_PER_DEPLOYMENT}
  selector: {{matchLabels: {{app: app-{number}}}}}
  template:
    metadata: {{labels: {{app: app-{number}}}}}
    spec: {{containers: [{{name: app, image: "app:{version}"}}]}}
"""
        for number in range(deployments)
    )
    cluster.kubectl("apply", "-f", "-", stdin="---\n".join(manifests))


def _is_rolled_out(cluster: Cluster) -> bool:
    fields = "{.metadata.generation} {.status.observedGeneration} {.status.replicas} {.status.updatedReplicas}"
    template = f"jsonpath={{range .items[*]}}{fields} {{.status.availableReplicas}},{{end}}"
    states = [each.split() for each in cluster.kubectl("get", "deployments", "-o", template).split(",")[:-1]]
    return all(state == [state[0], state[0], *[str(PODS_PER_DEPLOYMENT)] * 3] for state in states)


def _heap_mb(page: Page, *, collect: bool) -> float:
    session = page.context.new_cdp_session(page)
    if collect:
        session.send("HeapProfiler.collectGarbage")
    used: int = session.send("Runtime.getHeapUsage")["usedSize"]
    session.detach()
    return used / 2**20


def _filter_ms(page: Page, text: str) -> float:
    time_ms, total = page.evaluate(_FILTER, text)
    assert total.startswith("0 of") == (text == "nothing"), f"the frame after typing {text!r} shows {total!r}"
    return float(time_ms)


def first_page_kb(page: Page) -> float:
    """The gzipped size of every file that the open page has loaded."""
    urls = page.evaluate("performance.getEntriesByType('resource').map((entry) => entry.name)")
    names = {path.removeprefix("/static/") for url in urls if (path := urlsplit(url).path).startswith("/static/")}
    return sum(len(gzip.compress((STATIC / name).read_bytes())) for name in {"index.html", *names}) / 1000


def _loading(page: Page, pods: int) -> Iterator[Measurement]:
    first_ms, all_ms = [], []
    for _ in range(LOADS):
        page.goto("/resources/pods", wait_until="commit")
        first_ms.append(page.evaluate(_UNTIL_SHOWN, ["tbody a", ""]))
        all_ms.append(page.evaluate(_UNTIL_SHOWN, [".total", f" of {pods:,}"]))
    yield Measurement("first rows, median", statistics.median(first_ms) / 1000, "s", 1)
    yield Measurement("all rows, median", statistics.median(all_ms) / 1000, "s", 5)
    typed = ("a", "ap", "app-0", "running simulated-1", "nothing", "")
    yield Measurement("filter, slowest", max(_filter_ms(page, text) for text in typed), "ms", 100)


def _rollout(page: Page, cluster: Cluster, pods: int, limit_s: float) -> Iterator[Measurement]:
    before_mb, peak_mb, live_mb, filter_ms = _heap_mb(page, collect=True), [], [], list[float]()
    print("replacing all pods", flush=True)
    began_s = time.monotonic()
    _deploy(cluster, pods // PODS_PER_DEPLOYMENT, 2)
    until_s = time.monotonic() + limit_s
    while not filter_ms or not _is_rolled_out(cluster):
        if filter_ms and time.monotonic() > until_s:
            yield Measurement("filter during the start of the rollout, median", statistics.median(filter_ms), "ms", 100)
            return
        page.wait_for_timeout(min(SAMPLE_MS, limit_s * 100))
        filter_ms += [_filter_ms(page, text) for text in ("nothing", "app-0", "")]
        peak_mb.append(_heap_mb(page, collect=False))
        live_mb.append(_heap_mb(page, collect=True))
    page.evaluate(_UNTIL_SHOWN, [".total", f" of {pods:,}"])
    print(f"the rollout took {time.monotonic() - began_s:.0f} s")
    yield Measurement("filter during the rollout, median", statistics.median(filter_ms), "ms", 100)
    yield Measurement("heap before the rollout", before_mb, "MB", 150)
    yield Measurement("heap during the rollout, peak", max(live_mb), "MB", 150)
    yield Measurement("the same, with garbage", max(peak_mb), "MB", 150)
    yield Measurement("heap after the rollout", _heap_mb(page, collect=True), "MB", 1.25 * before_mb)


def _idle(served: Served) -> Iterator[Measurement]:
    yield Measurement("memory of kajitori dashboard", resident_mb(served.process.pid), "MB", 150)
    time.sleep(1)
    before_s = cpu_s(served.process.pid)
    time.sleep(IDLE_S)
    yield Measurement("its CPU while no page is open", 100 * (cpu_s(served.process.pid) - before_s) / IDLE_S, "%", 0.2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=int, default=10_000, help=f"a multiple of {PODS_PER_DEPLOYMENT}")
    parser.add_argument("--no-rollout", action="store_true", help="do not replace the pods, which takes minutes")
    parser.add_argument(
        "--rollout-seconds", type=float, default=math.inf, help="measure only the filter, for this long"
    )
    options = parser.parse_args()
    if options.pods <= 0 or options.pods % PODS_PER_DEPLOYMENT:
        parser.error(f"--pods must be a positive multiple of {PODS_PER_DEPLOYMENT}")
    nodes = 1 + options.pods * 5 // 4 // PODS_PER_NODE
    flags = ("--nodes=0", f"--simulated-nodes={nodes}", "--store=memory", f"--port={free_port()}")
    with running(flags) as (cluster, _), dashboard(cluster.data_dir / "kubeconfig") as served:
        print(f"creating {options.pods:,} pods on {nodes} simulated nodes", flush=True)
        _deploy(cluster, options.pods // PODS_PER_DEPLOYMENT, 1)
        while not _is_rolled_out(cluster):
            time.sleep(2)
        with chromium() as browser, signed_in(browser, served) as page:
            page.locator(".pod").first.wait_for()
            print(Measurement("first page, gzipped", first_page_kb(page), "kB", 100).row())
            for figure in _loading(page, options.pods):
                print(figure.row(), flush=True)
            for figure in () if options.no_rollout else _rollout(page, cluster, options.pods, options.rollout_seconds):
                print(figure.row(), flush=True)
        for figure in _idle(served):
            print(figure.row())
