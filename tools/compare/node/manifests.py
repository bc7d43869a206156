"""The pod of a case. Its containers append what happens to them to a journal, and exit when a named pipe says so."""

from collections.abc import Callable
from pathlib import Path

from kajitori.api.meta import Object
from tools.compare.node.cases import RULE_CODE, STAYS, Case, Container
from tools.harness.kubelets import IMAGE

FINALIZER = "example.com/keep"
"""Keeps the last status of a deleted pod."""
JOURNAL = "journal"

Handler = Callable[[str], Object]
"""Returns the handler of a probe for the container with this name."""

_PROGRAM = """\
say() {{ echo "{name} $*" >>/case/journal; }}
trap 'say term; {after_term}' TERM
code={again}; [ -e /case/{name}.ran ] || code={ends}; : >/case/{name}.ran
value=; [ ! -e /volume/{name} ] || read value </volume/{name}; {keep}
say start${{value:+:$value}}; : >/started
until [ "${{code:-stays}}" != stays ]; do read code <>/case/{name}.pipe; done
exit $code
"""
_HOOK = "until [ -e /started ]; do /busybox sleep 0.2; done; echo {name} {hook} >>/case/journal; "
_FAILS_ONCE = "[ -e /case/{name}.hooked ] || {{ : >/case/{name}.hooked; exit 1; }}"


def pod_of(case: Case, name: str, node: str, folder: Path, handler: Handler) -> Object:
    """`folder` is the pod's own directory on the node."""
    volumes = [{"name": "case", "hostPath": {"path": str(folder)}}]
    if case.volume:
        source: Object = {"emptyDir": {}} if case.volume == "emptyDir" else {"configMap": {"name": name}}
        volumes.append({"name": "volume", **source})
    spec = {
        "nodeName": node,
        "restartPolicy": case.policy,
        "terminationGracePeriodSeconds": int(case.grace),
        "hostNetwork": case.network == "host",
        "automountServiceAccountToken": False,
        "volumes": volumes,
        "initContainers": [_container(case, each, handler) for each in case.containers if each.kind != "main"],
        "containers": [_container(case, each, handler) for each in case.containers if each.kind == "main"],
    }
    metadata = {"name": name, "namespace": "default", "finalizers": [FINALIZER]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def config_map_of(case: Case, name: str) -> Object:
    data = {each.name: "configured\n" for each in case.containers}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}, "data": data}


def _shell(script: str) -> list[str]:
    return ["/busybox", "sh", "-c", script]


def _container(case: Case, container: Container, handler: Handler) -> Object:
    name = container.name
    program = _PROGRAM.format(
        name=name,
        after_term=f"code={STAYS}" if container.term == "ignored" else f"exit {container.term}",
        ends=container.ends,
        again=container.again,
        keep=f"echo kept >/volume/{name}" if case.volume == "emptyDir" else "",
    )
    mounts = ["case", "volume"] if case.volume else ["case"]
    found: Object = {
        "name": name,
        "image": IMAGE,
        "imagePullPolicy": "Never",
        "command": _shell(program),
        "resources": {"requests": {"cpu": "10m"}},
        "volumeMounts": [{"name": mount, "mountPath": f"/{mount}"} for mount in mounts],
    }
    if policy := "Always" if container.kind == "sidecar" else container.policy:
        found["restartPolicy"] = policy
    if container.rule:
        codes = {"operator": "In", "values": [int(RULE_CODE)]}
        found["restartPolicyRules"] = [{"action": container.rule, "exitCodes": codes}]
    if container.resize and case.policy != "Never":  # the API rejects the combination
        found["resizePolicy"] = [{"resourceName": "cpu", "restartPolicy": container.resize}]
    if container.probe:
        threshold = 100_000 if container.probe == "startup-waits" else 1
        timing = {"periodSeconds": 2, "timeoutSeconds": 60, "failureThreshold": threshold}
        found[f"{container.probe.partition('-')[0]}Probe"] = handler(name) | timing
    if container.hook:
        hook, _, fails = container.hook.partition("-")
        script = (_HOOK + (_FAILS_ONCE if fails else "")).format(name=name, hook=hook)
        found["lifecycle"] = {hook: {"exec": {"command": _shell(script)}}}
    return found
