"""A node looks like a node to a privileged DaemonSet, on two nodes of a default, a named and a rootless cluster."""

import json
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from functools import partial
from subprocess import CompletedProcess

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import OWN_CNI_DIRECTORIES, Machine, laboratory
from tools.harness.ordinary_user import HOME, OrdinaryUser

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

NODES = ("node-1", "node-2")
HOST_PATHS = (
    *("/var/lib/kubelet/pods", "/run/containerd/containerd.sock", "/var/log/pods"),
    *("/etc/cni/net.d", "/opt/cni/bin", "/sys/fs/cgroup", "/proc", "/var/run/agent"),
)
HOST_FILES = "mkdir -p /etc/cni/net.d /opt/cni/bin; echo '{}' > /etc/cni/net.d/00-host.conflist"
LIST_HOST_FILES = "find /etc/cni /opt/cni -printf '%p %s %T@\\n'"
PLUGIN = f"""#!{sys.executable} -S
import json, os, sys
config, pod = json.load(sys.stdin), os.environ["CNI_ARGS"].partition("K8S_POD_NAME=")[2].partition(";")[0]
if os.environ["CNI_COMMAND"] == "ADD":
    if pod == "rejected":
        sys.exit("no proxy")
    print(pod, file=open(config["log"], "a"))
    json.dump(config["prevResult"], sys.stdout)
"""
INSTALL = r"""
cat > /host/opt/cni/bin/witness; chmod +x /host/opt/cni/bin/witness; cd /host/etc/cni/net.d
sed 's|^  ]|, {"type": "witness", "log": "/var/run/agent/calls"}]|' *.conflist > new; mv new *.conflist
"""
MEMORY_MIB = 128


class Agents:
    """A cluster with the DaemonSet."""

    def __init__(self, machine: Machine, run: Callable[..., CompletedProcess[str]], *name: str) -> None:
        self.machine, self._run, self._name = machine, run, name

    def kajitori(self, command: str, *arguments: str, **options: object) -> str:
        return self._run("kajitori", *command.split(), *self._name, *arguments, **options).stdout

    def kubectl(self, *arguments: str, **options: object) -> str:
        return self.kajitori("kubectl", *arguments, **options)

    def apply(self, *objects: dict) -> None:
        self.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def start(self) -> None:
        mounts = [
            {"name": f"v{number}", "mountPath": f"/host{path}", "mountPropagation": "HostToContainer"}
            for number, path in enumerate(HOST_PATHS)
        ]
        volumes = [{"name": f"v{number}", "hostPath": {"path": path}} for number, path in enumerate(HOST_PATHS)]
        spec = pod_spec("echo started", securityContext={"privileged": True}, volumeMounts=mounts)
        spec |= {"hostPID": True, "hostNetwork": True, "volumes": volumes}
        labels = {"app": "agent"}
        template = {"metadata": {"labels": labels}, "spec": spec}
        self.apply(
            obj("DaemonSet", "agent", "apps/v1", spec={"selector": {"matchLabels": labels}, "template": template})
        )
        self.kubectl("wait", "daemonset/agent", "--for=jsonpath={.status.numberReady}=2", TIMEOUT)
        pods = json.loads(self.kubectl("get", "pods", "-o", "json"))["items"]
        self.pods = {each["spec"]["nodeName"]: each for each in pods}

    def stop(self) -> str:
        """Returns the progress messages."""
        return self._run("kajitori", "down", *self._name).stderr

    def sh(self, node: str, script: str, stdin: str = "") -> str:
        return self.kubectl("exec", "-i", self.pods[node]["metadata"]["name"], "--", "sh", "-ec", script, stdin=stdin)

    def events(self, reason: str) -> list[dict]:
        return json.loads(self.kubectl("get", "events", f"--field-selector=reason={reason}", "-o", "json"))["items"]

    def memory_mib(self, node: str) -> int:
        summary = json.loads(self.kubectl("get", "--raw", f"/api/v1/nodes/{node}/proxy/stats/summary"))
        return summary["node"]["memory"]["workingSetBytes"] >> 20


def pod_spec(script: str, **container: object) -> dict:
    main = {"name": "main", "image": IMAGE, "command": ["sh", "-ec", f"{script}; exec sleep 9999"], **container}
    return {"containers": [main], "terminationGracePeriodSeconds": 0}


def on(node: str) -> dict:
    return {"nodeSelector": {"kubernetes.io/hostname": node}}


@pytest.fixture(params=["default", "named", "rootless"])
def agents(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Agents]:
    with laboratory(tmp_path_factory.mktemp("machines") / f"agents-{os.getpid()}", a=1) as machines:
        machine, archive = machines["a1"], busybox_archive()
        machine.run("sh", "-ec", f"{OWN_CNI_DIRECTORIES}{HOST_FILES}")
        before = machine.run("sh", "-ec", LIST_HOST_FILES).stdout
        if request.param == "rootless":
            user = OrdinaryUser(machine)
            shutil.copyfile(archive, user.home / archive.name)
            found, archive = Agents(machine, partial(user.run, delegated=True)), HOME / archive.name
        elif request.param == "named":
            run = partial(machine.run, "env", "KAJITORI_CLUSTERS_DIR=/var/lib/kajitori/clusters")
            found = Agents(machine, run, "--name=agents")
        else:
            found = Agents(machine, machine.run)
        found.kajitori("up", "--detach", "--wait", "--nodes=2", "--disable=ingress")
        found.kajitori("image load", str(archive))
        found.start()
        yield found
        found.kajitori("down", "--purge", "--yes")
        assert machine.run("sh", "-ec", LIST_HOST_FILES).stdout == before


def test_agents_find_their_own_node(agents: Agents) -> None:
    check_standard_directories(agents)
    check_process_1(agents)
    for node in NODES:
        agents.sh(node, INSTALL, PLUGIN)
    before = {node: agents.memory_mib(node) for node in NODES}
    start_applications(agents)
    check_chained_plugin(agents)
    check_backup(agents)
    growth = {node: agents.memory_mib(node) - before[node] for node in NODES}
    assert growth["node-1"] < MEMORY_MIB / 2 < growth["node-2"]
    check_api_during_stop(agents)


def check_standard_directories(agents: Agents) -> None:
    uids, sockets = {node: agents.pods[node]["metadata"]["uid"] for node in NODES}, set()
    mirror_hashes = r"-o=jsonpath={..annotations.kubernetes\.io/config\.mirror}"
    for node, uid in uids.items():
        mirrors = agents.kubectl("get", "pods", "-A", f"--field-selector=spec.nodeName={node}", mirror_hashes).split()
        script = f"""
            ls /host/var/lib/kubelet/pods
            grep -o started /host/var/log/pods/default_agent-*/main/0.log
            ls /host/etc/cni/net.d; test -x /host/opt/cni/bin/bridge
            find /host/sys/fs/cgroup -type d -name '*pod{uid}' | grep -q .
            test -S /host/run/containerd/containerd.sock; stat -c %d:%i /host/run/containerd/containerd.sock
        """
        *found, socket = agents.sh(node, script).split()
        assert mirrors and found == [*sorted({uid, *mirrors}), "started", "10-kajitori.conflist"]
        sockets.add(socket)
    assert len(sockets) == len(NODES)


def check_process_1(agents: Agents) -> None:
    """It belongs to the first node, except in a volume of /proc. Only the pod on the other node is warned."""
    through_volume = [(node, "nsenter -n/host/proc/1/ns/net ip address") for node in NODES]
    for node, command in (("node-1", "nsenter -t 1 -n ip address"), ("node-2", "ip address"), *through_volume):
        assert f" {agents.pods[node]['status']['hostIP']}/" in agents.sh(node, command)
    (warning,) = eventually(lambda: agents.events("SharedProcessNamespace"), "the warning")
    assert warning["involvedObject"]["uid"] == agents.pods["node-2"]["metadata"]["uid"]
    assert "enters node-1" in warning["message"]


def start_applications(agents: Agents) -> None:
    """The database runs without root, and uses memory."""
    script = f"mkdir -m 700 /data/db; echo rows > /data/db/table; head -c {MEMORY_MIB << 20} /dev/zero > /memory/file"
    database = pod_spec(
        f"{script}; touch /memory/full",
        volumeMounts=[{"name": name, "mountPath": f"/{name}"} for name in ("data", "memory")],
        readinessProbe={"exec": {"command": ["ls", "/memory/full"]}, "periodSeconds": 1},
    )
    database["securityContext"] = {"runAsUser": 999, "fsGroup": 998}
    database["volumes"] = [
        {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
        {"name": "memory", "emptyDir": {"medium": "Memory"}},
    ]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    agents.apply(
        obj("PersistentVolumeClaim", "data", spec=claim),
        obj("Pod", "database", spec=database | on("node-2")),
        obj("Pod", "web", spec=pod_spec("true") | on("node-1")),
    )
    agents.kubectl("wait", "--for=condition=Ready", "pod/database", "pod/web", TIMEOUT)


def check_chained_plugin(agents: Agents) -> None:
    assert [agents.sh(node, "cat /host/var/run/agent/calls") for node in NODES] == ["web\n", "database\n"]
    agents.apply(obj("Pod", "rejected", spec=pod_spec("true") | on("node-2")))
    failure, *_ = eventually(lambda: agents.events("FailedCreatePodSandBox"), "the plugin's failure")
    assert "witness" in failure["message"] and "no proxy" in failure["message"]
    agents.sh("node-1", "echo { > /host/etc/cni/net.d/05-broken.conflist")
    (invalid,) = eventually(lambda: agents.events("InvalidCNIConfig"), "the invalid file")
    assert invalid["involvedObject"]["name"] == "node-1" and "05-broken.conflist" in invalid["message"]


def check_backup(agents: Agents) -> None:
    """An agent reads and restores the files as Velero's does."""
    uid, volume = agents.kubectl(
        "get", "pod/database", "pvc/data", "-o", "jsonpath={.items[0].metadata.uid} {..volumeName}"
    ).split()
    script = f"cd /host/var/lib/kubelet/pods/{uid}/volumes/*/{volume}; cat db/table; stat -c %g .; echo old > restored"
    assert agents.sh("node-2", script).split() == ["rows", "998"]
    assert agents.kubectl("exec", "database", "--", "cat", "/data/restored") == "old\n"


def check_api_during_stop(agents: Agents) -> None:
    """A mesh's installer removes its plugin if it cannot ask why it is stopped. This pod exits only if it can."""
    script = (
        "trap 'nc $KUBERNETES_SERVICE_HOST 443 -e true && exit' TERM; echo set; while :; do sleep 999 & wait || :; done"
    )
    agents.apply(obj("Pod", "asking", spec=pod_spec(script) | on("node-2") | {"terminationGracePeriodSeconds": 30}))
    eventually(lambda: agents.kubectl("logs", "asking", check=False), "the signal handler")
    report = agents.stop()
    assert report.count("stopping pods") == 1 and "default/asking (30 s)" not in report
