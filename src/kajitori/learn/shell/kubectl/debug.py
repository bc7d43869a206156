"""`kubectl debug`: an ephemeral container, a changed copy of a pod, or a pod on a node."""

import secrets
from copy import deepcopy

from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, uid_of
from kajitori.api.values.go_text import quoted
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.command import STRATEGIC, Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.streams import attach_when_started, attaches, select_one

_PROFILES: dict[str, Object] = {
    "general": {"capabilities": {"add": ["SYS_PTRACE"]}},
    "baseline": {},
    "restricted": {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": True,
        "seccompProfile": {"type": "RuntimeDefault"},
    },
    "netadmin": {"capabilities": {"add": ["NET_ADMIN", "NET_RAW"]}},
    "sysadmin": {"privileged": True},
}
"""The security context of the container, as in kubectl's `pkg/cmd/debug/profiles.go`."""
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")


async def debug(k: Kubectl) -> None:
    target = await select_one(k, "".join(k.flags.words[:1]))
    _check_flags(k, target)
    if target.kind.kind == "Node":
        pod, name = await _debug_node(k, target)
    elif "copy-to" in k.flags:
        pod, name = await _copy_pod(k, target)
    else:
        pod, container = target, _new_container(k) | {"targetContainerName": k.flags.text("target")}
        await k.write(
            "PATCH", pod.path("ephemeralcontainers"), {"spec": {"ephemeralContainers": [container]}}, STRATEGIC
        )
        name = container["name"]
    if name and attaches(k):
        await attach_when_started(k, pod, name)


def _profile(k: Kubectl) -> str:
    return k.flags.text("profile", "general")


def _check_flags(k: Kubectl, target: Target) -> None:
    flags, is_copy = k.flags, "copy-to" in k.flags
    if target.kind.kind not in ("Pod", "Node") or (is_copy and target.kind.kind == "Node"):
        raise Error(Message(t"debugging a {target.kind.kind} in this way is not available here"))
    if _profile(k) not in _PROFILES:
        raise Error(
            Message(t"the profile {quoted(_profile(k))} is not available here: choose from {', '.join(_PROFILES)}")
        )
    for name in ("replace", "same-node", "set-image"):
        if name in flags and not is_copy:
            raise Error(f"--{name} may only be used with --copy-to.")
    if not is_copy and "image" not in flags:
        raise Error("you must specify --image when not using --copy-to.")
    if is_copy and "target" in flags:
        raise Error("--target is incompatible with --copy-to. Use --share-processes instead.")
    if not ("image" in flags or "set-image" in flags or flags.rest):
        raise Error("you must specify --image, --set-image or command arguments.")
    if flags.rest and not ("image" in flags or "container" in flags):
        raise Error("you must specify an existing container or a new image when specifying args.")


def _settings(k: Kubectl) -> Object:
    """The fields of the container that the flags give."""
    flags = k.flags
    variables = [{"name": name, "value": text} for name, _, text in (e.partition("=") for e in flags.listed("env"))]
    given = {
        "image": flags.text("image"),
        "command": flags.rest,
        "env": variables,
        "securityContext": _PROFILES[_profile(k)],
    }
    return {field: part for field, part in given.items() if part} | {
        each: flags.is_on(each) for each in ("stdin", "tty")
    }


def _random_suffix() -> str:
    return secrets.token_hex(3)[:5]


def _new_container(k: Kubectl) -> Object:
    if not (name := k.flags.text("container")):
        name = f"debugger-{_random_suffix()}"
        if not k.flags.is_on("quiet"):
            k.note(f"Defaulting debug container name to {name}.")
    return {"name": name, **_settings(k)}


async def _copy_pod(k: Kubectl, pod: Target) -> tuple[Target, str]:
    """The copy, and the container to attach to."""
    flags, spec = k.flags, deepcopy(pod.obj["spec"])
    for field in ("ephemeralContainers", *(() if flags.is_on("same-node") else ("nodeName",))):
        spec.pop(field, None)
    spec["shareProcessNamespace"] = flags.is_on("share-processes", default=True)
    images = {name: image for name, _, image in (each.partition("=") for each in flags.listed("set-image"))}
    for each in spec["containers"]:
        each["image"] = images.get(each["name"]) or images.get("*") or each["image"]
        for probe in _PROBES:
            each.pop(probe, None)
    name = flags.text("container")
    if existing := next((each for each in spec["containers"] if each["name"] == name), None):
        existing |= _settings(k) | ({"args": []} if flags.rest else {})
    elif "image" in flags:
        spec["containers"].append(added := _new_container(k))
        name = added["name"]
    elif name or not images:
        raise Error("you must specify image when creating new container")
    await k.write("POST", pod.collection, {"metadata": {"name": flags.text("copy-to")}, "spec": spec})
    if flags.is_on("replace"):
        await k.write("DELETE", pod.path(), {"gracePeriodSeconds": 0, "preconditions": {"uid": uid_of(pod.obj)}})
    return Target(POD, flags.text("copy-to"), pod.namespace), name


async def _debug_node(k: Kubectl, node: Target) -> tuple[Target, str]:
    pod, profile = Target(POD, f"node-debugger-{node.name}-{_random_suffix()}", k.namespace), _profile(k)
    container = {"name": k.flags.text("container", "debugger"), **_settings(k)}
    spec: Object = {"nodeName": node.name, "restartPolicy": "Never", "containers": [container]}
    spec["tolerations"] = [{"operator": "Exists"}]
    if profile == "general":
        del container["securityContext"]
    if profile in ("general", "netadmin", "sysadmin"):
        spec |= dict.fromkeys(("hostNetwork", "hostPID", "hostIPC"), True)
    if profile in ("general", "sysadmin"):
        spec["volumes"] = [{"name": "host-root", "hostPath": {"path": "/"}}]
        container["volumeMounts"] = [{"name": "host-root", "mountPath": "/host"}]
    if not k.flags.is_on("quiet"):
        k.say(f"Creating debugging pod {pod.name} with container {container['name']} on node {node.name}.")
    await k.write("POST", pod.collection, {"metadata": {"name": pod.name}, "spec": spec})
    return pod, container["name"]
