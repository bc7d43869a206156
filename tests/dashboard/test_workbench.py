"""The terminal and the editor below every page, in Chromium, and the route behind them."""

import json

import pytest
from playwright.sync_api import expect

from tests.support.dashboard import MARKUP, Api, accessibility_faults, press, visit, watched
from tools.harness.dashboard import Terminal, signed_in

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def own_page(browser, served):
    with signed_in(browser, served) as page:
        press(page, "Terminal", ".dock-bar")
        yield page


@pytest.fixture
def terminal(own_page):
    with watched(own_page):
        press(own_page, "Clear", ".dock")
        yield Terminal(own_page)


def test_output_stays_text_and_outlives_navigation(terminal, own_page):
    assert terminal.run(f"echo '{MARKUP}'") == f"{MARKUP}\n"
    visit(own_page, "/history?namespace=shop")
    expect(own_page.locator(".prompt")).to_contain_text("shop $")
    expect(terminal.output).to_contain_text(MARKUP)
    assert own_page.locator("[data-markup]").count() == 0


@pytest.mark.parametrize(
    ("lines", "output"),
    [
        (["cat <<'END' | wc -l", "it's", "END"], "1\n"),
        (["echo 'a", "b'"], "a\nb\n"),
        (["echo a \\", "b # it's"], "a b\n"),
        (["echo a &&", "echo '<<b'"], "a\n<<b\n"),
    ],
)
def test_enter_continues_an_incomplete_command(terminal, lines, output):
    for line in lines:
        assert terminal.output.inner_text() == ""
        terminal.page.keyboard.insert_text(line) if line is not lines[0] else terminal.prompt.fill(line)
        terminal.prompt.press("Enter")
    expect(terminal.output.locator(".stdout")).to_have_text(output)


def test_the_keys_of_a_shell(terminal):
    terminal.run("echo one\necho two")
    terminal.run("echo three")
    terminal.prompt.fill("draft")
    for key, text in (("Up", "echo three"), ("Up", "echo one\necho two"), ("Down", "echo three"), ("Down", "draft")):
        terminal.prompt.press(f"Arrow{key}")
        expect(terminal.prompt).to_have_value(text)
    terminal.prompt.press("Control+u")
    expect(terminal.prompt).to_have_value("")
    terminal.start("echo begun; sleep 600; echo never")
    expect(terminal.output.locator(".stdout").last).to_have_text("begun")
    terminal.start("echo early")
    expect(terminal.output.locator(".stderr")).to_contain_text("A command is still running")
    expect(terminal.prompt).to_have_value("echo early")
    terminal.prompt.press("Control+c")
    expect(terminal.output.locator(".stderr").last).to_contain_text("^C")
    assert terminal.run("echo after") == "after\n"


def test_the_enter_that_confirms_japanese_input_runs_nothing(terminal, own_page):
    terminal.prompt.fill("echo ")
    tools = own_page.context.new_cdp_session(own_page)
    tools.send("Input.imeSetComposition", {"text": "かじとり", "selectionStart": 4, "selectionEnd": 4})
    tools.send("Input.dispatchKeyEvent", {"type": "rawKeyDown", "key": "Enter", "windowsVirtualKeyCode": 229})
    tools.send("Input.insertText", {"text": "舵取り"})
    expect(terminal.prompt).to_have_value("echo 舵取り")
    assert terminal.output.inner_text() == ""
    terminal.prompt.press("Enter")
    expect(terminal.output.locator(".stdout")).to_have_text("舵取り")


def test_a_failed_command_names_a_character_that_only_looks_like_ascii(terminal):
    assert 'the character "\u2013"' in terminal.run("kubectl get pods \u2013o wide")
    assert terminal.run("echo \u2013o") == "\u2013o\n"


def test_a_japanese_page_translates_kajitoris_errors_but_not_those_of_kubectl_or_any_output(terminal, own_page):
    own = "the option -z is not available here"
    assert terminal.run("sh -z") == f"sh: {own}\n"
    press(own_page, "日本語", "header.top")
    try:
        assert terminal.run("sh -z") == "sh: オプション-zは、ここでは使えません\n"
        assert terminal.run(f"echo '{own}'") == f"{own}\n"
        assert terminal.run("kubectl get pod a") == 'Error from server (NotFound): pods "a" not found\n'
    finally:
        press(own_page, "English", "header.top")


def test_the_editor_and_the_terminal_share_files_which_survive_a_reload(terminal, own_page):
    terminal.run(f"echo{' word' * 1000}")
    press(own_page, "Editor", ".dock-bar")
    own_page.locator(".editor-pane").wait_for()
    expect(terminal.prompt).to_be_in_viewport()
    press(own_page, "New file", ".dock")
    press(own_page, "Create", "dialog")
    own_page.get_by_role("textbox", name="app.yaml").fill("a: 1\n")
    terminal.run("echo 'b: 2' >> app.yaml; cat app.yaml > copy.yaml; rm app.yaml")
    expect(own_page.get_by_role("textbox", name="copy.yaml")).to_contain_text("a: 1b: 2")
    assert accessibility_faults(own_page) == []
    own_page.reload()
    assert terminal.run("ls; cat copy.yaml") == "copy.yaml\na: 1\nb: 2\n"


@pytest.mark.parametrize("files", [{"a": 1}, {"a": "x" * 1_000_001}, {str(number): "" for number in range(1001)}])
def test_files_are_bounded(api, files):
    assert api.post("/shell", {"text": "ls", "files": files})[0] == 400


def test_the_terminal_of_a_read_only_dashboard_changes_only_files(viewer, cluster):
    text = "kubectl get deployment web -o name > found; kubectl create configmap forbidden"
    body = Api(viewer).request("POST", "/shell", json.dumps({"text": text, "namespace": "shop"}))[2]
    files, error, end = (json.loads(line) for line in body.splitlines())
    assert files == {"files": {"found": "deployment.apps/web\n"}}
    assert "read-only" in error["stderr"] and end == {"exit": 1}
    assert "forbidden" not in cluster.kubectl("-n", "shop", "get", "configmaps")
