"""The dashboard's terminal, logs, plots and forwarded ports with a real container."""

import re
import socket
import urllib.request
from contextlib import suppress

import pytest
from playwright.sync_api import expect

from tests.support.cluster.own_namespace import container, http_server, namespace, pod
from tests.support.dashboard import follow, press, shows, watched
from tools.harness.cluster import eventually
from tools.harness.dashboard import WAIT_MS, chromium, dashboard, signed_in

pytestmark = pytest.mark.e2e


def test_a_shell_writes_to_the_followed_log_of_its_container(notes):
    expect.set_options(timeout=WAIT_MS)
    with (
        namespace(notes, "dashboard") as space,
        dashboard(notes.data_dir / "kubeconfig") as served,
        chromium() as browser,
    ):
        listening = {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 10}
        space.apply(pod("shell", container(f"echo started; {http_server()}", readinessProbe=listening)))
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
            press(page, "Forward a port", ".page-header")
            page.get_by_label("Port in the cluster").fill("8080")
            press(page, "Forward a port", "dialog")
            follow(page, "Overview")
            address = page.locator(".forwards a").get_attribute("href")

            def content():
                with suppress(OSError), urllib.request.urlopen(address, timeout=WAIT_MS / 1000) as response:
                    return response.read()

            assert content() == b"shell"
            press(page, "Stop forwarding")
            eventually(lambda: content() is None, "the end of the forwarding")
            page.go_back()
            with socket.create_server(("127.0.0.1", 0)) as taken:
                press(page, "Forward a port", ".page-header")
                page.get_by_label("Port in the cluster").fill("8080")
                page.get_by_label("Local port").fill(str(taken.getsockname()[1]))
                press(page, "Forward a port", "dialog")
                shows(page, "address already in use", within=".forwards")
