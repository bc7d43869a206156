"""When `rolling`, `restart`, `node remove` or the move of a claim reports success, the application responds and has the
row that was written last. When one fails, it says why, and no row is lost."""

import shlex
import subprocess
from itertools import count
from pathlib import Path

import pytest

from tests.e2e.machines.test_networks import join_command
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tests.support.cluster.owner import DOWN, UP, WAIT_S, Owner, application
from tests.support.cluster.sshd import SSHD, Ssh
from tests.support.needed_programs import need_programs
from tools.harness.cluster import ROOT, TIMEOUT, eventually
from tools.harness.machines import Laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

POD = "app-0"
DISKS = "/var/lib/disks"
KUBELET = """{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration,
  evictionHard: {nodefs.available: 20Mi}, evictionPressureTransitionPeriod: 5s}"""
ENFORCE = "pod-security.kubernetes.io/enforce"


class Site:
    """A server, and the worker a2 with two disks of its own and the application. Commands are typed on the server."""

    def __init__(self, lab: Laboratory, folder: Path) -> None:
        self.server, self.worker, self.ssh = Owner(lab["a1"]), Owner(lab["a2"]), Ssh(folder)
        self._rows, self._last_row = map(str, count()), ""
        self.worker.data_dir = f"{DISKS}/system/kajitori"
        for disk in (f"{DISKS}/system", f"{DISKS}/second"):
            self.worker.sh(f"mkdir -p {disk}; truncate -s 3G {disk}.img; mkfs.ext4 -q -m 0 {disk}.img")
        self.boot_worker()
        (folder / "kubelet.yaml").write_text(KUBELET)
        load = f"image load {busybox_archive()}"
        self.server.succeeds(UP, load)
        join = shlex.join(join_command(self.server.machine)[1:])
        self.worker.succeeds(f"{join} --kubelet-config {folder}/kubelet.yaml", load)
        claim, pod = application("app")
        pod["spec"]["containers"][0]["readinessProbe"] = {"tcpSocket": {"port": 8080}, "periodSeconds": 2}
        template = {"metadata": {"labels": {"app": "app"}}, "spec": pod["spec"]}
        spec = {"selector": {"matchLabels": {"app": "app"}}, "template": template}
        self.server.kubectl("cordon", "node-1")
        self.server.create(claim, obj("StatefulSet", "app", "apps/v1", spec=spec))
        self.scale(1)
        self.server.kubectl("uncordon", "node-1")
        self._write()

    def boot_worker(self) -> None:
        self.worker.sh(f"for disk in {DISKS}/system {DISKS}/second; do mount -o loop $disk.img $disk; done")
        self.ssh.serve(self.worker.machine)

    def _write(self) -> None:
        self._last_row = next(self._rows)
        self.server.write(self._last_row, POD)

    def assert_serves(self) -> None:
        """Asks once, without waiting, and then writes a new row."""
        assert self.server.rows(POD)[-1:] == [self._last_row]
        self._write()

    def assert_recovers(self) -> None:
        self.scale(1)
        self.server.last_row(POD)
        self.assert_serves()

    def scale(self, replicas: int) -> None:
        self.server.kubectl("scale", "statefulset/app", f"--replicas={replicas}")
        wait = ("rollout", "status", "statefulset/app") if replicas else ("wait", "--for=delete", f"pod/{POD}")
        self.server.kubectl(*wait, TIMEOUT)

    def rolling(self, options: str, remote: str = "", key: str = "right") -> str:
        remote = remote or f"kajitori restart --data-dir {self.worker.data_dir}"
        command = shlex.join((*self.ssh.client(key), "{address}", remote))
        return f"kajitori rolling --skip node-1 --settle 2 {options} -- {command}"

    def start(self, line: str) -> subprocess.Popen[str]:
        command = self.server.machine.command("sh", "-c", f"echo $$ > /run/command.pid; exec {line} 2>&1")
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)

    def fails(self, line: str) -> str:
        return self.server.sh(f"! {line}")

    def move_command(self, limit_s: int = WAIT_S) -> str:
        script = f"{ROOT}/examples/move-claim.sh default app node-1 {IMAGE}"
        return f"KUBECONFIG={self.server.data_dir}/kubeconfig START_TIMEOUT={limit_s}s {script}"

    def fail_to_move(self, limit_s: int = 15) -> str:
        """Also runs the cleanup that the script prints."""
        self.scale(0)
        said = self.fails(self.move_command(limit_s))
        self.server.kubectl(*said.partition("the claim is unchanged; before you retry, run: kubectl")[2].split())
        return said

    def await_text(self, command: str, text: str) -> None:
        eventually(lambda: text in self.server.sh(f"kajitori {command} || sleep 5"), text, WAIT_S)


@pytest.fixture
def site(lab: Laboratory, tmp_path: Path) -> Site:
    need_programs(SSHD)
    return Site(lab, tmp_path)


def test_a_failed_login_a_hangup_and_a_reboot(site: Site) -> None:
    said = site.fails(site.rolling("--drain --expect-reboot --timeout 25", key="wrong"))
    assert "Permission denied" in said and "code 255, and the machine has not rebooted" in said
    site.assert_recovers()
    assert "a run has stopped at a2" in site.server.succeeds("status --all")

    reboot = site.rolling("--drain --expect-reboot", "sync; echo logged in; sleep 600")
    with site.start(reboot) as run:
        assert "logged in\n" in run.stdout
        why = site.server.sh("kajitori why statefulset/app || true")
        site.server.sh("kill -HUP $(cat /run/command.pid)")
        run.stdout.close()
    assert run.returncode and "which `kajitori rolling` has cordoned" in why
    site.assert_recovers()

    with site.start(reboot) as run:
        assert "logged in\n" in run.stdout
        site.worker.machine.reboot()
        site.boot_worker()
        site.worker.succeeds(UP)
        said = run.stdout.read()
    assert run.returncode == 0 and "code 255" in said, said
    site.assert_serves()
    assert "rolling" not in site.server.succeeds("status --all")


def test_rejecting_admission_and_a_full_disk(site: Site) -> None:
    server, worker = site.server, site.worker
    server.kubectl("label", "namespace", "default", f"{ENFORCE}=restricted")
    assert "violates PodSecurity" in site.fails(site.rolling("--drain"))
    assert "violates PodSecurity" in server.fails("node remove a2")
    server.sh(site.rolling(""))
    site.assert_serves()
    server.succeeds("restart")
    site.assert_serves()
    assert "violates PodSecurity" in site.fail_to_move()
    server.kubectl("label", "namespace", "default", f"{ENFORCE}-")
    site.assert_recovers()

    volume = worker.sh(f"echo {worker.data_dir}/volumes/pvc-*").strip()
    worker.sh(f"fallocate -l 4G {volume}/filler || cat /dev/zero >> {volume}/filler || true")
    assert "free some space" in worker.fails("restart")
    site.await_text("why statefulset/app", "the volume of claim default/app")
    assert "DiskPressure" in server.fails("status --all")
    assert "DiskPressure" in site.fails(site.rolling("--drain --dry-run"))
    assert "would have no ready replica" in server.fails("node remove a2")
    assert "have not started" in site.fail_to_move()
    server.sh(site.rolling("--only a2", f"rm {volume}/filler"))
    site.assert_recovers()


def test_a_missing_disk(site: Site) -> None:
    server, worker, missing = site.server, site.worker, "the disk of its volumes is missing"
    worker.succeeds(DOWN, f"{UP} --volume-dir {DISKS}/second")
    site.assert_recovers()
    worker.sh(f"umount -l {DISKS}/second")
    site.await_text("status --all", missing)
    assert missing in site.fails(site.rolling("--drain --timeout 5"))
    assert "app-0 cannot return" in site.fails(site.rolling("--drain --only a2"))
    assert "would have no ready replica" in server.fails("node remove a2")
    worker.succeeds("restart")
    site.assert_serves()
    assert "have not started" in site.fail_to_move()
    server.sh(site.rolling("--only a2", f"mount -o loop {DISKS}/second.img {DISKS}/second"))
    site.assert_recovers()


def test_a_moved_directory_and_a_move_to_a_full_disk(site: Site) -> None:
    server, worker = site.server, site.worker
    worker.succeeds(DOWN)
    worker.sh(f"mv {worker.data_dir} {DISKS}/system/moved")
    worker.data_dir = f"{DISKS}/system/moved"
    worker.sh(worker.fails(UP).split("`")[-2])
    worker.succeeds(UP)
    site.assert_recovers()
    server.sh(site.rolling("--drain"))
    site.assert_serves()
    worker.succeeds("restart")
    site.assert_serves()

    worker.sh(
        f"cd {worker.data_dir}/volumes/pvc-*; head -c 3M /dev/urandom > sparse; truncate -s 40M sparse; "
        "echo end >> sparse; chown 70:71 sparse; python -c 'import socket; socket.socket(socket.AF_UNIX).bind(\"s\")'"
    )
    _, finished = application("app")
    finished["spec"]["containers"][0]["command"] = ["true"]
    server.create(finished | {"spec": finished["spec"] | {"restartPolicy": "Never"}})
    server.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/app", TIMEOUT)
    volumes = f"{server.data_dir}/volumes"
    server.sh(f"mkdir -p {volumes}; mount -t tmpfs -o size=2m tmpfs {volumes}")
    assert "No space left" in site.fail_to_move(WAIT_S)
    server.sh(f"mount -o remount,size=60m {volumes}")
    server.sh(site.move_command())
    assert int(server.sh(f"du -sm {volumes}").split()[0]) < 10
    site.assert_recovers()
    server.succeeds("node remove a2")
    worker.machine.kill()
    site.assert_serves()
