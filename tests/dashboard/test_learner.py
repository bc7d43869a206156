"""The page around the terminal of the exported site: editing, files, URLs, completion, and a phone."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from playwright.sync_api import expect

from kajitori.learn.course.catalogue import BUILT_IN
from tests.support.dashboard import accessibility_faults, drop, press, watched
from tests.support.lessons import lesson_text
from tools.harness.course import Panel
from tools.harness.dashboard import Terminal
from tools.harness.playground import exported_site, new_tab, until_ready

pytestmark = pytest.mark.slow
SUMMARY = "![own](own.svg) ![far](https://example.com/a.png) [script](javascript:alert(1)) ![lost](lost.png)"


def config_map(name):
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n"


@pytest.fixture(scope="module")
def page(browser, copy_playground):
    added = {
        "files.txt": "第1章/a b.yaml\n./#1.txt\n",
        "files/#1.txt": "listed\n",
        "files/第1章/a b.yaml": config_map("shipped"),
        "lessons/index.txt": "a.yaml\n",
        "lessons/a.yaml": lesson_text(title="Illustrated", summary=SUMMARY),
        "lessons/own.svg": (BUILT_IN / "rbac.svg").read_text(),
    }
    with exported_site(copy_playground) as site, new_tab(browser) as page:
        for name, text in added.items():
            (site.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (site.directory / name).write_text(text, "utf-8")
        page.goto(site.url)
        until_ready(page)
        yield page


@pytest.fixture
def terminal(page):
    return Terminal(page)


@pytest.fixture
def other_site():
    """Its URL, and the headers of its requests. It lets other pages read all paths but one."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.headers)
            self.send_response(404 if self.path == "/missing" else 200)
            if self.path != "/closed":
                self.send_header("Access-Control-Allow-Origin", "*")
            self.end_headers()
            self.wfile.write(b" " * ((4 << 20) + 1) if self.path == "/large" else config_map("fetched").encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", requests
        server.shutdown()


def test_a_teachers_files_are_there_and_tab_completes(page, terminal):
    assert terminal.run("kubectl apply -f 第1章") == "configmap/shipped created\n"
    assert terminal.run("cat '#1.txt'") == "listed\n"
    for typed, completed in (("k get cm sh", "k get cm shipped "), ("k get no s", "k get no simulated-")):
        terminal.prompt.fill(typed)
        terminal.prompt.press("Tab")
        expect(terminal.prompt).to_have_value(completed)
    expect(page.locator(".screen .choices span")).to_have_count(3)
    terminal.prompt.fill("")
    terminal.prompt.press("Tab")
    expect(terminal.prompt).not_to_be_focused()


def test_kubectl_edit_waits_for_the_editor_which_marks_a_full_width_space(page, terminal):
    with watched(page):
        terminal.start("kubectl create cm edited; kubectl edit cm edited; kubectl get cm edited -o jsonpath={.data}")
        expect(page.locator("dialog .cm-content")).to_be_focused()
        page.keyboard.press("Control+End")
        page.keyboard.insert_text("data: {a: b\u3000c}")
        page.keyboard.press("Escape")
        expect(page.locator("dialog .lookalike")).to_have_count(1)
        page.keyboard.press("Control+s")
        expect(terminal.output).to_contain_text('{"a":"b\u3000c"}')
        expect(page.locator(".prompt:not(.busy) textarea")).to_be_focused()


def test_a_url_is_fetched_only_after_consent_and_without_credentials(page, terminal, other_site):
    url, requests = other_site
    page.context.add_cookies([{"name": "private", "value": "1", "url": url}])
    for button, output in (("Cancel", "was cancelled"), ("Allow this site until I reload", "fetched created")):
        terminal.start(f"kubectl apply -f {url}/a.yaml")
        expect(page.locator("dialog")).to_contain_text(f"{url}/a.yaml")
        assert requests == []
        press(page, button, "dialog")
        expect(terminal.output).to_contain_text(output)
        expect(page.locator(".prompt.busy")).to_have_count(0)
    for path, error in {"closed": "(CORS)", "missing": "404", "large": "4 MiB"}.items():
        assert error in terminal.run(f"kubectl apply -f {url}/{path}")
    assert "without a user" in terminal.run(f"kubectl apply -f {url.replace('//', '//a:b@')}")
    assert len(requests) == 4 and not any(each["Cookie"] or each["Referer"] for each in requests)


def test_a_dropped_folder_keeps_its_paths_and_replaces_nothing(page, terminal, tmp_path):
    contents = {f"part/{number}.yaml": config_map(f"c{number}") for number in range(120)}
    for name, text in (contents | {"notes.txt": "theirs", "logo.png": "\0", ".git/config": ""}).items():
        (tmp_path / "book" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "book" / name).write_text(text)
    terminal.run("mkdir book; echo mine > book/notes.txt")
    drop(page, tmp_path / "book")
    expect(page.locator(".editor-pane .callout")).to_contain_text("Added 121 files")
    expect(page.locator(".editor-pane .callout")).to_contain_text("book/logo.png")
    assert terminal.run("cat book/notes.txt book/notes-2.txt") == "mine\ntheirs"
    assert terminal.run("kubectl create -R -f book --dry-run=client").count("created") == 120


def test_a_lesson_shows_its_pictures_and_loads_nothing_from_elsewhere(page):
    panel = Panel(page)
    with watched(page):
        panel.show("Illustrated")
        expect(panel.element).to_contain_text("lost.png is missing")
        expect(panel.element.get_by_alt_text("own")).not_to_have_js_property("naturalWidth", 0)
        expect(panel.element.locator(".prose a")).to_have_text(["far"])
        panel.start("probes")
        expect(panel.element.locator("img")).not_to_have_js_property("naturalWidth", 0)
        expect(panel.element.locator(".saw")).to_have_text("There is no Deployment web.")
        panel.solve(2)


def test_a_phone_shows_one_pane_at_a_time(page):
    page.set_viewport_size({"width": 390, "height": 664})
    press(page, "Menu", ".top")
    press(page, "日本語", ".top")
    press(page, "メニュー", ".top")
    panes = {"レッスン": ".course", "ターミナル": ".terminal-pane", "エディター": ".editor-pane", "クラスター": "main"}
    for name, pane in panes.items():
        press(page, name, ".pane-tabs")
        expect(page.locator(pane)).to_be_visible()
        assert page.locator(pane).bounding_box()["height"] > 550
        assert page.evaluate("document.documentElement.scrollWidth") == 390
    assert accessibility_faults(page) == []
