"""The site that the workflow publishes, below a path of a plain file server."""

import subprocess
import sys

import pytest

from tests.support.course import exhaustive
from tools.harness.cluster import ROOT
from tools.harness.dashboard import Terminal
from tools.harness.playground import exported_site, new_tab, until_ready

pytestmark = [pytest.mark.slow, exhaustive]


def build(directory):
    subprocess.run([sys.executable, "-m", "tools.site", "--playground", directory], cwd=ROOT, check=True)


def test_the_manual_leads_to_a_playground_that_starts(browser):
    with exported_site(build) as site, new_tab(browser) as page:
        failures = []
        # The second page may get a 304 for what the browser has cached.
        page.on("response", lambda response: response.status < 400 or failures.append(response.url))
        for path, label in (("docs/ja/playground.html", "プレイグラウンドを開く"), ("", "Open the playground")):
            page.goto(site.url + path)
            link = page.get_by_role("link", name=label)
            assert link.evaluate("(each) => each.href") == f"{site.url}playground/"
        link.click()
        until_ready(page)
        assert Terminal(page).run("kubectl get nodes -o name").count("node/") == 3
        assert [url for url in failures if not url.endswith("/favicon.ico")] == []
