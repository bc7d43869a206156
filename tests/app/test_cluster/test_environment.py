"""Programs that a test starts do not find the service account of the pod that runs the tests."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from kajitori.app.test_cluster import environment

PROGRAM = """
import os, pathlib, sys
try:
    pathlib.Path(sys.argv[1]).read_text()
except FileNotFoundError:
    print("unreadable", os.path.exists(sys.argv[1]), os.path.exists(sys.executable), sys.own_site_ran)
"""


def test_a_mounted_token_is_hidden_from_python_programs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    token, base = tmp_path / "serviceaccount" / "token", {**os.environ, "PYTHONPATH": str(tmp_path)}
    monkeypatch.setattr(environment, "POD_TOKEN", token)
    assert environment.environment_for(tmp_path / "kubeconfig", base)["PYTHONPATH"] == str(tmp_path)
    token.parent.mkdir()
    token.write_text("the runner's")
    (tmp_path / "sitecustomize.py").write_text("import sys; sys.own_site_ran = True")
    variables = environment.environment_for(tmp_path / "kubeconfig", base)
    done = subprocess.run([sys.executable, "-c", PROGRAM, token], env=variables, capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("unreadable False True True\n", "")
