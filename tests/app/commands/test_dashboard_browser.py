"""The dashboard's sign-in code reaches the browser through a private file."""

import queue
from contextlib import ExitStack
from pathlib import Path

from kajitori.app.commands import dashboard

URL = "http://127.0.0.1:4000/#code=once"


def test_the_browser_gets_a_private_file_and_not_the_code(tmp_path, monkeypatch):
    opened = queue.SimpleQueue()
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    monkeypatch.setattr(dashboard.webbrowser, "open", opened.put)
    with ExitStack() as cleanup:
        dashboard._open_browser(URL, cleanup)
        (page,) = tmp_path.glob("*/*")
        assert opened.get(timeout=60) == page.as_uri()
        assert f'content="0; url={URL}"' in page.read_text()
        assert [each.stat().st_mode & 0o077 for each in (page, page.parent)] == [0, 0]
    assert not any(tmp_path.iterdir())


def test_without_a_writable_home_no_browser_starts(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(Path, "home", lambda: tmp_path / "absent")
    monkeypatch.delattr(dashboard, "webbrowser")
    dashboard._open_browser(URL, ExitStack())
    assert "open the URL yourself" in capsys.readouterr().err
