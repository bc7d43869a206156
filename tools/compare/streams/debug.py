"""The cases of `kubectl debug`: what each profile's container may do and see, in a pod, in its copy and on a node."""

import re
import tempfile
from collections.abc import Iterator
from functools import partial
from itertools import product

from kajitori.api.kinds.core import POD
from tools.compare.streams.sessions import run
from tools.compare.streams.side import OWN_NAMESPACE, SHELL, Case, Side, container, polls, show
from tools.harness.kubelets import IMAGE

_PROFILES = ("legacy", "general", "baseline", "restricted", "netadmin", "sysadmin")
_CAPABILITIES = {"CHOWN": 0, "NET_ADMIN": 12, "NET_RAW": 13, "SYS_PTRACE": 19, "SYS_ADMIN": 21}
"""Those in which the profiles differ. The whole set of a privileged container depends on the host."""
_NAMESPACES = ("net", "pid", "ipc")
_REPORT = """
grep -E '^(CapEff|NoNewPrivs|Seccomp_filters)' /proc/self/status
for each in net pid ipc; do echo $each: $(readlink /proc/self/ns/$each); done
echo application: $(pidof sleep | grep -c .)
echo host: $(ls -d /host/etc 2>/dev/null | wc -l)
echo masked: $(grep -c ' /proc/sys ' /proc/mounts)
echo user: $(id -u)
"""
_APPLICATION = container("ln -s busybox /sleep; exec /sleep 9999")


async def _on_host(side: Side) -> str:
    """The reference for the node's namespaces, and for the seccomp filters that every process inherits."""
    main = _APPLICATION | {"securityContext": {"seccompProfile": {"type": "Unconfined"}}}
    return await side.start("host", main, hostNetwork=True, hostPID=True, hostIPC=True)


def _parse(report: bytes | bytearray) -> dict[str, str]:
    return dict(re.findall(r"^(\w+):\s+(.*)$", report.decode(), re.MULTILINE))


def _describe(own: dict[str, str], application: dict[str, str], host: dict[str, str]) -> str:
    owners = {report[kind]: name for name, report in (("pod", application), ("node", host)) for kind in _NAMESPACES}
    shown = own | {kind: owners.get(own[kind], "own") for kind in _NAMESPACES}
    shown["CapEff"] = ",".join(name for name, bit in _CAPABILITIES.items() if int(own["CapEff"], 16) >> bit & 1)
    shown["Seccomp_filters"] = str(int(own["Seccomp_filters"]) - int(host["Seccomp_filters"]))
    return " ".join(f"{name}={value}" for name, value in shown.items())


async def _debug(subject: str, profile: str, side: Side) -> str:
    host = _parse(await run(side, await side.shared(_on_host), _REPORT))
    application, copy = await side.start(side.new_name(), _APPLICATION), side.new_name()
    before = await run(side, application, _REPORT)
    arguments = {
        "pod": [application, "--target=main"],
        "copy": [application, f"--copy-to={copy}", "--same-node"],
        "node": [f"node/{side.node}"],
    }[subject]
    arguments += [f"--profile={profile}", "--container=tools", f"--image={IMAGE}", "--image-pull-policy=Never"]
    with tempfile.NamedTemporaryFile(suffix=".json", buffering=0) as custom:
        if profile == "restricted":  # it rejects the image's user, root
            custom.write(b'{"securityContext": {"runAsUser": 1000}}')
            arguments.append(f"--custom={custom.name}")
        async with side.kubectl("debug", *arguments, "--", *SHELL, f"sleep 1; {_REPORT}") as output:
            said = await output.read()
    if b"error" in said.lower():
        return show(said)
    pod = {"pod": application, "copy": copy}.get(subject) or re.findall(r"node-debugger-\S+", said.decode())[0]
    async for _ in polls():
        log = (await side.get(f"{pod}/log?container=tools")).body
        if b"user:" in log or b"Error" in log:
            break
    after = await run(side, application, _REPORT)
    for name in {application, pod}:
        await side.client.delete(POD, name, OWN_NAMESPACE)
    if after != before:
        return f"the application has changed: {show(after)}"
    return _describe(_parse(log), _parse(after), host) if b"user:" in log else show(log)


def cases() -> Iterator[tuple[str, Case]]:
    for subject, profile in product(("pod", "copy", "node"), _PROFILES):
        yield f"debug {subject} {profile}", partial(_debug, subject, profile)
