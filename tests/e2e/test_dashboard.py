"""The dashboard's terminal, logs and plots with a real container."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.cluster.own_namespace import container, namespace, pod
from tests.support.dashboard import follow, press, shows, watched
from tools.harness.dashboard import WAIT_MS, chromium, dashboard, signed_in

pytestmark = pytest.mark.e2e


def test_a_shell_writes_to_the_followed_log_of_its_container(notes):
    expect.set_options(timeout=WAIT_MS)
    with (
        namespace(notes, "dashboard") as space,
        dashboard(notes.data_dir / "kubeconfig") as served,
        chromium() as browser,
    ):
        space.apply(pod("shell", container("echo started; exec sleep 1000")))
        space.ready("shell")
        url = f"/resources/pods/{space.name}/shell"
        with signed_in(browser, served, f"{url}/terminal") as page, watched(page):
            logs = page.context.new_page()
            logs.goto(f"{url}/logs")
            shows(logs, "started", within=".log")
            press(page, "Open a shell")
            shows(page, re.compile("[#$] "), within=".xterm-rows")
            page.keyboard.type("echo answer $((6 * 7)) > /proc/1/fd/1; stty size\n")
            shows(logs, "answer 42", within=".log")
            shows(page, re.compile(r"\d+ 1\d\d"), within=".xterm-rows")  # the window's size, not the default of 80
            page.keyboard.type("exit 3\n")
            shows(page, "exit code", "Open a shell")
            follow(page, "Summary")
            shows(page, "MiB", within=".plots")
