"""The checks of `./run vm --kubelet`: both nodes run the same pods on cgroup v2, and their results must be equal."""

import json
import re
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from kajitori.api.meta import Object, condition_is, condition_of, uid_of
from kajitori.api.values.quantity import milli
from tools.vm.disks import VmError
from tools.vm.guest import Guest
from tools.vm.images import IMAGE
from tools.vm.kubelets import NODES, OURS, UPSTREAM, Kubelets, until
from tools.vm.suite import INSTALL_CONTAINERD_2

Facts = Mapping[str, object]
"""What was observed on one node, by a name that is the same for both."""
MIB = 1 << 20
EXPLAINED = {
    "allocatable ephemeral-storage": "upstream computes the threshold's percentage with 32-bit floats",
    r"kubepods(/\w+)? hugetlb\..*": "above the pods, neither limit is below the machine's huge pages",
    "swap limit of cache": "kubelet 1.34 shows 0 in /metrics/resource, although its memory.swap.max equals ours",
}
"""The reasons for the known differences, by a pattern of the facts' names."""
_PREPARE = """\
fallocate -l 4G /swap; chmod 600 /swap; mkswap /swap; swapon /swap
echo 8 > /sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages
"""
_FILES = (
    *("cpu.weight", "cpu.max", "pids.max", "hugetlb.*.max"),
    *("memory.max", "memory.high", "memory.min", "memory.low", "memory.swap.max", "memory.oom.group"),
)
_VOLUME_MIB = 100


def _container(script: str, **resources: Mapping[str, str]) -> Object:
    command = ["/busybox", "sh", "-c", script]
    return {"name": "main", "image": IMAGE, "imagePullPolicy": "Never", "command": command, "resources": resources}


def _with_volume(container: Object) -> Object:
    return container | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}


def _job(container: Object, medium: str = "") -> Object:
    volume = {"name": "data", "emptyDir": {"medium": medium}}
    return {"restartPolicy": "Never", "containers": [_with_volume(container)], "volumes": [volume]}


def _burstable(limit: str) -> dict[str, dict[str, str]]:
    return {"requests": {"cpu": "100m", "memory": "32Mi"}, "limits": {"cpu": "500m", "memory": limit}}


_SLEEP = "exec /busybox sleep 86400"
_FILL = f"/busybox dd if=/dev/zero of=/data/file bs=1M count={_VOLUME_MIB}"
_RESIDENTS: dict[str, Object] = {
    "guaranteed": {
        "containers": [_container(_SLEEP, limits={"cpu": "333m", "memory": "64Mi", "hugepages-2Mi": "4Mi"})]
    },
    # Its first run leaves a file in memory, which then belongs to no container's cgroup.
    "cache": {
        "containers": [
            _with_volume(_container(f"test -e /data/file || {{ {_FILL}; exit 1; }}; {_SLEEP}", **_burstable("256Mi")))
        ],
        "volumes": [{"name": "data", "emptyDir": {"medium": "Memory"}}],
    },
    "besteffort": {"containers": [_container(_SLEEP)]},
}
_ALLOCATE_64_MIB = "exec /busybox dd if=/dev/zero of=/dev/null bs=64M count=1"
_JOBS = {
    "swaps": _job(_container(_ALLOCATE_64_MIB, requests={"memory": "44Mi"}, limits={"memory": "48Mi"})),
    "may-not-swap": _job(_container(_ALLOCATE_64_MIB, limits={"memory": "48Mi"})),
    "huge-pages": _job(
        _container(
            "/busybox fallocate -l 2M /data/a || exit 9; /busybox fallocate -l 4M /data/b",
            limits={"memory": "32Mi", "hugepages-2Mi": "2Mi"},
        ),
        "HugePages",
    ),
}
_JOB_RESULTS = {"swaps": "Completed 0", "may-not-swap": "OOMKilled 137", "huge-pages": "Error 1"}


def differences(ours: Facts, upstream: Facts) -> tuple[list[str], list[str]]:
    """Describe the facts that differ: those with a known reason, and the others."""
    explained, unexplained = [], []
    for name in sorted(ours.keys() | upstream.keys()):
        if ours.get(name) == upstream.get(name):
            continue
        line = f"{name}: ours {ours.get(name)}, upstream {upstream.get(name)}"
        if reason := next((text for pattern, text in EXPLAINED.items() if re.fullmatch(pattern, name)), ""):
            explained.append(f"{line} ({reason})")
        else:
            unexplained.append(line)
    return explained, unexplained


def _compare(observe: Callable[[str], Facts], expected: Facts | None = None) -> None:
    """`expected` has the facts without which equal results would show nothing."""
    ours, upstream = observe(OURS), observe(UPSTREAM)
    explained, unexplained = differences(ours, upstream)
    wrong = [
        f"{name}: {ours.get(name)}, not {fact}" for name, fact in (expected or {}).items() if ours.get(name) != fact
    ]
    if unexplained or wrong:
        raise VmError("\n".join([*unexplained, *wrong]))
    print("".join(f"\n        {line}" for line in explained), end="\n        " * bool(explained))
    print(f"{len(ours.keys() | upstream.keys()) - len(explained)} values are equal ... ", end="")


def _main_status(pod: Object) -> Object:
    status: Object = (pod["status"].get("containerStatuses") or [{}])[0]
    return status


def _has_ended(pod: Object) -> bool:
    return pod["status"]["phase"] in ("Succeeded", "Failed")


class Comparison:
    def __init__(self, guest: Guest, directory: Path, *, containerd_2: bool, cgroup_driver: str) -> None:
        self._guest, self._containerd_2 = guest, containerd_2
        self._nodes = Kubelets(guest, directory, cgroup_driver or "cgroupfs")

    def checks(self) -> dict[str, Callable[[], None]]:
        return {
            "Debian 13 boots, with swap and huge pages": self._boot,
            "Kajitori's node starts": self._nodes.start_ours,
            "upstream's kubelet starts": self._nodes.start_upstream,
            "capacity and reservations": partial(_compare, self._resources, {"allocatable hugepages-2Mi": 16000 * MIB}),
            "both nodes run the pods": self._start_pods,
            "the files of the cgroups": self._cgroups,
            "statistics": partial(_compare, self._statistics, {"the pod's usage includes its volume": True}),
            "a resize below the pod's usage waits": self._resize_below_usage,
            "a resize that fits": self._resize_that_fits,
            "the files of the cgroups after the resize and a daemon-reload": self._after_reload,
            "LimitedSwap, OOM kills and huge pages": self._jobs,
            "memory pressure evicts only the culprit, and ends": self._eviction,
        }

    def _boot(self) -> None:
        self._guest.boot()
        self._guest.run(_PREPARE + INSTALL_CONTAINERD_2 * self._containerd_2)

    def _resources(self, node: str) -> Facts:
        status = self._nodes.node(node)["status"]
        amounts = {
            f"{side} {name}": milli(n) for side in ("capacity", "allocatable") for name, n in status[side].items()
        }
        return {**amounts, "swap": status["nodeInfo"].get("swap")}

    def _start_pods(self) -> None:
        until(lambda: self._nodes.kubectl("get", "serviceaccount", "default"), "the default ServiceAccount")
        for node in NODES:
            for name, spec in _RESIDENTS.items():
                self._nodes.create_pod(name, node, spec)
        for node in NODES:
            self._nodes.wait_for_pod("cache", node, lambda pod: _main_status(pod).get("restartCount"), "to restart")
            for name in _RESIDENTS:
                self._nodes.wait_for_pod(name, node, lambda pod: condition_is(pod, "Ready"), "to be ready")

    def _cgroups(self) -> None:
        expected = {"guaranteed hugetlb.2MB.max": str(4 * MIB), "guaranteed/main memory.max": str(64 * MIB)}
        _compare(self._cgroup_files, expected)

    def _cgroup_files(self, node: str) -> Facts:
        """The settings of each cgroup, and the OOM score of its first process, as in `cache/main memory.max`."""
        names = {}
        for name in _RESIDENTS:
            pod = self._nodes.pod(name, node)
            names[uid_of(pod).replace("-", ".")] = name  # systemd's names have underscores
            names[_main_status(pod)["containerID"].partition("://")[2]] = f"{name}/main"
        included = " ".join(f"--include='{name}'" for name in _FILES)
        lines = self._guest.run(
            f"cd {self._nodes.pods_cgroup(node)}; grep -r {included} . .\n"
            "for file in $(find . -name cgroup.procs); do\n"
            "    if read -r pid < $file; then echo ${file%/*}/oom_score_adj:$(< /proc/$pid/oom_score_adj); fi\n"
            "done"
        )
        files = (line.split(":", 1) for line in lines.splitlines())
        return {f"{name_cgroup(Path(path).parent, names)} {Path(path).name}": content for path, content in files}

    def _statistics(self, node: str) -> Facts:
        started = _main_status(self._nodes.pod("cache", node))["state"]["running"]["startedAt"]

        def measured_cache() -> Object | None:
            """Upstream's values can be 15 s old, and so be those of the container's first run."""
            pods = json.loads(self._nodes.get(node, "/stats/summary"))["pods"]
            cache: Object = next((pod for pod in pods if pod["podRef"]["name"] == f"cache-{node}"), {})
            parts = [cache, *(cache.get("containers") or [{}])]
            is_current = all(part.get("memory", {}).get("time", "") > started for part in parts)
            return cache if is_current else None

        cache = until(measured_cache, f"statistics of {node}")
        text = self._nodes.get(node, "/metrics/resource")
        swap_limits = re.findall(r'^container_swap_limit_bytes\{.*pod="(\w+)-.*\} (\S+)', text, re.MULTILINE)
        return {
            "the pod's usage includes its volume": cache["memory"]["workingSetBytes"] >= _VOLUME_MIB * MIB,
            "the pod's usage and available memory": cache["memory"]["workingSetBytes"]
            + cache["memory"]["availableBytes"],
            **{f"field {part}.{key}": True for part in ("cpu", "memory", "swap") for key in cache[part]},
            **{f"series {name}": True for name in re.findall(r"^\w+", text, re.MULTILINE)},
            **{f"swap limit of {pod}": float(limit) for pod, limit in swap_limits},
        }

    def _resize(self, node: str, resources: Object) -> None:
        patch = {"spec": {"containers": [{"name": "main", "resources": resources}]}}
        self._nodes.kubectl("patch", "pod", f"cache-{node}", "--subresource=resize", f"--patch={json.dumps(patch)}")

    def _resize_below_usage(self) -> None:
        def problem(pod: Object) -> str:
            return str((condition_of(pod, "PodResizeInProgress") or {}).get("message", ""))

        def observe(node: str) -> Facts:
            self._resize(node, {"limits": {"memory": "64Mi"}})
            self._nodes.wait_for_pod("cache", node, lambda pod: condition_of(pod, "PodResizeInProgress"), "to resize")
            # Upstream reports the reason at the pod's next sync, which any change brings forward.
            self._nodes.kubectl("annotate", "pod", f"cache-{node}", "sync=now")
            pod = self._nodes.wait_for_pod("cache", node, problem, "to report its resize")
            # Upstream adds a second reason while its statistics still lack the restarted container.
            message = re.sub(r'\[(.*), missing container "main" memory usage\]', r"\1", problem(pod))
            return {"message": re.sub(r"usage \(\d+\)", "usage", message), **_resize_facts(pod)}

        _compare(observe, {"memory limit": "256Mi", "restarts": 1})

    def _resize_that_fits(self) -> None:
        def is_resized(pod: Object) -> bool:
            has_limit = _resize_facts(pod)["memory limit"] == "192Mi"
            return has_limit and not condition_of(pod, "PodResizeInProgress")

        def observe(node: str) -> Facts:
            self._resize(node, {"limits": {"cpu": "700m", "memory": "192Mi"}, "requests": {"cpu": "200m"}})
            return _resize_facts(self._nodes.wait_for_pod("cache", node, is_resized, "to be resized"))

        _compare(observe, {"restarts": 1})

    def _after_reload(self) -> None:
        # Upstream updates the cgroups of the QoS classes once a minute, and not at a resize.
        self._guest.until(f"grep -x 8 {self._nodes.pods_cgroup(UPSTREAM)}/*burstable*/cpu.weight")
        self._guest.run("systemctl daemon-reload")
        _compare(self._cgroup_files, {"cache memory.max": str(192 * MIB), "cache cpu.max": "70000 100000"})

    def _jobs(self) -> None:
        def observe(node: str) -> Facts:
            for name, spec in _JOBS.items():
                self._nodes.create_pod(name, node, spec)
            pods = {name: self._nodes.wait_for_pod(name, node, _has_ended, "to end") for name in _JOBS}
            ends = {name: _main_status(pod).get("state", {}).get("terminated", {}) for name, pod in pods.items()}
            return {name: f"{end.get('reason')} {end.get('exitCode')}" for name, end in ends.items()}

        _compare(observe, _JOB_RESULTS)

    def _eviction(self) -> None:
        _compare(self._evict, {"reason": "Evicted", "bystanders are ready": True})

    def _evict(self, node: str) -> Facts:
        script = f"cd {self._nodes.pods_cgroup(node)}; cat memory.max memory.current; grep -w inactive_file memory.stat"
        limit, used, _, reclaimable = self._guest.run(script).split()
        free = int(limit) - int(used) + int(reclaimable)
        # Upstream ranks pods by statistics that can be 15 s old, and would evict a bystander after a sudden growth. So
        # the pod first stays 50 MiB above the threshold, and then goes 50 MiB below it.
        hold = "/busybox dd if=/dev/zero bs={} count=1 | /busybox sleep 86400"
        greedy = _container(f"{hold.format(free - 150 * MIB)} & /busybox sleep 30; {hold.format(100 * MIB)}")
        self._nodes.create_pod("greedy", node, _job(greedy))
        pod = self._nodes.wait_for_pod("greedy", node, _has_ended, "to be evicted")
        until(lambda: not condition_is(self._nodes.node(node), "MemoryPressure"), f"the pressure on {node} to end")
        return {
            "reason": pod["status"].get("reason"),
            "message": re.sub(r"(available:|was using) \w+", r"\1 N", pod["status"].get("message", "")).strip(),
            "disruption": (condition_of(pod, "DisruptionTarget") or {}).get("reason"),
            "bystanders are ready": all(condition_is(self._nodes.pod(name, node), "Ready") for name in _RESIDENTS),
        }


def _resize_facts(pod: Object) -> dict[str, object]:
    status = _main_status(pod)
    return {
        "memory limit": status["resources"]["limits"]["memory"],
        "resources": status["resources"],
        "allocated": status.get("allocatedResources"),
        "restarts": status["restartCount"],
    }


def name_cgroup(directory: Path, names: Mapping[str, str]) -> str:
    """`names` has those of pods and containers, by a pattern of their directories. A pod's other is its sandbox."""

    def known(name: str) -> str:
        return next((shown for pattern, shown in names.items() if re.search(pattern, name)), "")

    if pod := known(directory.parent.name):
        return known(directory.name) or f"{pod}/sandbox"
    return known(directory.name) or f"kubepods/{directory.name.removesuffix('.slice').rpartition('-')[2]}".rstrip("/")
