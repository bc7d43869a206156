"""A cluster of three machines, a1 and a2 on one link and b1 behind a router, with a web server on each."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT
from tools.harness.machines import Laboratory, laboratory

NODES = {"a1": "node-1", "a2": "a2", "b1": "b1"}
LARGE_BYTES = 20 << 20
SERVE = f"""
mkdir -p /tmp/w/cgi-bin
cat > /tmp/w/cgi-bin/who <<'END'
#!/bin/sh
address=${{REMOTE_ADDR##*:}}
echo
echo $HOSTNAME ${{address%]}}
END
chmod +x /tmp/w/cgi-bin/who
head -c {LARGE_BYTES} /dev/zero > /tmp/w/large
exec httpd -f -p 8080 -h /tmp/w
"""


class Web:
    """A server on every node, behind Services of several kinds, and the way to ask from anywhere."""

    def __init__(self, machines: Laboratory) -> None:
        self.machines, self.first = machines, machines["a1"]
        self.pods: dict[str, str] = {}

    def install(self) -> None:
        self.apply(*(self._pod(machine) for machine in NODES))
        self.first.kubectl("wait", "--for=condition=Ready", "pod", "--all", TIMEOUT)
        found = json.loads(self.first.kubectl("get", "pods", "-o", "json"))["items"]
        self.pods = {pod["metadata"]["name"]: pod["status"]["podIP"] for pod in found}

    def apply(self, *objects: dict[str, Any]) -> None:
        listed = {"apiVersion": "v1", "kind": "List", "items": objects}
        self.first.kubectl("apply", "-f", "-", stdin=json.dumps(listed))

    @staticmethod
    def _pod(machine: str) -> dict[str, Any]:
        listens = {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 120}
        container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", SERVE], "startupProbe": listens}
        spec = {"nodeName": NODES[machine], "terminationGracePeriodSeconds": 0, "containers": [container]}
        return obj("Pod", f"on-{machine}", labels={"app": "web", "on": machine}, spec=spec)

    def service(self, name: str, selector: dict[str, str], **spec: Any) -> str:
        """Returns the ClusterIP."""
        ports = [{"port": 80, "targetPort": 8080, **spec.pop("port", {})}]
        self.apply(obj("Service", name, spec={"selector": selector, "ports": ports, **spec}))
        return self.first.kubectl("get", "service", name, "-o", "jsonpath={.spec.clusterIP}")

    def run_in(self, pod: str, script: str) -> str:
        return self.first.kubectl("exec", pod, "--", "sh", "-c", script, check=False).strip()

    def ask(self, pod: str, *targets: str, times: int = 1, limit_s: int = 30) -> dict[str, set[str]]:
        """Returns for each address and port who responds to a pod there, and which client that server sees."""
        request = f"printf 'GET /cgi-bin/who HTTP/1.0\\r\\n\\r\\n' | nc -w {limit_s} $target 2>/dev/null | tail -n 1"
        pairs = " ".join(f"'{target.replace(':', ' ')}'" for target in targets)
        loop = f'for target in {pairs}; do for i in $(seq {times}); do echo "$target $({request})"; done; done'
        found: dict[str, set[str]] = {target: set() for target in targets}
        for line in self.run_in(pod, loop).splitlines():
            address, port, *response = line.split()
            found[f"{address}:{port}"] |= {" ".join(response)} - {""}
        return found


@contextmanager
def three_machines(folder: Path) -> Iterator[Web]:
    archive = str(busybox_archive())

    def install(name: str) -> None:
        if name != "a1":
            line = machines["a1"].kajitori("token", "create").split("kajitori ")[-1].split()
            machines[name].kajitori(*line, "--detach", "--wait")
        machines[name].kajitori("image", "load", archive)

    with laboratory(folder, a=2, b=1) as machines, ThreadPoolExecutor() as pool:
        machines["a1"].kajitori("up", "--detach", "--wait")
        list(pool.map(install, NODES))
        made = Web(machines)
        made.install()
        yield made
