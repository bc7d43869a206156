"""`kajitori doctor --start-pod` runs a pod in a temporary cluster, and resolves names in it.

It pulls nothing: the pod has the sandbox image, and runs the host's `getent` from read-only mounts.
"""

import json
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.app.test_cluster.containers import container_cluster
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.cluster.reports import Finding
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import PROGRAM_S
from kajitori.kubelet.runtime.pause_image import PAUSE_ALIAS

_TIMEOUT = "--timeout=60s"
_SERVICE = "kubernetes.default.svc.cluster.local"
_PROGRAMS = ("usr", "bin", "lib", "lib64", "nix")
_REMEDY = "run `kajitori up --name test --detach`, start a pod, and see `kajitori why` and `kajitori logs`"


def pod_findings(external_name: str) -> Iterator[Finding]:
    progress("starting a temporary cluster with one pod")
    try:
        with container_cluster(1, ("--host-files",), ()) as layout:
            _start_pod(layout)
            yield Finding("pod", "runs as a user other than root")
            yield _resolve(layout, "cluster DNS", _SERVICE)
            if _host_resolves(external_name):
                yield _resolve(layout, "external DNS", external_name)
            else:
                found = f"not checked, because the host does not resolve {external_name}"
                yield Finding("external DNS", found, "choose another name with --resolve")
    except CommandError as error:
        yield Finding("pod", " ".join(str(error).split()), _REMEDY, fatal=True)


def _kubectl(layout: Layout, *arguments: str, stdin: str = "") -> str:
    command = (str(kubectl_path()), f"--kubeconfig={layout.kubeconfig}", f"--cache-dir={layout.root}/cache", *arguments)
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=PROGRAM_S)
    if done.returncode:
        raise CommandError(done.stderr.strip())
    return done.stdout


def _pod() -> Object:
    names = [name for name in _PROGRAMS if Path("/", name).is_dir()]
    mounts = [{"name": name, "mountPath": f"/{name}", "readOnly": True} for name in names]
    container = {"name": "main", "image": PAUSE_ALIAS, "imagePullPolicy": "Never", "volumeMounts": mounts}
    spec = {"containers": [container], "volumes": [{"name": name, "hostPath": {"path": f"/{name}"}} for name in names]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "doctor"}, "spec": spec}


def _start_pod(layout: Layout) -> None:
    _kubectl(layout, "wait", "--for=create", "serviceaccount/default", _TIMEOUT)
    _kubectl(layout, "create", "--validate=false", "-f", "-", stdin=json.dumps(_pod()))
    try:
        _kubectl(layout, "wait", "--for=condition=Ready", "pod/doctor", _TIMEOUT)
    except CommandError as error:
        events = json.loads(_kubectl(layout, "get", "events", "--field-selector=type=Warning", "-o", "json"))["items"]
        raise CommandError(f"does not start: {'; '.join(each['message'] for each in events[:2]) or error}") from error


def _host_resolves(name: str) -> bool:
    try:
        return bool(socket.getaddrinfo(name, None))
    except OSError, UnicodeError:
        return False


def _resolve(layout: Layout, check: str, name: str) -> Finding:
    if not (getent := shutil.which("getent")):
        return Finding(check, "not checked, because the host has no getent", "install the programs of the C library")
    try:
        found = _kubectl(layout, "exec", "doctor", "--", str(Path(getent).resolve()), "hosts", "--", name)
    except CommandError as error:
        return Finding(check, f"the pod does not resolve {name} ({error})", _REMEDY, fatal=True)
    return Finding(check, f"{name} is {found.split()[0]}")
