"""The advice for a missing extra names the installer in use, and the package's own source."""

import sys
from pathlib import Path

import pytest

from kajitori.kit.installation import extra_command

SOURCE = "'kajitori[node] @ file:///dist/kajitori.whl'"


@pytest.mark.parametrize(
    ("file", "installer", "command"),
    [
        ("tool/uv-receipt.toml", "uv", f"uv tool install --force {SOURCE}"),
        ("tool/pipx_metadata.json", "pip", f"pipx install --force {SOURCE}"),
        ("archive-v0/a/pyvenv.cfg", "uv", f"uvx --from {SOURCE} kajitori"),
        ("venv/pyvenv.cfg", "uv", f"uv pip install --python /own/python {SOURCE}"),
        ("venv/pyvenv.cfg", "pip", "/own/python -m pip install 'kajitori[node]'"),
    ],
)
def test_the_command_fits_the_installer(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, file: str, installer: str, command: str
) -> None:
    prefix = (tmp_path / file).parent
    (metadata := prefix / "kajitori-1.dist-info").mkdir(parents=True)
    (tmp_path / file).touch()
    (metadata / "INSTALLER").write_text(f"{installer}\n")
    (metadata / "direct_url.json").write_text('{"url": "file:///dist/kajitori.whl", "archive_info": {}}')
    monkeypatch.syspath_prepend(prefix)
    monkeypatch.setattr(sys, "prefix", str(prefix))
    monkeypatch.setattr(sys, "executable", "/own/python")
    assert extra_command("node") == command
