"""Plays each lesson up to a typical moment, in the playground; that on Raft in a dashboard with real etcd members."""

from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, Page

from tools.harness.course import Panel
from tools.harness.dashboard import Terminal, dashboard_with_etcd, signed_in
from tools.harness.playground import exported_site, new_tab, until_ready

DOCS = Path(__file__).parents[2] / "docs/img"
PUBLISHED = {"05-services": "course.png", "12-raft-election": "raft.png"}
SETTLE_MS = 2500
MOMENTS = {
    "01-cluster": ("The cluster and", 0, "kubectl get nodes"),
    "02-pods": ("Pods and containers", 0, "kubectl apply -f pod.yaml"),
    "03-replicasets": ("ReplicaSets", 3, None),
    "04-deployments": ("Deployments", 2, None),
    "05-services": (
        "Services",
        0,
        "kubectl expose deployment web --port=80 --target-port=8080; sleep 5; curl --repeat 6 web",
    ),
    "06-ingress": ("Ingress", 1, "curl shop.localhost/api/items"),
    "07-configmaps": ("ConfigMaps", 1, None),
    "08-scheduling": ("Scheduling", 4, None),
    "09-scaling": ("Scaling", 2, None),
    "10-application": ("JavaScript", 1, "curl web"),
    "11-repair": ("Five broken", 0, "sleep 1; kubectl get pods"),
}
"""A part of the title, the steps to go past, and the command to run then; None for the step's solution."""


def lessons(page: Page, only: str = "") -> Iterator[str]:
    """Yields a name whenever the page is worth a picture."""
    panel = Panel(page)
    page.locator(".lessons").first.wait_for()
    yield "00-list"
    for name, (title, steps, command) in MOMENTS.items():
        if only and only not in name:
            continue
        panel.start(title)
        if page.locator(".prompt").count():
            Terminal(page).start("clear")
        panel.solve(steps)
        if page.locator(".scoring").count():
            page.locator(".scoring .cm-content").fill("def score(pod, node):\n    return len(node.pods)\n")
            panel.press("Install in the scheduler")
        if command is None:
            panel.run_solution()
            panel.until_done()
        else:
            Terminal(page).run(command)
        yield name
    panel.show("Raft")
    page.get_by_role("link", name="Watch a recording of it").click()
    for _ in range(6):
        page.get_by_role("button", name="Next event").click()
    yield "12-raft-recording"


def raft(page: Page) -> Iterator[str]:
    panel, leader = Panel(page), page.locator(".member.ok")
    panel.start("Raft")
    panel.element.get_by_label("The leader's name").fill(leader.locator("h2").inner_text())
    panel.solve()
    leader.get_by_role("button").click()
    page.get_by_text("has won the election").wait_for()
    panel.run_solution()
    panel.until_done()
    yield "12-raft-election"
    panel.press("Next step")
    leader.get_by_role("button").click()
    Terminal(page).run("kubectl create configmap third")
    panel.until_done()
    yield "12-raft-quorum"


def shoot(page: Page, names: Iterator[str], folder: Path | None) -> None:
    for name in names:
        if not (folder or name in PUBLISHED):
            continue
        page.wait_for_timeout(SETTLE_MS)
        for language, other in (("en", "日本語"), ("ja", "English")):
            published = DOCS / language.replace("en", "") / PUBLISHED.get(name, "")
            page.screenshot(path=(file := folder / f"lesson-{name}-{language}.png" if folder else published))
            print(file)
            page.get_by_role("button", name=other, exact=True).click()
            page.mouse.move(0, 0)


def shoot_lessons(browser: Browser, folder: Path | None) -> None:
    """Without a folder, only the pictures of the manual."""
    with exported_site() as site, new_tab(browser) as page:
        page.goto(site.url)
        until_ready(page)
        shoot(page, lessons(page, "" if folder else "05-services"), folder)
    with dashboard_with_etcd() as served, signed_in(browser, served) as page:
        shoot(page, raft(page), folder)
