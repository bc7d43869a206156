"""The lesson on Raft, with three real etcd members, and the recording of such a run."""

import itertools
import json
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.dashboard.etcd import RECORDING
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_raft import document
from tests.support.dashboard import Api
from tools.harness.dashboard import WAIT_MS, dashboard_with_etcd

needs_etcd = pytest.mark.needs("etcd") if sys.platform == "linux" else pytest.mark.skip("needs Linux")


def until(holds):
    deadline = time.monotonic() + WAIT_MS / 1000
    while not (found := holds()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return found


def processes_with(folder):
    """The command lines that name the folder."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            found.append(file.read_bytes())
        except OSError:
            continue
    return [line for line in found if str(folder).encode() in line]


@needs_etcd
@pytest.mark.slow
def test_the_lesson_passes_and_no_process_outlives_a_killed_command():
    with dashboard_with_etcd() as served:
        api = Api(served)
        kubeconfig = Path(api.call("about")["kubeconfig"])
        play(api, kubeconfig)
        assert len(processes_with(kubeconfig.parents[1] / "etcd")) == 3
        served.process.kill()
    until(lambda: not processes_with(kubeconfig.parents[1]) and not kubeconfig.exists())


def play(api, kubeconfig):
    memory = {}

    def kubectl(*words):
        own = (f"--kubeconfig={kubeconfig}", f"--cache-dir={kubeconfig.parent}")
        return subprocess.run([kubectl_path(), *words, *own], capture_output=True, text=True, check=False)

    def check(step, entered=""):
        result = api.call("checkStep", lesson="raft", step=step, memory=memory, inputs=[entered])
        return result["done"] and result

    def write(name, *options):
        """A write that has timed out may have been committed."""
        result = kubectl("create", "configmap", name, "--namespace=lesson-raft", *options)
        return result.returncode == 0 or "already exists" in result.stderr

    def committed():
        return max(each["commitIndex"] for each in api.call("etcd")["members"])

    def control(verb, name):
        api.call("controlEtcd", name=name, verb=verb)
        return name

    def leader():
        return api.call("etcd")["leader"]

    api.call("startLesson", lesson="raft")
    for method in (("get",), ("create", "--filename=/dev/null")):
        assert "Forbidden" in kubectl(*method, "--as=ada", "--raw=/etcd/members/etcd-1/stop").stderr
    assert "Forbidden" in kubectl("get", "--as=ada", "--raw=/etcd/members").stderr
    assert api.post("/call/controlEtcd", {"name": "etcd-9", "verb": "stop"})[0] == 404

    assert not check(0, leader()) and write("first")
    memory["value"] = until(lambda: check(0, leader()))["remembered"]

    def advice(step):
        return api.call("checkStep", lesson="raft", step=step, memory=memory)["advice"]

    assert not check(1) and not advice(1)
    assert write("second") and "The write has to follow the election" in until(lambda: advice(1))
    assert kubectl("delete", "configmap", "second", "--namespace=lesson-raft").returncode == 0
    until(lambda: "A new try has begun" in advice(1))
    first = control("stop", until(leader))
    assert until(leader) != first and until(lambda: write("second")) and until(lambda: check(1))

    assert not check(2)
    second = control("stop", until(leader))
    until(lambda: check(2))
    before = until(committed)
    assert not write("third", "--request-timeout=2s") and until(committed) == before
    assert api.call("lesson", lesson="raft")["run"], "a reload needs no quorum"

    assert not check(3)
    control("start", first)
    until(leader)
    until(lambda: write("fourth"))
    assert not check(3)
    control("start", second)
    until(lambda: check(3))


def test_a_deposed_leader_and_a_learner_do_not_count():
    members = [pb.Member(ID=number, name=f"m{number}", isLearner=number == 4) for number in (1, 2, 3, 4)]
    old, new = pb.StatusResponse(leader=1, raftTerm=2), pb.StatusResponse(leader=3, raftTerm=3)
    assert document(members, [old, new, None, None])["leader"] == ""
    assert document(members, [old, new, new, None])["leader"] == "m3"
    assert not document(members, [None, new, None, new])["quorum"]


def test_the_recording_has_an_election_a_lost_quorum_and_a_recovery():
    frames = json.loads(RECORDING.read_text())["frames"]
    writes = [(each["write"]["ok"], each["state"]["quorum"]) for each in frames if "write" in each]
    assert [key for key, _ in itertools.groupby(writes)] == [(True, True), (False, False), (True, True)]
    assert len({each["state"]["term"] for each in frames}) >= 3
    assert all(each["responds"] for each in frames[-1]["state"]["members"])
