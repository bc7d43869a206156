"""The checks, in order. Each builds on the state that the previous ones left in the guest, and raises VmError."""

import contextlib
import difflib
import json
import re
import shlex
from collections.abc import Callable, Mapping

from kajitori.kubelet.pods.termination import GRACE_DEFAULT_S
from tools.vm.disks import VmError
from tools.vm.guest import Guest
from tools.vm.images import IMAGE, REGISTRY_IMAGE

INSTALL_CONTAINERD_2 = "ln -sf /mnt/source/containerd-2/* /opt/kajitori/bin"
"""This directory is first in the PATH of Kajitori, but not in that of Docker, which keeps Debian's containerd."""
_ARCHIVE = "/mnt/source/images/busybox.tar"
_BACKUPS_MAX = 3
_REGISTRY = "registry.example.com:5000"
_KEPT_BY_DOWN = re.compile(r"^/var/(lib/kajitori|log/pods|log/containers)|kajitori\.service( +loaded +inactive|$)")
"""Files, and the stopped service."""
_FETCH = "kubectl exec saver -- /busybox sh -c 'timeout 10 wget -qO- http://web 2>/dev/null || echo blocked'"
_CONTAINERS = "pgrep -f '^(/busybox|httpd|/pause)'"
_HOST_STATE = """\
sysctl net.ipv4.ip_forward net.ipv4.conf.all.{route_localnet,rp_filter,accept_redirects} net.ipv6.conf.all.forwarding
ip -br link | cut -d' ' -f1 | sort; ip route; ip netns; nft list tables | sort
grep -c cri-containerd /sys/kernel/security/apparmor/profiles || true
{
    nft list ruleset; cat /proc/mounts; ps -eo args
    systemctl list-units --all --plain | grep -vF '.mount '  # systemd's copy of /proc/mounts lags behind
    find /etc /run /var/lib /var/log /sys/fs/cgroup -path /var/lib/dpkg -prune -o -print 2>/dev/null || true
} | grep -E -e 'kajitori|kubepods|k8s|/cni|/run/nri|/run/containerd/s/|/var/log/(pods|containers)' \\
    -e 'envoy|shim|inhibit |busctl' |
    grep -v -E 'grep|/var/lib/(docker|containerd)' | sort || true
"""


def _expect(found: str, wanted: str) -> None:
    if found != wanted:
        raise VmError(f"expected {wanted!r}, got {found!r}")


def _apply(kind: str, name: str, spec: Mapping[str, object], version: str = "v1") -> str:
    document = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
    return f"kubectl apply --validate=false -f - <<< {shlex.quote(json.dumps(document))}"


class Suite:
    def __init__(self, guest: Guest, *, containerd_2: bool, cgroup_driver: str, service: bool) -> None:
        self._guest, self._run, self._until = guest, guest.run, guest.until
        self._containerd_2, self._cgroup_driver = containerd_2, cgroup_driver
        self._service_takes_over = service
        self._before = ""

    def checks(self) -> dict[str, Callable[[], None]]:
        handover = {"up --service takes over the running containers": self._handover}
        return {
            "Debian 13 boots with systemd, cgroup v2 and AppArmor": self._boot,
            "./run left no Debian service enabled": self._no_services,
            "doctor": self._doctor,
            "up --detach --wait": self._up,
            "image load": lambda: self._load(_ARCHIVE),
            "Deployment": self._deployment,
            "Service and DNS": self._service,
            "Ingress": self._ingress,
            "NetworkPolicy": self._network_policy,
            "CPU and memory limits, AppArmor": self._limits,
            "a finished pod's cgroup is removed": self._finished_cgroup,
            "memory pressure evicts only the culprit, and ends": self._memory_pressure,
            "open-file limits": self._open_files,
            "a volume with an enforced size expands while its pod runs": self._expansion,
            "a scheduled backup holds a busy pod, and restores": self._scheduled_backup,
            "a second node pulls through systemd-resolved and from the host's loopback": self._pulls,
            "the cluster outlives the login scope": self._end_of_login,
            **(handover if self._service_takes_over else {}),
            "power-off stops containers without the 90 s wait": self._power_off,
            "pods return after a reboot, on containerd 2": self._reboot,
            "image load from a pipe, on containerd 2": lambda: self._load(f"<(cat {_ARCHIVE})"),
            "user namespaces": self._user_namespaces,
            "down restores sysctls and leaves nothing active": self._down,
            "pods and their data return after down and up": self._up_again,
            "down --purge restores sysctls and leaves nothing": self._purge,
            "a cluster inside a privileged Docker container": self._in_container,
        }

    def _boot(self) -> None:
        self._guest.boot()
        _expect(self._run("stat -fc %T /sys/fs/cgroup; cat /sys/module/apparmor/parameters/enabled"), "cgroup2fs\nY")
        if self._containerd_2:
            self._run(INSTALL_CONTAINERD_2)
        self._before = self._run(_HOST_STATE)

    def _no_services(self) -> None:
        _expect(self._run("systemctl is-enabled etcd containerd || true"), "disabled\ndisabled")

    def _doctor(self) -> None:
        self._run("kajitori doctor")

    def _up(self) -> None:
        settings = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            # The pods' cgroup then runs out of memory long before the guest does.
            "systemReserved": {"memory": "3Gi"},
            "evictionPressureTransitionPeriod": "10s",
            **({"cgroupDriver": self._cgroup_driver} if self._cgroup_driver else {}),
        }
        self._run(f"echo {shlex.quote(json.dumps(settings))} > /root/kubelet.yaml")
        self._start("kajitori", "--kubelet-config /root/kubelet.yaml")
        self._run("grep -q 'snapshotter = \"overlayfs\"' /var/lib/kajitori/nodes/node-1/containerd/config.toml")

    def _start(self, kajitori: str, options: str = "") -> None:
        try:
            self._run(f"{kajitori} up --detach --wait {options}")
        except VmError as error:
            if "in the background" not in str(error):
                raise
            self._until(f"{kajitori} status")

    def _load(self, archive: str) -> None:
        _expect(self._run(f"kajitori image load {archive}"), f"node-1: loaded {IMAGE}")

    def _deployment(self) -> None:
        self._until("kubectl apply --validate=false -f /mnt/source/workloads.yaml")
        self._run("kubectl wait --for=condition=Available deployment/web --timeout=400s")

    def _service(self) -> None:
        self._until(f"{_FETCH} | grep -x hello")
        _expect(self._until("curl -fsS -m 10 http://127.0.0.1:30080"), "hello")

    def _ingress(self) -> None:
        _expect(self._until("curl -fsS -m 10 -H 'Host: web.example' http://127.0.0.1"), "hello")

    def _network_policy(self) -> None:
        only_web = {"podSelector": {"matchLabels": {"app": "web"}}}
        self._run(
            _apply("NetworkPolicy", "web", {**only_web, "ingress": [{"from": [only_web]}]}, "networking.k8s.io/v1")
        )
        self._until(f"{_FETCH} | grep -x blocked")
        self._run("kubectl delete networkpolicy web")
        self._until(f"{_FETCH} | grep -x hello")

    def _limits(self) -> None:
        files = "/sys/fs/cgroup/cpu.max /sys/fs/cgroup/memory.max /proc/1/attr/current"
        found = self._run(f"kubectl exec deployment/web -- /busybox cat {files}")
        _expect(found, f"50000 100000\n{64 << 20}\ncri-containerd.apparmor.d (enforce)")
        self._until("kubectl get pod hog --no-headers | grep OOMKilled")

    def _finished_cgroup(self) -> None:
        container = {"name": "main", "image": IMAGE, "command": ["/busybox", "true"]}
        self._run(_apply("Pod", "finished", {"restartPolicy": "Never", "containers": [container]}))
        self._run("kubectl wait --for=jsonpath={.status.phase}=Succeeded pod/finished --timeout=300s")
        # systemd's names have underscores where the uid has hyphens.
        name = self._run("kubectl get pod finished -o jsonpath={.metadata.uid}").replace("-", "?")
        self._until(f"test -z \"$(find /sys/fs/cgroup -name '*pod{name}*' 2>/dev/null)\"")
        self._run("kubectl delete pod finished")

    def _memory_pressure(self) -> None:
        self._run("kubectl wait --for=condition=Ready pod/saver --timeout=400s")
        innocent = self._run(_CONTAINERS)
        pods = self._run("find /sys/fs/cgroup -type d '(' -name kubepods -o -name '*-kubepods.slice' ')' -print -quit")
        limit, used = map(int, self._run(f"cat {pods}/memory.max {pods}/memory.current").split())
        reclaimable = int(self._run(f"awk '$1 == \"inactive_file\" {{print $2}}' {pods}/memory.stat"))
        # It leaves half of the eviction threshold, and holds the memory while it waits for a reader.
        script = f"/busybox dd if=/dev/zero bs={limit - used + reclaimable - (50 << 20)} count=1 | /busybox sleep 1000"
        container = {"name": "main", "image": IMAGE, "command": ["/busybox", "sh", "-c", script]}
        self._run(_apply("Pod", "greedy", {"containers": [container]}))
        self._run("kubectl wait --for=jsonpath={.status.reason}=Evicted pod/greedy --timeout=300s")
        self._run("kubectl wait --for=condition=MemoryPressure=False nodes --all --timeout=300s")
        _expect(self._run(_CONTAINERS), innocent)
        self._run("kubectl delete pod greedy")

    def _open_files(self) -> None:
        own = "pgrep -f '^[^ ]+ (-P -m |--config /var/lib/)kajitori'"
        processes = f"$({_CONTAINERS}) $(pgrep -x envoy) $({own})"
        limits = f"for pid in {processes}; do prlimit -p $pid --nofile --noheadings -o SOFT; done | sort -u"
        _expect(self._run(limits), "1048576")

    def _expansion(self) -> None:
        self._run("kubectl wait --for=condition=Ready pod/saver --timeout=400s")
        self._run("kubectl exec saver -- /busybox sh -c 'echo kept > /sized/file'")
        request = {"spec": {"resources": {"requests": {"storage": "200Mi"}}}}
        self._run(f"kubectl patch pvc sized -p {shlex.quote(json.dumps(request))}")
        self._until("test $(kubectl exec saver -- /busybox df -m /sized | awk 'END {print $(NF-4)}') -gt 150")

    def _scheduled_backup(self) -> None:
        request = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
        script = "trap 'exit 1' CONT; while :; do echo >> /data/a; echo >> /data/b; done"
        container = {"name": "main", "image": IMAGE, "command": ["/busybox", "sh", "-c", script]}
        settings = {"resources": {"requests": {"cpu": "10m"}, "limits": {"cpu": "2"}}}
        mounts = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
        pod = {
            "restartPolicy": "Never",
            "containers": [container | settings | mounts],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "busy"}}],
        }
        self._run(f"{_apply('PersistentVolumeClaim', 'busy', request)}; {_apply('Pod', 'busy', pod)}")
        self._run("kubectl wait --for=condition=Ready pod/busy --timeout=400s")
        # A backup needs no hold if the pod happens to wait for the disk during a pass.
        for _ in range(_BACKUPS_MAX):
            self._run("kajitori backups now")
            self._check_last_backup()
            if self._run("kubectl get events --field-selector reason=HeldForCopy -o name"):
                break
        else:
            raise VmError(f"none of {_BACKUPS_MAX} backups held the pod:\n{self._run('kajitori backups')}")
        _expect(self._run("kubectl exec busy -- /busybox cat /sys/fs/cgroup/cpu.max"), "200000 100000")
        self._run("kubectl delete pod/busy pvc/busy --grace-period=1")

    def _check_last_backup(self) -> None:
        """The busy pod's two files must be from one moment."""
        self._run("kajitori restore $(ls /var/lib/kajitori/cluster.backups/*.gz | tail -n 1) --data-dir /var/tmp/trial")
        ahead = "cd /var/tmp/trial/volumes; echo $(($(cat */a | wc -l) - $(cat */b | wc -l)))"
        self._run(f"test -s /var/tmp/trial/volumes/*/b; ({ahead}) | grep -x '[01]'; rm -r /var/tmp/trial")

    def _pulls(self) -> None:
        """Only systemd-resolved knows the DNS server that resolves the registry's name."""
        servers = f"{_ARCHIVE} 10.0.2.15:5300 10.0.2.15 10.0.2.15:5000 127.0.0.1:5001"
        self._run(
            "grep -x 'nameserver 127.0.0.53' /etc/resolv.conf\n"
            f"systemd-run --unit registry /opt/kajitori/bin/python /mnt/source/registry.py {servers}\n"
            "link=$(ip route show default | cut -d' ' -f5)\n"
            "resolvectl dns $link 10.0.2.15:5300; resolvectl domain $link '~example.com'\n"
            f"mkdir -p /etc/containerd/certs.d/{_REGISTRY}\n"
            f"echo '[host.\"http://{_REGISTRY}\"]' > /etc/containerd/certs.d/{_REGISTRY}/hosts.toml"
        )
        self._until(f"curl -fsS -m 10 http://{_REGISTRY}/v2/busybox/manifests/1")
        self._run("kajitori node add || true")  # in emulation, the command may give up before the node is ready
        self._until("kubectl wait --for=condition=Ready node/node-2")
        for name, registry in {"by-name": _REGISTRY, "loopback": "localhost:5001"}.items():
            container = {"name": "main", "image": f"{registry}/busybox:latest", "command": ["/busybox", "true"]}
            self._run(_apply("Pod", name, {"nodeName": "node-2", "restartPolicy": "Never", "containers": [container]}))
            self._run(f"kubectl wait --for=jsonpath={{.status.phase}}=Succeeded pod/{name} --timeout=300s")
        self._run("kajitori node remove --force node-2; systemctl stop registry")

    def _end_of_login(self) -> None:
        containers, session = self._run(_CONTAINERS), self._run("echo $XDG_SESSION_ID")
        with contextlib.suppress(VmError):  # this ends the connection too
            self._run(f"systemctl stop session-{session}.scope")
        self._until(
            f"test $XDG_SESSION_ID != {session} && test ! -e /sys/fs/cgroup/user.slice/*/session-{session}.scope"
        )
        self._run("kajitori status")
        _expect(self._run(_CONTAINERS), containers)

    def _handover(self) -> None:
        containers = self._run(_CONTAINERS)
        self._run("https_proxy=http://127.0.0.1:9 no_proxy='*' kajitori up --service")
        self._until("kajitori status")
        _expect(self._run(_CONTAINERS), containers)
        self._run("grep -z '^https_proxy=' /proc/$(systemctl show -P MainPID kajitori)/environ")

    def _power_off(self) -> None:
        self._run(INSTALL_CONTAINERD_2)
        # The guest's clock counts, because a busy host slows the guest down.
        began_s = float(self._run("cut -d' ' -f1 /proc/uptime"))
        self._guest.power_off()
        console = self._guest.console.read_text(errors="replace")
        if not (ends := re.findall(r"([0-9.]+)\] reboot: Power down", console)):
            raise VmError(f"the guest's kernel did not report a power-off; see {self._guest.console}")
        took_s = float(ends[-1]) - began_s
        if took_s >= 90 + GRACE_DEFAULT_S or "Waiting for process" in console:
            raise VmError(f"systemd had to wait for processes ({took_s:.0f} s); see {self._guest.console}")

    def _reboot(self) -> None:
        self._guest.boot()
        _expect(self._run("cat /root/saved"), "saved")
        if not self._service_takes_over:
            self._start("kajitori")
        self._ingress()
        self._until("kubectl get nodes -o wide | grep -E 'containerd://v?2'")

    def _user_namespaces(self) -> None:
        command = "cat /proc/self/uid_map /var/run/secrets/kubernetes.io/serviceaccount/namespace"
        container = {"name": "main", "image": IMAGE, "command": ["/busybox", *command.split()]}
        self._run(_apply("Pod", "mapped", {"hostUsers": False, "restartPolicy": "Never", "containers": [container]}))
        self._run("kubectl wait --for=jsonpath={.status.phase}=Succeeded pod/mapped --timeout=300s")
        inside, outside, size, namespace = self._run("kubectl logs mapped").split()
        _expect(f"{inside} {outside != '0'} {size} {namespace}", "0 True 65536 default")

    def _down(self) -> None:
        self._run("kajitori down")
        self._expect_host_as_before(but=_KEPT_BY_DOWN)

    def _up_again(self) -> None:
        self._start("kajitori")
        self._ingress()
        _expect(self._until("kubectl exec saver -- /busybox cat /sized/file"), "kept")

    def _purge(self) -> None:
        self._run("kajitori down --purge")
        self._expect_host_as_before()

    def _expect_host_as_before(self, but: re.Pattern[str] | None = None) -> None:
        after = [line for line in self._run(_HOST_STATE).splitlines() if not (but and but.search(line))]
        if changes := list(difflib.unified_diff(self._before.splitlines(), after, n=0, lineterm="")):
            raise VmError("\n".join(["the host differs from before `up`:", *changes[2:]]))

    def _in_container(self) -> None:
        """The container's root is an overlay, like that of any image; the programs come from the guest by mounts."""
        mounts = " ".join(f"-v {path}:{path}:ro" for path in ("/usr", "/opt", "/mnt/source", "/etc/alternatives"))
        self._run(
            "systemctl start docker\n"
            "tar -C / -c --no-recursion bin sbin lib lib64 tmp run var var/lib var/log var/run"
            " etc/passwd etc/protocols | docker import - empty\n"
            f"docker run -d --name ci --privileged {mounts} -e PATH -e KUBECONFIG empty"
            " busybox httpd -f -p 127.0.0.1:5000 -h /mnt/source/images -c /mnt/source/images/httpd.conf"
        )
        self._start("docker exec ci kajitori")
        command = ["/busybox", "cat", "/sys/fs/cgroup/memory.max"]
        container = {"name": "main", "image": REGISTRY_IMAGE, "command": command}
        spec = {"restartPolicy": "Never", "containers": [container | {"resources": {"limits": {"memory": "64Mi"}}}]}
        self._until("docker exec -i ci " + _apply("Pod", "pulled", spec))
        self._run("docker exec ci kubectl wait --for=jsonpath={.status.phase}=Succeeded pod/pulled --timeout=300s")
        _expect(self._run("docker exec ci kubectl logs pulled"), str(64 << 20))
        _expect(self._run(f"docker exec -i ci kajitori image load - < {_ARCHIVE}"), f"node-1: loaded {IMAGE}")
