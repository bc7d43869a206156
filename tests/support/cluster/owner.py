"""The owner of an isolated machine, and an application whose last row shows whether data was lost."""

import json

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import eventually
from tools.harness.machines import Machine

UP = "up --disable ingress,dns --detach --wait"
DOWN = "down --grace-period=0"
WAIT_S = 240


def application(name: str, **claim: object) -> tuple[dict, dict]:
    """A claim and its pod."""
    claim |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
    command = ["sh", "-c", "[ -e /data/rows ] || echo empty > /data/rows; exec httpd -f -p 8080 -h /data"]
    mounts = [{"name": "data", "mountPath": "/data"}]
    spec = {
        "terminationGracePeriodSeconds": 1,
        "containers": [{"name": "main", "image": IMAGE, "command": command, "volumeMounts": mounts}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}],
    }
    return obj("PersistentVolumeClaim", name, spec=claim), obj("Pod", name, spec=spec)


class Owner:
    """Operates one machine. Each application is a pod that serves the file `rows` of its claim."""

    def __init__(self, machine: Machine) -> None:
        self.machine, self.data_dir = machine, "/var/lib/kajitori"

    def sh(self, script: str) -> str:
        return self.machine.run("sh", "-ec", f"exec 2>&1; {script}").stdout

    def succeeds(self, *commands: str) -> str:
        return "".join(self.sh(f"kajitori {command} --data-dir {self.data_dir}") for command in commands)

    def fails(self, command: str) -> str:
        return self.sh(f"! kajitori {command} --data-dir {self.data_dir}")

    def kubectl(self, *words: str, stdin: str | None = None) -> str:
        return self.machine.run("kubectl", f"--kubeconfig={self.data_dir}/kubeconfig", *words, stdin=stdin).stdout

    def create(self, *objects: dict) -> None:
        self.kubectl("create", "--validate=false", "-f", "-", stdin="\n".join(map(json.dumps, objects)))

    def install(self, name: str, **claim: object) -> None:
        self.create(*application(name, **claim))

    def rows(self, name: str) -> list[str]:
        """Empty if the pod does not respond."""
        address = self.kubectl("get", "pod", name, "-o", "jsonpath={.status.podIP}")
        return (address and self.sh(f"wget --no-proxy -qO- -T 3 -t 1 http://{address}:8080/rows || true")).split()

    def last_row(self, name: str = "app") -> str:
        return eventually(lambda: self.rows(name), f"a response of {name}", WAIT_S)[-1]

    def write(self, row: str, name: str = "app") -> None:
        self.last_row(name)
        self.kubectl("exec", name, "--", "sh", "-c", f"echo {row} >> /data/rows")

    def prove_backup(self, row: str) -> None:
        """Leaves the archive /mnt/ROW."""
        self.write(row)
        self.succeeds(f"backup /mnt/{row}")
        self.write("mistake")
        self.succeeds(DOWN, f"restore --replace-volumes /mnt/{row}", UP)
        assert self.last_row() == row

    def start(self) -> None:
        self.succeeds(UP, f"image load {busybox_archive()}")
        self.install("app")
        self.write("first")
