"""`kajitori dashboard` as a process, and Debian's Chromium to look at it."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from playwright.sync_api import Browser, Page, sync_playwright

SHOP = Path(__file__).with_name("shop.yaml")
"""A small application for a test cluster, with some faults to explain."""
WAIT_MS = 180_000
"""Beside the end-to-end tests on two cores, the playground can take over a minute to start."""


class Served:
    """A running dashboard."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self._unused = self._printed()
        self.origin = self._unused.partition("/#")[0]

    def sign_in_url(self) -> str:
        """The next unused URL. The one before must have been used."""
        url, self._unused = self._unused or self._printed(), ""
        return url

    def _printed(self) -> str:
        assert self.process.stdout is not None
        line: str = self.process.stdout.readline().strip()
        assert line.startswith("http://"), f"kajitori dashboard printed {line!r} and no URL"
        return line


@contextmanager
def _serving(command: list[str], settings: Path | None = None) -> Iterator[Served]:
    """Without `settings`, the files are saved in a temporary directory, and never among the user's own."""
    with TemporaryDirectory() as temporary:
        environment = os.environ | {"XDG_CONFIG_HOME": str(settings or temporary)}
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as process:
            try:
                yield Served(process)
            finally:
                process.terminate()


def dashboard(kubeconfig: Path, *options: str, settings: Path | None = None) -> AbstractContextManager[Served]:
    command = [sys.executable, "-m", "kajitori", "dashboard", f"--kubeconfig={kubeconfig}", "--no-browser", "--port=0"]
    return _serving([*command, *options], settings)


def dashboard_with_etcd() -> AbstractContextManager[Served]:
    """With a test cluster of its own, which three etcd members store."""
    kajitori = [sys.executable, "-m", "kajitori"]
    return _serving([*kajitori, "test", "--nodes=3", "--etcd=3", "--", *kajitori, "dashboard", "--no-browser"])


@contextmanager
def chromium() -> Iterator[Browser]:
    """The browser resolves no host names, so it reaches only loopback."""
    program = shutil.which("chromium")
    if program is None:
        raise LookupError("chromium is missing: run `./run setup` as root, or `apt-get install chromium`")
    arguments = ["--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with (
        sync_playwright() as playwright,
        playwright.chromium.launch(executable_path=program, args=arguments) as browser,
    ):
        yield browser


@contextmanager
def signed_in(browser: Browser, served: Served, path: str = "/", **settings: Any) -> Iterator[Page]:
    """A page in a new profile. `settings` are those of Playwright's browser contexts."""
    defaults: dict[str, Any] = {
        "viewport": {"width": 1440, "height": 900},
        "locale": "en-US",
        "reduced_motion": "reduce",
    }
    with browser.new_context(base_url=served.origin, **(defaults | settings)) as context:
        context.set_default_timeout(WAIT_MS)
        page = context.new_page()
        page.goto(served.sign_in_url().replace("/#", f"{path}#"))
        page.locator(".identity").wait_for()
        yield page


class Terminal:
    """The terminal pane of a page, which must be shown."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.prompt = page.locator(".prompt textarea")
        self.output = page.locator(".terminal-pane [role=log]")

    def start(self, text: str) -> None:
        self.prompt.fill(text)
        self.prompt.press("Enter")

    def run(self, text: str) -> str:
        """Waits for the end of a command, and returns its output and errors."""
        self.page.locator(".prompt:not(.busy)").wait_for()
        self.start(text)
        self.page.locator(".prompt:not(.busy)").wait_for()
        printed = self.output.locator(".typed:not(:has(~ .typed)) ~ pre").all_text_contents()
        return "".join(printed)
