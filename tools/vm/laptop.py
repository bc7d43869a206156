"""The checks of `./run vm --laptop`: the provisioning script as Lima runs it, and the commands of its page.

The guest has no network, so the script downloads its packages in a chroot of the guest's files, before the first boot.
"""

import re
import shlex
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import yaml

from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kit.interpreter import module_command
from tools.harness.builds import copy_mirror_settings, run_logged
from tools.vm.disks import REPOSITORY, VmError
from tools.vm.guest import LIMIT_S, Guest

_USER, _CLONE = "learner", "/mnt/kajitori"
_COMMIT = "git -c user.name=test -c user.email=test@example.com -c commit.gpgSign=false commit -q -a -m test"
_API_PORT, _INGRESS_PORT, _NODE_PORT = 16443, 18080, 30080
_GREETING = "Hello from my image"
_INSTALL = f"""\
mount -t proc proc /proc
useradd --create-home --shell /bin/bash {_USER}
install -D -m 644 /root/.ssh/authorized_keys /home/{_USER}/.ssh/authorized_keys
echo '{_USER} ALL=(ALL) NOPASSWD:ALL' > /etc/sudoers.d/{_USER}
chown -R {_USER}: {_CLONE}
{_CLONE}/laptop/provision.sh --user {_USER} --install-only
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
"""
# Without a registry, this stands in for the page's base image.
_BUILD_BASE = """\
mkdir -p base; cp /usr/bin/busybox base
cat > base/Dockerfile <<'END'
FROM scratch
COPY busybox /bin/
RUN ["/bin/busybox", "--install", "-s", "/bin"]
CMD httpd -f -h /usr/share/nginx/html
END
kajitori image build base -t nginx:alpine --load
"""
_DATABASE_IMAGE = "/mnt/database.tar"
# `saver` has its row only in a variable until SIGTERM. PostgreSQL empties an unlogged table after an unclean shutdown.
_SAVE = """\
kubectl create --validate=false -f - <<'END'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: store}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
    - name: saver
      image: "site:1"
      command: [sh, -c, "row=saved; trap 'echo $row >> /data/log; exit' TERM; touch /running; sleep 86400 & wait"]
      volumeMounts: [{name: data, mountPath: /data}]
      resources: {limits: {memory: 64Mi}}
    - name: database
      image: "database:1"
      env: [{name: POSTGRES_PASSWORD, value: test}, {name: PGPASSWORD, value: test}]
      volumeMounts: [{name: data, mountPath: /data}]
END
kubectl wait --for=condition=Ready pod/store --timeout=400s
kubectl exec store -c saver -- grep -x 67108864 /sys/fs/cgroup/memory.max
"""
_KUBECTL = f"/usr/local/bin/kubectl --kubeconfig /home/{_USER}/.kube/config"
_SQL = f"{_KUBECTL} exec store -c database -- psql -h /tmp -U notes -d notes -tA -c"
_AS_WSL = "echo 6.6-microsoft-standard-WSL2 > /run/osrelease; mount --bind /run/osrelease /proc/sys/kernel/osrelease"


def installed_base(plain: Path, directory: Path) -> Path:
    """Copies a plain Debian into `directory`, and lets the script install this work tree there."""
    tree, log = directory / "tree", directory.with_suffix(".log")
    print(f"running the provisioning script in a chroot (progress is in {log})", flush=True)
    directory.mkdir()
    run_logged(log, "cp", "-a", *(plain / name for name in ("tree", "vmlinuz", "initrd", "key")), directory)
    clone = tree / _CLONE[1:]
    clone.mkdir()
    copy = 'git -C "$0" ls-files -z -co --exclude-standard | tar -C "$0" -c --null -T - | tar -x'
    commit = f"{copy}; git init -q; git add -f .; {_COMMIT}; git repack -qad"
    run_logged(log, "env", "-C", clone, "sh", "-ec", commit, REPOSITORY)
    copy_mirror_settings(tree)
    (tree / "etc/resolv.conf").unlink()
    shutil.copy("/etc/resolv.conf", tree / "etc")
    run_logged(log, "unshare", "--mount", "chroot", tree, "/bin/sh", "-ec", _INSTALL)
    recipe = Path(__file__).with_name("database.toml")
    run_logged(log, *module_command("kajitori", "image", "build", str(recipe), "-o", f"{tree}{_DATABASE_IMAGE}"))
    (tree / _DATABASE_IMAGE[1:]).chmod(0o644)
    run_logged(log, "mke2fs", "-q", "-t", "ext4", "-Elazy_itable_init=0", "-d", tree, directory / "disk.img", "12G")
    shutil.rmtree(tree)
    return directory


def _page_commands(heading: str) -> list[str]:
    """The shell blocks below a heading of the page."""
    section = (REPOSITORY / "docs/tutorials/laptop.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)^```", section, re.MULTILINE | re.DOTALL)


def _expect_on_host(text: str, *command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_S)
    if done.returncode or text not in done.stdout:
        raise VmError(f"expected {text!r} from {shlex.join(map(str, command))}, got:\n{done.stdout}{done.stderr}")


class Laptop:
    def __init__(self, guest: Guest, directory: Path) -> None:
        self._guest = guest
        self._kubeconfig = directory / "kubeconfig"
        text = (REPOSITORY / "laptop/kajitori.yaml").read_text()
        self._template = yaml.safe_load(text.replace("{{.User}}", _USER).replace("{{.Home}}", f"/home/{_USER}"))

    def checks(self) -> dict[str, Callable[[], object]]:
        return {
            "a plain Debian 13 boots": self._guest.boot,
            "a failed user manager is explained for WSL": self._without_user_manager,
            "the template's script starts a named cluster": self._first_start,
            "an ordinary user builds a Dockerfile with RUN": lambda: self._type(_BUILD_BASE),
            "the page's image runs": lambda: self._type("".join(_page_commands("Run your own image"))),
            "a pod has a volume, a memory limit and rows in memory": self._start_store,
            "the host reaches the API, the Ingress and a node port": self._reach_from_host,
            "after a stop of the service, the rows are there": self._stop_and_start,
            "after a reboot, everything returns without a login": self._reboot,
            "the same commit or a wrong source restarts nothing": self._repeat,
            "an upgrade from a git URL keeps the data": self._upgrade,
            "the page's commands remove everything": self._remove,
        }

    def _type(self, script: str) -> str:
        return self._guest.run(script, user=_USER)

    def _provision(self) -> None:
        self._guest.run(self._template["provision"][0]["script"], limit_s=2 * LIMIT_S)
        self._type(self._template["probes"][0]["script"])

    def _without_user_manager(self) -> None:
        """The guest cannot share its cgroups with another system, so its manager is made to fail in another way."""
        override = "/run/systemd/system/user@.service.d"
        self._guest.run(f"mkdir {override}; printf '[Service]\\nExecStartPre=false\\n' > {override}/fail.conf")
        provision = f"unshare --mount sh -ec '{_AS_WSL}; ! {_CLONE}/laptop/provision.sh --user {_USER}'"
        self._guest.run(f"systemctl daemon-reload; {provision} 2>&1 | grep -F 'wsl --shutdown'")
        self._guest.run("grep -x 'ExecStop=.* --grace-period 5' /etc/systemd/system/kajitori-laptop.service")
        self._guest.run(f"rm -r {override}; systemctl daemon-reload")

    def _first_start(self) -> None:
        self._provision()
        self._type("kajitori doctor | grep -c 'enough for 110 pods' | grep -x 2")
        self._type("kajitori status --name kajitori")
        self._kubeconfig.write_text(self._type(f"cat {self._template['copyToHost'][0]['guest']}"))

    def _reach_from_host(self) -> None:
        """Lima and WSL 2 forward the ports that have a listening socket on loopback. Here, SSH does."""
        for port in (_INGRESS_PORT, _NODE_PORT):
            retries = ("--max-time", "20", "--retry", "60", "--retry-delay", "5", "--retry-all-errors")
            target = ("--header", f"Host: localhost:{port}", self._guest.forward(port))
            _expect_on_host(_GREETING, "curl", "-fsS", "--noproxy", "*", *retries, *target)
        forwarded = self._kubeconfig.with_suffix(".forwarded")
        text, address = self._kubeconfig.read_text(), f"127.0.0.1:{_API_PORT}"
        if address not in text:
            raise VmError(f"the server in {self._kubeconfig} is not {address}")
        forwarded.write_text(text.replace(address, self._guest.forward(_API_PORT)))
        options = (f"--kubeconfig={forwarded}", f"--cache-dir={forwarded.parent}")
        _expect_on_host("node-1", kubectl_path(), *options, "get", "nodes")
        self._guest.run(f"! ss -Hltne | grep -w uid:$(id -u {_USER}) | grep -vF -e 127.0.0.1: -e '[::1]:'")

    def _start_store(self) -> None:
        self._type(f"kajitori image load {_DATABASE_IMAGE}")
        self._type(_SAVE)
        self._guest.until(f"{_SQL} 'CREATE UNLOGGED TABLE rows AS SELECT 0 AS stop'", LIMIT_S)

    def _expect_data(self, *, stops: int) -> None:
        """Each stop must have saved one row in both containers. This adds the database's row for the next one."""
        self._guest.until(f"{_KUBECTL} exec store -c saver -- test -e /running", LIMIT_S)
        self._guest.until(f"{_SQL} 'SELECT 1'", LIMIT_S)
        self._guest.run(f"{_KUBECTL} exec store -c saver -- cat /data/log | grep -cx saved | grep -x {stops}")
        self._guest.run(f"{_SQL} 'SELECT count(*) FROM rows WHERE stop < {stops}' | grep -x {stops}")
        self._guest.run(f"{_KUBECTL} logs store -c database | grep 'database system was shut down at'")
        self._guest.until(f"{_KUBECTL} get pod store -o jsonpath={{..restartCount}} | grep -x '{stops} {stops}'")
        self._guest.run(f"{_SQL} 'DELETE FROM rows WHERE stop = {stops}; INSERT INTO rows VALUES ({stops})'")

    def _stop_and_start(self) -> None:
        self._guest.run("systemctl restart kajitori-laptop", limit_s=2 * LIMIT_S)
        self._expect_data(stops=1)

    def _reboot(self) -> None:
        self._guest.power_off()
        self._guest.boot()
        self._reach_from_host()
        self._expect_data(stops=2)

    def _repeat(self) -> None:
        self._provision()
        self._type(f"! sudo {_CLONE}/laptop/provision.sh file:///missing")
        self._expect_data(stops=2)

    def _upgrade(self) -> None:
        commit = self._type(f"cd {_CLONE}; {_COMMIT} --allow-empty; git rev-parse --short=8 HEAD")
        upgrade = f"cp {_CLONE}/laptop/provision.sh .; sudo ./provision.sh file://{_CLONE}"
        self._guest.run(upgrade, user=_USER, limit_s=4 * LIMIT_S)
        self._type(f"kajitori version | grep {commit}")
        self._reach_from_host()
        self._expect_data(stops=3)

    def _remove(self) -> None:
        self._type(_page_commands("Use Debian 13 directly")[-1])
        places = f"/opt /etc/systemd /usr/local/bin /var/lib/systemd /home/{_USER}/.local/state /home/{_USER}/.cache"
        self._guest.run(f"! find {places} -name '*kajitori*' ! -empty -o -name kubectl -o -name {_USER} | grep .")
        self._guest.until(f"! pgrep -au {_USER}")
