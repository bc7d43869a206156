"""Evaluates RUN: its command, heredocs and mounts."""

import csv
import posixpath
import re

from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.scope import Scope, boolean
from kajitori.images.dockerfile.steps import Mount, Run
from kajitori.images.dockerfile.syntax import Instruction, json_list, words_with_heredocs

PODMAN_OPTIONS = frozenset(
    ("z", "Z", "U", "relabel", "nosuid", "nodev", "noexec", "bind-propagation", "bind-nonrecursive", "consistency")
) | {"tmpfs-size", "tmpfs-mode", "tmpcopyup"}
"""Mount options of Containerfiles that Docker does not have. buildah gets them unchanged."""
_ALIASES = {"src": "source", "dst": "target", "destination": "target", "ro": "readonly", "rw": "readwrite"}
_OWNER = ("mode", "uid", "gid")
_OPTIONS = {
    "bind": ("source", "id"),
    "cache": ("source", "id", "sharing", *_OWNER),
    "tmpfs": ("size",),
    "secret": ("source", "id", "required", "env", *_OWNER),
    "ssh": ("id", "required", *_OWNER),
}
_VALUES = {
    "mode": "[0-7]{1,6}",
    "uid": "[0-9]{1,10}",
    "gid": "[0-9]{1,10}",
    "sharing": "(?i)shared|private|locked",
    "size": r"(?i)[0-9]+(\.[0-9]+)? ?([kmgtp]i?)?b?",
    "env": "[A-Za-z_][A-Za-z0-9_]*",
}


def run_step(instruction: Instruction, scope: Scope) -> Run:
    """Raises Rejected."""
    network, security = instruction.value("network") or "default", instruction.value("security") or "sandbox"
    if network not in ("default", "none", "host"):
        raise Rejected(f"--network={network} is invalid: use default, none or host")
    if security != "sandbox":
        scope.use(f"RUN --security={security}")
    stage, text, script = scope.stage, instruction.with_heredocs, None
    if instruction.heredocs and len(words_with_heredocs(instruction.arguments)) == 1:
        text = instruction.heredocs[0].content
        if text.startswith("#!"):
            script = (f"/dev/pipes/{posixpath.basename(instruction.heredocs[0].name)}", text)
            text = script[0]
    command = json_list(instruction.arguments)
    if command == []:
        raise Rejected("RUN needs a command")
    mounts = tuple(_mount(each, scope) for each in instruction.values("mount"))
    environment = dict(stage.environment)
    return Run(
        instruction,
        tuple(command or stage.in_shell(text)),
        environment,
        stage.user,
        stage.directory,
        mounts,
        network != "none",
        script,
    )


def _mount(text: str, scope: Scope) -> Mount:
    options = _options(text, scope)
    kind = options.pop("type", "bind").lower()
    scope.use(f"RUN --mount=type={kind}")
    is_writable = boolean("readwrite", options.pop("readwrite", str(kind in ("cache", "tmpfs"))))
    target, origin = options.pop("target", ""), options.pop("from", "") if kind in ("bind", "cache") else ""
    for name, value in options.items():
        if name not in _OPTIONS[kind] and name not in PODMAN_OPTIONS:
            raise Rejected(f"a mount of type {kind} has no option {name}: remove it")
        if not re.fullmatch(_VALUES.get(name, ".*"), value):
            raise Rejected(f"the mount option {name}={value} is invalid: see the Dockerfile reference")
    if kind == "secret":
        options["id"] = options.pop("source", "") or options.get("id") or posixpath.basename(target)
        if not options["id"]:
            raise Rejected("a secret mount needs an id")
        target = target or ("" if "env" in options else f"/run/secrets/{posixpath.basename(options['id'])}")
    elif kind != "ssh" and scope.absolute(target) == "/":
        raise Rejected(f"--mount={text} needs a target other than /")
    elif kind != "ssh":
        target = target or "."
    if kind == "cache" and options.get("source", "/").strip("/.") and not origin:
        raise Rejected(
            "the source of a cache mount is a path in the stage of `from`: add that option, or remove source"
        )
    if "required" in options and not boolean("required", options["required"]):
        del options["required"]
    if kind == "ssh" and "required" in options:
        raise Rejected("the mount requires an SSH agent, which builds do not have: pass a key with --secret instead")
    return Mount(
        kind, target and scope.absolute(target), scope.origin(origin) if origin else None, is_writable, options
    )


def _options(text: str, scope: Scope) -> dict[str, str]:
    options = {}
    for written, sign, given in (field.partition("=") for field in next(csv.reader([text]))):
        name, value = _ALIASES.get(written.lower(), written.lower()), scope.expand(given)
        if written in PODMAN_OPTIONS:
            options[written] = value
            continue
        scope.use(f"RUN --mount={name}")
        if not sign and name not in ("readonly", "readwrite", "required"):
            raise Rejected(f"the mount option {written} needs a value")
        if "," in value:
            raise Rejected(f"buildah cannot mount with a comma in {written}={value}: rename it, or install BuildKit")
        value = value if sign else "true"
        options |= {"readwrite": str(not boolean(name, value))} if name == "readonly" else {name: value}
    return options
