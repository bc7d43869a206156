"""Three servers with an etcd of their own: one machine is lost, and the others go on with everything."""

import json
import os
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.support.cluster import steady_writer
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import Laboratory, Machine, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="machines need root")]

WRITER = Path(steady_writer.__file__)
KUBECONFIG = "/var/lib/kajitori/kubeconfig"
LEAN = ("--disable", "dns,ingress")


class Writer:
    """`steady_writer.py` on a machine, and the writes that were acknowledged to it. Each needs a name of its own."""

    def __init__(self, machine: Machine, name: str = "") -> None:
        self.acknowledged: list[str] = []
        self._process = subprocess.Popen(
            machine.command(sys.executable, str(WRITER), KUBECONFIG, name or machine.name),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        self.acknowledged.extend(line.strip() for line in self._process.stdout)

    def stop(self) -> None:
        assert self._process.stdin is not None
        self._process.stdin.close()
        self._reader.join()
        self._process.wait()


def go_on(writers: list[Writer], writes: int = 20) -> None:
    """Wait until each writer has so many more acknowledged writes."""
    wanted = [len(writer.acknowledged) + writes for writer in writers]
    eventually(
        lambda: all(len(writer.acknowledged) >= count for writer, count in zip(writers, wanted, strict=True)),
        "further writes through every server",
        60,
    )


def turns(machine: Machine) -> Counter[str]:
    """How often each write is stored."""
    found = json.loads(machine.kubectl("get", "configmaps", "-l", "turn", "-o", "json"))
    return Counter(item["metadata"]["labels"]["turn"] for item in found["items"])


def raft(machine: Machine, running: set[str]) -> dict[str, Any]:
    """The state on the dashboard's page for etcd, once exactly these members respond and follow one of them."""
    state: dict[str, Any] = {}

    def agree() -> bool:
        state.update(json.loads(machine.kubectl("get", "--raw", "/etcd/members")))
        followed = {each["name"]: (each["leader"], each["term"]) for each in state["members"] if each["responds"]}
        return state["leader"] in running and followed == dict.fromkeys(running, (state["leader"], state["term"]))

    eventually(agree, f"{sorted(running)} follow one leader", 60)
    assert [each["name"] for each in state["members"] if each["votes"]] == ["a2", "a3", "node-1"]
    assert (state["quorum"], state["needed"], state["controllable"]) == (True, 2, False)
    return state


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laboratory]:
    def join(name: str) -> None:
        line = found["a1"].kajitori("token", "create", "--control-plane").split()
        found[name].run(*line, "--detach", "--wait")

    folder = tmp_path_factory.mktemp("lab") / f"servers-{os.getpid()}"
    with laboratory(folder, a=3) as found, ThreadPoolExecutor() as pool:
        found["a1"].kajitori("up", "--store", "etcd", *LEAN, "--detach", "--wait")
        list(pool.map(join, ("a2", "a3")))
        yield found
        for name in ("a3", "a2", "a1"):
            found[name].kajitori("down", "--purge", "--force", check=False)


def test_no_write_is_lost_or_duplicated_when_a_server_fails(servers: Laboratory) -> None:
    writers = [Writer(servers[name]) for name in ("a2", "a3")]
    try:
        go_on(writers)
        before = raft(servers["a2"], {"node-1", "a2", "a3"})
        servers["a1"].kill()
        go_on(writers)
        during = raft(servers["a2"], {"a2", "a3"})
        servers["a1"].boot()
        servers["a1"].kajitori("up", "--detach", "--wait")
        go_on(writers)
        after = raft(servers["a2"], {"node-1", "a2", "a3"})
    finally:
        for writer in writers:
            writer.stop()
    stored = turns(servers["a1"])
    assert stored == turns(servers["a2"]) == turns(servers["a3"])
    assert max(stored.values()) == 1
    lost = {label for writer in writers for label in writer.acknowledged} - stored.keys()
    assert not lost
    assert during["term"] >= before["term"] + (before["leader"] == "node-1")
    for index in ("commitIndex", "appliedIndex"):
        first, second, third = ([each[index] for each in state["members"]] for state in (before, during, after))
        assert 0 < min(first) <= max(first) < max(second) < max(third)


def test_writes_continue_during_ca_rotation(servers: Laboratory) -> None:
    """The command ends half way, because nobody reads what it says any more, and another server goes on with it."""
    rotate = "kajitori certificates rotate-ca"
    keys = "/var/lib/kajitori/pki/etcd/ca.crt", "/var/lib/kajitori/etcd/trusted.crt"
    before = servers["a1"].run("cat", keys[0]).stdout
    writers = [Writer(servers[name], f"{name}-later") for name in ("a2", "a3")]
    try:
        go_on(writers)
        servers["a1"].run("sh", "-c", f"{rotate} 2>&1 | grep -m 1 2/3")
        servers["a2"].run(*rotate.split())
        go_on(writers)
    finally:
        for writer in writers:
            writer.stop()
    stored = turns(servers["a1"])
    assert max(stored.values()) == 1
    assert not {label for writer in writers for label in writer.acknowledged} - stored.keys()
    (after,) = {machine.run("cat", file).stdout for machine in servers.machines.values() for file in keys}
    assert after.count("BEGIN") == 1
    assert after != before


def test_a_server_leaves_and_is_forgotten(servers: Laboratory) -> None:
    servers["a3"].kajitori("down", "--purge")
    state = json.loads(servers["a2"].run("kajitori", "status", "-o", "json", check=False).stdout)
    assert state["members"] == {"node-1": "ok", "a2": "ok"}
    servers["a1"].kubectl("create", "configmap", "afterwards")


def test_a_restore_keeps_volumes_even_at_new_addresses(servers: Laboratory) -> None:
    first, second = servers["a1"], servers["a2"]
    second.kajitori("image", "load", str(busybox_archive()))
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Mi"}}}
    script = "echo started >> /data/log; exec sleep 1000"
    mounts = [{"name": "data", "mountPath": "/data"}]
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": "a2"},
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-c", script], "volumeMounts": mounts}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    }
    for each in (obj("PersistentVolumeClaim", "data", spec=claim), obj("Pod", "database", spec=pod)):
        first.kubectl("apply", "-f", "-", stdin=json.dumps(each))
    first.kubectl("wait", "--for=condition=Ready", "pod/database", TIMEOUT)
    archive = str(first.disk / "backup.tar.gz")
    second.kajitori("backup", archive)
    first.kubectl("create", "configmap", "too-late")

    first.kajitori("down", "--grace-period=0")
    assert "other servers are still running" in first.kajitori("restore", archive, check=False)
    second.kajitori("down", "--grace-period=0")
    first.renumber(21)
    second.renumber(22)
    assert "kajitori store rejoin" in first.kajitori("restore", archive)
    first.kajitori("up", "--detach")
    second.kajitori("store", "rejoin", first.address)
    second.kajitori("up", "--detach", "--wait")

    names = second.kubectl("get", "configmaps", "-o", "name").split()
    assert ("configmap/afterwards" in names, "configmap/too-late" in names) == (True, False)
    eventually(
        lambda: first.kubectl("exec", "database", "--", "cat", "/data/log", check=False) == "started\nstarted\n",
        "the pod has started again on its data",
    )
