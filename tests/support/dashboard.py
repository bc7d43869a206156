"""Ways to use a running dashboard: its HTTP API, its live feeds, and its page."""

import http.client
import json
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import websocket
from playwright.sync_api import expect

from tools.harness.dashboard import WAIT_MS

AXE = Path(__file__).parents[2] / "web" / "node_modules" / "axe-core" / "axe.min.js"
RESTORE = """async ({ local, ...stores }) => {
  const name = `kajitori:${new URL(".", location).pathname}`, request = indexedDB.open(name, 1);
  for (const [key, text] of Object.entries(local)) localStorage[key.replace("kajitori:/", name)] = text;
  request.onupgradeneeded = () => Object.entries(stores).forEach(([own, rows]) => {
    const store = request.result.createObjectStore(own);
    for (const [key, row] of rows) store.put(key === "journal" ? Uint8Array.fromHex(row) : row, key);
  });
  await new Promise((resolve) => (request.onsuccess = resolve));
}"""
"""Gives a browser what `tools/generate/saved_playground.py` has recorded."""
MARKUP = "<img data-markup src=x onerror=alert(1)>"
"""It has no slash, so it can also be the name of a Role."""
MARKUP_RULE = json.dumps(
    {"labels": {"app": "markup"}, "logs": f"\x1b[31m{MARKUP}\n", "exec": [{"command": "sh", "stdout": MARKUP}]}
)


class Api:
    """Requests like those of the signed-in page. A header with the value None is left out."""

    def __init__(self, served):
        self.origin, self.token = served.origin, ""
        self.host = self.origin.removeprefix("http://")
        self.token = self.post("/sign-in", {"code": served.sign_in_url().partition("#code=")[2]})[1]["token"]

    def request(self, method, path, body=None, **headers):
        sent = {"Host": self.host, "Origin": self.origin, "Authorization": f"Bearer {self.token}", **headers}
        connection = http.client.HTTPConnection(self.host, timeout=WAIT_MS / 1000)
        try:
            connection.request(method, path, body, {name: value for name, value in sent.items() if value is not None})
            response = connection.getresponse()
            return response.status, response.headers, response.read()
        finally:
            connection.close()

    def post(self, path, params, **headers):
        status, _, body = self.request("POST", path, json.dumps(params), **headers)
        return status, json.loads(body)

    def call(self, call, /, **params):
        status, result = self.post(f"/call/{call}", params)
        assert status == 200, result
        return result

    @contextmanager
    def socket(self, path="/live", origin="", token=""):
        protocols = ["kajitori", f"token.{token or self.token}"]
        opened = websocket.WebSocket()
        try:
            url = f"ws://{self.host}{path}"
            opened.connect(url, origin=origin or self.origin, subprotocols=protocols, timeout=WAIT_MS / 1000)
            yield opened
        finally:
            opened.shutdown()


def deployment(name, replicas=2, **container):
    labels = {"app": name}
    spec = {"containers": [{"name": "main", "image": f"{name}:1", **container}]}
    template = {"metadata": {"labels": labels}, "spec": spec}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template},
    }


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


@contextmanager
def watched(page):
    """Fails on a script error, a violated Content-Security-Policy, an alert, or a request to another origin."""
    faults, origin = [], page.evaluate("location.origin")

    def is_own(url):
        return url.removeprefix("blob:").startswith(f"{origin}/")

    def on_console(message):
        if message.type == "error" and "Failed to load resource" not in message.text:
            faults.append(message.text)

    def on_dialog(dialog):
        faults.append(f"{dialog.type}: {dialog.message}")
        dialog.accept()

    listeners = {
        "console": on_console,
        "dialog": on_dialog,
        "pageerror": lambda error: faults.append(error.stack),
        "request": lambda request: is_own(request.url) or faults.append(request.url),
    }
    for event, listener in listeners.items():
        page.on(event, listener)
    try:
        yield
    finally:
        for event, listener in listeners.items():
            page.remove_listener(event, listener)
    assert not faults, faults


def visit(page, url):
    """Like the browser's back button; a new document would cost a second of CPU time."""
    page.evaluate("url => { history.pushState(null, '', url); dispatchEvent(new PopStateEvent('popstate')); }", url)


def shows(page, *texts, within="main"):
    for text in texts:
        expect(page.locator(within).first).to_contain_text(text)


def press(page, name, within="main"):
    page.locator(within).get_by_role("button", name=name, exact=True).click()


def follow(page, name):
    page.get_by_role("link", name=name, exact=True).first.click()


@cache
def _axe():
    assert AXE.exists(), "axe-core is missing: run ./run setup"
    return AXE.read_text()


RUN_AXE = """async (options) => {
  // axe gives no verdict on a gradient, so each gradient has a colour behind it, which is checked in its place.
  const plain = new CSSStyleSheet();
  plain.replaceSync("* { background-image: none !important }");
  document.adoptedStyleSheets = [plain];
  const { violations, incomplete } = await axe.run(options).finally(() => (document.adoptedStyleSheets = []));
  // It also takes text in the colour of its background for hidden on purpose.
  const isInvisible = (node) => node.any.some((check) => check.data?.messageKey === "equalRatio");
  const faults = [...violations, ...incomplete.map((rule) => ({ ...rule, nodes: rule.nodes.filter(isInvisible) }))];
  return faults.flatMap((rule) => rule.nodes.map((node) => `${rule.id}: ${node.html} ${node.failureSummary}`));
}"""
CONTRAST_AND_LABELS = (
    *("color-contrast", "link-in-text-block", "html-lang-valid", "valid-lang"),
    *("label", "button-name", "link-name", "select-name", "aria-input-field-name", "role-img-alt", "image-alt"),
)


def accessibility_faults(page, *rules):
    """The findings of axe: all of its default rules, or only the given ones."""
    if not page.evaluate("'axe' in window"):
        page.evaluate(_axe())
    options = {"resultTypes": ["violations", "incomplete"], "preload": False}
    return page.evaluate(RUN_AXE, options | ({"runOnly": list(rules)} if rules else {}))


def faults_in_every_look(page):
    """The findings of axe in both themes and languages. The page begins and ends in English and the light theme."""
    faults = accessibility_faults(page)
    theme, language = (page.locator(f"header.top .buttons:last-child > {each}") for each in (".icon-button", "[lang]"))
    # An open dialog covers the buttons, so they get the event without a pointer.
    for button in (theme, language, theme):
        button.dispatch_event("click")
        look = page.evaluate("`${document.documentElement.lang}, ${document.documentElement.dataset.theme}`")
        faults += [f"{look}: {each}" for each in accessibility_faults(page, *CONTRAST_AND_LABELS)]
    language.dispatch_event("click")
    return faults


def drop(page, path):
    """Drags a file or a folder onto the page."""
    session = page.context.new_cdp_session(page)
    data = {"items": [], "files": [str(path)], "dragOperationsMask": 1}
    for kind in ("dragEnter", "dragOver", "drop"):
        session.send("Input.dispatchDragEvent", {"type": kind, "x": 400, "y": 300, "data": data})
