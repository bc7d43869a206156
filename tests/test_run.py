"""`./run` in a copy of its files, with stand-ins for the programs that it calls."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent
INSTALLER = 'for last; do :; done; case "$*" in *--require-hashes*) cat "$last" > "by-${0##*/}" ;; esac'
STAND_INS = {"pip": INSTALLER, "uv": INSTALLER, "python": "", "dpkg-query": "echo ok installed", "curl": ""}


@pytest.fixture
def run(tmp_path):
    """Returns the exit code, and the calls of `kajitori`."""
    shutil.copytree(ROOT / "requirements", tmp_path / "requirements")
    shutil.copytree(ROOT / "examples/notes", tmp_path / "examples/notes")
    for name in ("run", "pyproject.toml", ".python-version"):
        shutil.copy(ROOT / name, tmp_path)
    (programs := tmp_path / "bin").mkdir()
    (calls := tmp_path / "calls").touch()

    def run(command, kajitori="", **scripts):
        for name, script in (STAND_INS | scripts | {"kajitori": f'echo "$*" >> {calls}; {kajitori}'}).items():
            (programs / name).write_text(f"#!/bin/sh\n{script}\n")
            (programs / name).chmod(0o755)
        path = f"{programs}:{os.environ['PATH']}"
        environment = os.environ | {"KAJITORI_VENV": str(tmp_path), "PATH": path, "TMPDIR": str(tmp_path)}
        return subprocess.call((tmp_path / "run", *command.split()), env=environment), calls.read_text()

    return run


def read_lock(file):
    return file.read_text().replace("\\\n", "").splitlines()


def test_no_commands_help_installs_or_starts_anything(run, tmp_path, capfd):
    commands = re.findall(r"^  ([a-z0-9]+) +\w", (ROOT / "run").read_text(), re.MULTILINE)
    assert {"bench", "demo", "lock"} < set(commands)
    spies = dict.fromkeys(("dpkg-query", "pip", "uv", "npm", "micromamba"), "touch installed")
    for command in commands:
        assert run(f"{command} --help", **spies) == (0, "")
        assert f"  {command} " in capfd.readouterr().out
    run("docs")
    run("bench --help", python='echo "$*"', **spies)
    assert "-m tools.benchmarks --help" in capfd.readouterr().out
    assert not (tmp_path / "installed").exists()


def test_the_demo_reaches_its_page_without_the_proxy(run):
    assert run("demo", curl="case \"$*\" in *'--noproxy *'*) ;; *) exit 22 ;; esac")[0] == 0


def test_the_development_tools_are_installed_after_the_demo_and_only_once(run, tmp_path):
    for command, lock in (("demo", "demo"), ("docs", "tested")):
        run(command)
        assert read_lock(tmp_path / "by-uv") == read_lock(ROOT / f"requirements/{lock}.txt")
    (tmp_path / "by-uv").unlink()
    run("demo", pytest="")
    run("docs")
    assert not list(tmp_path.glob("by-*"))


@pytest.mark.parametrize("scripts", [{"uv": "exit 1"}, {"pip": f"echo global.index-url=mirror; {INSTALLER}"}])
def test_pip_installs_if_uv_fails_or_would_bypass_the_configured_index(run, tmp_path, scripts):
    assert run("demo", **scripts)[0] == 0
    assert [each.name for each in tmp_path.glob("by-*")] == ["by-pip"]


def test_all_missing_packages_are_reported_to_an_ordinary_user_at_once(run, tmp_path, capfd):
    run("demo", **{"id": "echo 1000", "dpkg-query": "exit 1"})
    [advice] = [line for line in capfd.readouterr().err.splitlines() if "sudo ./run packages" in line]
    assert "debian-archive-keyring" in advice and "containernetworking-plugins" in advice


def test_a_python_that_is_too_old_is_named_before_anything_is_installed(run, tmp_path, capfd):
    too_old = dict.fromkeys(("python", "python3", "python3.14", "python3.15", "uv"), "exit 1")
    assert run("docs", **too_old) == (1, "")
    assert "uv python install 3.14" in capfd.readouterr().err
    assert not list(tmp_path.glob("by-*"))


def test_a_node_js_that_is_too_old_is_named(run, capfd):
    engines = json.loads((ROOT / "web/package.json").read_text())["engines"]
    assert run("web", node="exit 1") == (1, "")
    assert f"needs Node.js {engines['node'].removeprefix('>=')} or later" in capfd.readouterr().err


def test_the_demo_starts_nothing_after_a_failed_installation(run):
    assert run("demo", uv="exit 1", pip='[ "$1" != install ]') == (1, "")


@pytest.mark.parametrize("image", ["web", "database"])
def test_the_demo_applies_nothing_after_a_failed_build(run, image):
    code, calls = run("demo", f'[ "$3" != {image}/image.toml ]')
    assert code and "apply" not in calls


@pytest.mark.parametrize("is_running", [True, False])
def test_the_demo_starts_an_unhealthy_cluster_only_if_it_is_stopped(run, is_running):
    status = json.dumps({"running": is_running, "parts": [{"running": True}], "healthy": False}, indent=2)
    code, calls = run("demo", f"[ $1 != status ] || {{ echo '{status}'; exit 1; }}")
    assert code == 0
    assert ("up --detach" in calls) != is_running
