"""Types the commands of docs/tutorials/four-machines.md."""

import json
import os
import re
from pathlib import Path

import pytest

from kajitori import __version__
from tests.e2e.test_upgrade_machines import release_before
from tests.support.cluster.releases import Release, containers, versions
from tests.support.cluster.steady_load import steady_load
from tests.support.cluster.workstation import Workstation, rebooting
from tools.harness.cluster import ROOT, eventually
from tools.harness.machines import Laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

PAGE = (ROOT / "docs/tutorials/four-machines.md").read_text()
NAMES = ("node-1", "server-2", "server-3", "worker")
REPLICATED = """
kubectl -n notes get deployment web -o json | sed 's/"app": "web"/"app": "steady"/; s/"name": "web"/"name": "steady"/
  s,/readyz,/healthz,' | kubectl create -f -
kubectl -n notes expose deployment steady --port 80 --target-port http
kubectl -n notes create ingress steady --rule 'steady.test/*=steady:80'
kubectl -n notes create poddisruptionbudget steady --selector app=steady --max-unavailable 1
kubectl -n notes rollout status deployment/steady --timeout 300s
curl -fsS --retry 20 --retry-delay 1 -H 'Host: steady.test' http://192.168.10.100/whoami
"""
"""A copy of the web server that stays ready without the database, which has only one replica."""


def blocks(language: str, text: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def test_notes_survive_a_lost_server_an_upgrade_and_a_rebuild(lab: Laboratory, tmp_path: Path) -> None:
    scripts = {section.partition("\n")[0]: "".join(blocks("sh", section)) for section in PAGE.split("\n## ")}
    machines = {name: lab[f"a{number}"] for number, name in enumerate(NAMES, 1)}
    first, second = lab["a1"], lab["a2"]
    for machine in machines.values():
        machine.add_uplink()
    if not (earlier := os.environ.get("KAJITORI_UPGRADE_FROM")):
        Release(earlier := tmp_path / "before", release_before(__version__))
    shell = Workstation(lab, machines, tmp_path, Path(earlier))

    printed = shell.type(scripts.pop("Create the cluster"))
    shell.type(scripts.pop("Deploy the application"))
    shell.type("kubectl -n notes expose deployment web --name lb --type LoadBalancer --port 8080")
    shell.type("kubectl -n notes wait service/lb ingress/notes --for=jsonpath={..ingress[0].ip}=192.168.10.100")

    first.kill()
    shell.type(scripts.pop("Lose a server"))
    assert "second" in shell.type("curl -fsS -m 30 http://192.168.10.100:8080/notes")
    first.reinstall()
    first.add_uplink()
    printed += shell.type(scripts.pop("Replace the server"))

    shell.type(REPLICATED)
    before = containers(second, "-n", "notes")
    with steady_load(lab, tmp_path / "kubeconfig", "192.168.10.100", "steady.test"):
        shell.type(scripts.pop("Upgrade"))
        assert versions(second) == dict.fromkeys(NAMES, __version__)
        shell.type(scripts.pop("Change an option"))
        assert containers(second, "-n", "notes") == before
        with rebooting(machines, tmp_path):
            printed += shell.type(scripts.pop("Reboot"))
    assert all(text in printed for text in blocks("text", PAGE))
    shell.type("kubectl -n notes delete deployment/steady")
    eventually(
        lambda: sum("192.168.10.100/" in each.run("ip", "address").stdout for each in machines.values()) == 1,
        "one server holds the virtual IP",
    )
    assert "1 of 1 claims have a backup" in shell.type(scripts.pop("Back up"))

    for machine in machines.values():
        machine.reinstall()
        machine.add_uplink()
    notes = json.loads(shell.type(scripts.pop("Rebuild from the backups")).splitlines()[-1])
    assert {note["text"] for note in notes} == {"first", "second", "third"}
    assert not any(scripts.values())
