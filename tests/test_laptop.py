"""The parts of the laptop's set-up that need no virtual machine. `./run vm --laptop` runs the script itself."""

import json
import re
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.cluster.host import doctor
from kajitori.cluster.host.kernel_limits import needed_limits
from kajitori.cluster.host.linux_features import require_linux_for_nodes
from kajitori.cluster.sandbox import requirements
from kajitori.kit import installation
from kajitori.kit.errors import CommandError
from kajitori.kit.system import support
from kajitori.kubelet.config import MAX_PODS

ROOT = Path(__file__).parents[1]


def rejection(monkeypatch, system, origin):
    monkeypatch.setattr(support, "sys", SimpleNamespace(platform=system))
    monkeypatch.setattr(installation, "_read_metadata", lambda _: json.dumps(origin))
    with pytest.raises(CommandError) as raised:
        require_linux_for_nodes()
    return str(raised.value)


@pytest.mark.parametrize(("system", "name"), [("darwin", "macOS"), ("win32", "Windows")])
def test_up_prints_the_commands_of_the_page(monkeypatch, system, name):
    printed = rejection(monkeypatch, system, {"url": "https://git.example.com/kajitori.git", "vcs_info": {}})
    section = (ROOT / "docs/tutorials/laptop.md").read_text().split(f"cluster on {name}\n")[1].split("\n## ")[0]
    blocks = re.findall(r"^```\w+\n(?!export)(.*?)^```", section, re.M | re.S)
    assert blocks and re.findall(r"^  (.*)", printed, re.M) == "".join(blocks).splitlines()


@pytest.mark.parametrize("origin", [{}, {"url": "https://example.com/k.whl"}, {"url": "file:///C:/k", "vcs_info": {}}])
def test_up_asks_for_the_url_if_the_virtual_machine_could_not_clone_the_origin(monkeypatch, origin):
    printed = rejection(monkeypatch, "win32", origin)
    assert "git clone URL " in printed and "Replace URL" in printed


def test_the_script_and_the_manual_install_what_doctor_asks_for(monkeypatch, tmp_path):
    listing = ("sh", "-c", ". requirements/debian.sh; echo $LAPTOP_PACKAGES")
    installed = {word.partition(":")[0] for word in subprocess.check_output(listing, cwd=ROOT, text=True).split()}
    page = (ROOT / "docs/tutorials/installation.md").read_text()
    documented = set(re.search(r"^apt-get install (.*?[^\\])$", page, re.M | re.S)[1].split())
    monkeypatch.setattr("shutil.which", lambda *_, **__: None)
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    monkeypatch.setattr("platform.freedesktop_os_release", dict)
    monkeypatch.setattr(doctor, "CNI_FOLDERS", ())
    monkeypatch.setattr(doctor, "KEYRING", tmp_path / "missing")
    findings = [*doctor.node_findings(tmp_path, only_fatal=True), *requirements.findings(tmp_path)]
    asked = {name: each for each in findings for name in re.findall(r"apt-get install ([\w-]+)", each.remedy)}
    # Rootless clusters use no AppArmor profiles.
    assert {"containerd", "uidmap", "buildah"} <= asked.keys() - {"apparmor"} <= installed
    assert {name for name, finding in asked.items() if finding.fatal} <= documented


def test_the_script_raises_the_limits_that_a_full_node_needs():
    raised = re.search(r"^KERNEL_LIMITS='(.*)'", (ROOT / "laptop/provision.sh").read_text(), re.M)[1]
    needed = needed_limits(MAX_PODS, rootless=True, cgroup_v2=True)
    assert raised.replace("/", ".").split() == [f"{limit.sysctl}={limit.needed}" for limit in needed]


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("--force", "unknown option --force"),
        ("--user", "--user needs a name"),
        ("one two", "two: only one source"),
        ("unpacked", "unpacked is not a git clone"),
        ("--user=no-such-user file:///missing", "no-such-user does not exist"),
        ("--user root file:///missing", "belongs to an ordinary user"),
    ],
)
def test_the_script_rejects_wrong_arguments(arguments, reason, tmp_path):
    command = (ROOT / "laptop/provision.sh", *arguments.split())
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 1 and reason in done.stderr
