"""Measures the processes and files of a named cluster, and prints their growth."""

import os
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from kajitori.cluster.host.component_ports import CONTROLLERS_PORT, PROXY_METRICS_PORT, SCHEDULER_PORT
from tools.harness.named_cluster import NamedCluster

Sample = dict[tuple[str, str], float]
"""Values by quantity and subject."""

MIB = 1 << 20
_NODE = "/api/v1/nodes/node-1/proxy/metrics"
_RELAYED = {"apiserver": "/metrics", "node": _NODE, "probes": f"{_NODE}/probes", "cadvisor": f"{_NODE}/cadvisor"}
_DIRECT = {
    "controllers": f"https://127.0.0.1:{CONTROLLERS_PORT}",
    "scheduler": f"https://127.0.0.1:{SCHEDULER_PORT}",
    "proxy": f"http://127.0.0.1:{PROXY_METRICS_PORT}",
}
_PROCESS = re.compile(r"-m kajitori(?:\.cluster\.| )(\w+)|^\S*(containerd-shim|containerd|envoy)\S* ")


def take_sample(cluster: NamedCluster) -> Sample:
    sample: Sample = defaultdict(float)
    supervised = Path(f"/proc/{cluster.component_pid('apiserver')}")
    namespace = (supervised / "ns/pid").readlink()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has ended
            if (process / "ns/pid").readlink() == namespace:
                for key, value in _measure_process(process):
                    sample[key] += value
    for subject, text in _read_metrics(cluster):
        sample["series", subject] = sum(not line.startswith("#") for line in text.splitlines())
    for line in cluster.run("du", "-akx", "--max-depth=1", str(cluster.data_dir), check=False).stdout.splitlines():
        kib, path = line.split("\t")
        if int(kib) >= 100:
            sample["disk MiB", "total" if Path(path) == cluster.data_dir else Path(path).name] = int(kib) / 1024
    sample["count", "mounts"] = len((supervised / "mountinfo").read_text().splitlines())
    sample["count", "links"] = (supervised / "net/dev").read_text().count(":")
    sample["count", "restarts"] = sum(part["restarts"] for part in cluster.status()["parts"])
    logs = (file.read_text(errors="replace") for file in cluster.data_dir.glob("logs/*.*"))
    sample["count", "tracebacks"] = sum(text.count("Traceback (") for text in logs)
    return dict(sample)


def _measure_process(process: Path) -> Iterator[tuple[tuple[str, str], float]]:
    yield ("count", "processes"), 1
    found = _PROCESS.search((process / "cmdline").read_text(errors="replace").replace("\0", " "))
    if found is None:
        return
    name = found[1] or found[2]
    text = (process / "status").read_text() + (process / "io").read_text()
    numbers = {field: int(value) for field, value in re.findall(r"^(\w+):\s+(\d+)", text, re.MULTILINE)}
    ticks = (process / "stat").read_text().rpartition(")")[2].split()[11:15]
    # Without mapped files, whose pages the kernel reclaims at any time.
    yield ("memory MiB", name), (numbers.get("RssAnon", 0) + numbers.get("VmSwap", 0)) / 1024
    yield ("descriptors", name), len(list((process / "fd").iterdir()))
    yield ("threads", name), numbers["Threads"]
    yield ("written MiB", name), numbers["write_bytes"] / MIB
    yield ("CPU s", name), sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def _read_metrics(cluster: NamedCluster) -> Iterator[tuple[str, str]]:
    for subject, path in _RELAYED.items():
        yield subject, cluster.kubectl("get", "--raw", path)
    inside = (*cluster.inside("net"), *cluster.kubectl_command, "--insecure-skip-tls-verify")
    for subject, server in _DIRECT.items():
        yield subject, cluster.run(*inside, f"--server={server}", "get", "--raw", "/metrics").stdout


def format_growth(samples: Mapping[int, Sample]) -> str:
    """Takes samples by round. Bounded caches fill at first, so growth is that since the middle sample."""
    rounds = sorted(samples)
    shown = rounds[0], rounds[(len(rounds) - 1) // 2], rounds[-1]
    lines = [f"{'after round':<34}{''.join(f'{number:>10}' for number in shown)}  per round since {shown[1]}"]
    for key in sorted(samples[rounds[-1]]):
        first, middle, last = (samples[number].get(key, 0) for number in shown)
        growth = (last - middle) / max(shown[2] - shown[1], 1)
        lines.append(f"{key[0]:<13}{key[1]:<21}{first:>10.1f}{middle:>10.1f}{last:>10.1f}{growth:>+11.2f}")
    return "\n".join(lines)
