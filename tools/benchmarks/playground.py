"""The exported playground in Chromium, from a plain file server: download, start-up, and commands with 100 pods."""

import argparse
import mmap
import statistics
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, Page

from tools.harness.dashboard import Terminal, chromium
from tools.harness.measured_cluster import Measurement
from tools.harness.playground import Site, exported_site, new_tab, until_ready

COMMANDS = (
    "kubectl get pods",
    "kubectl get pods -o wide -l app=web",
    "kubectl get all",
    "kubectl describe deployment web",
    "kubectl describe node simulated-1",
    "kubectl top pods",
    "kubectl explain deployment.spec",
    "kubectl apply -f web.yaml",
    "kubectl label deployment web --overwrite round={round}",
    "kubectl rollout status deployment/web",
    "kajitori why deployment/web",
    "kubectl get pods -o yaml > /dev/null",
)
_NOTE_READY = """new MutationObserver((_, observer) => {
    if (!document.querySelector(".prompt")) return;
    window.readyMs = performance.now();
    observer.disconnect();
}).observe(document, { childList: true, subtree: true });"""
_RUN = """(text) => new Promise((resolve) => {
    const input = document.querySelector(".prompt textarea"), began = performance.now();
    const observer = new MutationObserver(() => {
        if (document.querySelector(".prompt.busy")) return;
        observer.disconnect();
        const errors = document.querySelectorAll(".typed:not(:has(~ .typed)) ~ .stderr");
        const failure = [...errors].map((each) => each.textContent).join("");
        requestAnimationFrame(() => setTimeout(() => resolve([performance.now() - began, failure])));
    });
    observer.observe(input.parentElement, { attributeFilter: ["class"] });
    input.value = text;
    input.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter" }));
})"""
"""The milliseconds from Enter to the painted frame with the next prompt, and the command's errors."""


def _ready_s(page: Page, site: Site) -> float:
    page.goto(site.url)
    until_ready(page)
    return float(page.evaluate("readyMs")) / 1000


def _command_ms(page: Page, text: str) -> float:
    page.wait_for_timeout(200)
    time_ms, failure = page.evaluate(_RUN, text)
    # A command that succeeds may still print a notice to stderr.
    assert not failure or Terminal(page).run("echo $?") == "0\n", f"{text}: {failure}"
    return float(time_ms)


def _commands(page: Page, pods: int, rounds: int) -> Iterator[Measurement]:
    create = f"kubectl create deployment web --image=nginx --replicas={pods} --dry-run=client -o yaml > web.yaml"
    _command_ms(page, create)
    rollout_ms = _command_ms(page, "kubectl apply -f web.yaml && kubectl rollout status deployment/web")
    print(f"{pods} pods were available after {rollout_ms / 1000:.1f} s")
    assert Terminal(page).run("kubectl get pods | grep -c Running") == f"{pods}\n"
    page.wait_for_timeout(2000)
    for command in COMMANDS:
        first_ms, *later_ms = (_command_ms(page, command.format(round=each)) for each in range(1 + rounds))
        name = f"{command.partition(' --')[0].partition(' >')[0]} (first {first_ms:.0f})"
        yield Measurement(name, statistics.median(later_ms), "ms", 200)


def _usage(browser: Browser) -> tuple[float, float]:
    """The CPU seconds and the resident megabytes of the tabs."""
    processes = browser.new_browser_cdp_session().send("SystemInfo.getProcessInfo")["processInfo"]
    tabs = [each for each in processes if each["type"] == "renderer"]
    pages = sum(int(Path(f"/proc/{each['id']}/statm").read_text().split()[1]) for each in tabs)
    return sum(each["cpuTime"] for each in tabs), pages * mmap.PAGESIZE / 1e6


def _print_engines(browser: Browser, site: Site) -> None:
    database = "docker run -d --name {0} -v {0}:/data -e PGDATA=/data -e POSTGRES_PASSWORD=a postgres"
    database += " && docker exec {0} psql -U postgres -c 'SELECT 1'"
    server = """docker run -dp {0}:80 -v .:/app -w /app node -e 'require("express")().listen(80)'"""
    server += " && curl localhost:{0}"
    steps = {
        "first Express server": server.format(81),
        "second Express server": server.format(82),
        "first database": database.format("a"),
        "second database": database.format("b"),
        "third database": database.format("c"),
        "database from its volume": "docker rm -f a && " + database.format("a"),
    }
    with new_tab(browser) as page:
        page.goto(site.url)
        until_ready(page)
        Terminal(page).run("npm install express")
        for name, command in steps.items():
            before, time_ms = _usage(browser), _command_ms(page, command)
            cpu_s, size_mb = (new - old for old, new in zip(before, _usage(browser), strict=True))
            print(f"{name}: {time_ms / 1000:.1f} s, {cpu_s:.1f} s of CPU, {size_mb:+.0f} MB", flush=True)
    for name in ("node", "postgres"):
        size = sum(size for path, size in site.sent.items() if f"/{name}." in path)
        print(f"download of {name}: {size / 1e6:.1f} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=5, help="first visits, and later runs of each command")
    parser.add_argument("--engines", action="store_true", help="measure node and postgres instead")
    options = parser.parse_args()
    if options.pods < 1 or options.rounds < 1:
        parser.error("--pods and --rounds must be positive")
    with exported_site() as site, chromium() as browser:
        if options.engines:
            _print_engines(browser, site)
            return
        first_visits_s = []
        for visit in range(1, options.rounds + 1):
            with new_tab(browser) as page:
                page.add_init_script(_NOTE_READY)
                first_visits_s.append(_ready_s(page, site))
                if visit < options.rounds:
                    continue
                print(Measurement("download, as sent", sum(site.sent.values()) / 1e6, "MB", 16).row())
                print(Measurement("first visit until ready, median", statistics.median(first_visits_s), "s", 10).row())
                for each in _commands(page, options.pods, options.rounds):
                    print(each.row(), flush=True)
                print(Measurement(f"reload with {options.pods} pods", _ready_s(page, site), "s", 10).row())
