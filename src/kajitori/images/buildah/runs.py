"""RUN for buildah, with its mounts."""

import hashlib
import json
import posixpath
from collections.abc import Callable, Collection, Sequence
from pathlib import PurePosixPath

from kajitori.images.buildah.script import Script, Workspace, exec_form, flag
from kajitori.images.dockerfile.context import Context, tree_digest
from kajitori.images.dockerfile.ignore import Patterns, clean
from kajitori.images.dockerfile.run_step import PODMAN_OPTIONS
from kajitori.images.dockerfile.steps import Mount, Run, Stage

KEEPS_TARGETS_SINCE = (1, 41)
"""After a RUN, older versions delete the target of each mount, even if the image had files there."""
_LINKS, _SECRETS = "/dev/kajitori-links", "/dev/kajitori-secret"
"""Nothing below /dev becomes part of a layer."""


def add_run(
    script: Script, step: Run, context: Context, secrets: Collection[str], built: Callable[[Stage], str]
) -> None:
    """`built` returns the image ID of a stage. Raises CommandError, Rejected and OSError."""
    workspace, origin = script.workspace, step.instruction
    # An optional secret or SSH agent that the build does not have is not mounted.
    mounts = [m for m in step.mounts if m.kind != "ssh" and (m.kind != "secret" or m.options["id"] in secrets)]
    inputs: list[object] = [sorted(step.environment.items()), step.user, step.directory, step.has_network]
    options = [_options(workspace, mount, context, built, inputs) for mount in mounts if mount.target]
    script.enter(step.directory, step.user, origin)
    script.set_environment(step.environment, origin)
    targets = [PurePosixPath(each["target"]) for each in options]
    mount_points = {str(path) for target in targets for path in (target, *target.parents[:-1])}
    existing = script.existing_paths(sorted(mount_points)) if options else {}
    if workspace.buildah.version < KEEPS_TARGETS_SINCE:
        options += _protect_targets(workspace, options, existing)
    if step.script:
        file = workspace.new_directory() / "script"
        file.write_text(step.script[1], encoding="utf-8", errors="surrogateescape")
        file.chmod(0o755)
        options.append({"type": "bind", "source": workspace.source(file), "target": step.script[0], "z": ""})
    command = _with_secret_variables(step, secrets, options)
    # buildah's cache key is the instruction's text, so a secret that does not exist carries the digest of the inputs.
    digest = hashlib.sha256(json.dumps([inputs, step.script]).encode()).hexdigest()
    options.append({"type": "secret", "id": f"inputs-{digest}"})
    flags = (flag("mount", ",".join(f"{k}={v}" if v else k for k, v in each.items())) for each in options)
    if not step.has_network:
        script.build()
    script.add(" ".join(("RUN", *flags, exec_form(command))), origin)
    # A part mounts each image once, so later steps would see what this one writes to it.
    if not step.has_network or any(mount.origin and mount.is_writable for mount in mounts):
        script.build(*(() if step.has_network else ("--network=none",)))
    # The runtime creates missing mount points and their parents for root. BuildKit removes them afterwards.
    if created := mount_points - {*existing, step.directory}:
        script.remove_empty_directories(created)


def _options(
    workspace: Workspace, mount: Mount, context: Context, built: Callable[[Stage], str], inputs: list[object]
) -> dict[str, str]:
    """The mount's options for buildah. The digest of mounted files is added to `inputs`."""
    given = mount.options
    options = {"type": mount.kind, "target": mount.target} | {k: v for k, v in given.items() if k in PODMAN_OPTIONS}
    owner = {name: given[name] for name in ("mode", "uid", "gid") if name in given}
    access = {"rw" if mount.is_writable else "ro": ""}
    if mount.kind == "secret":
        return options | owner | {"id": given["id"]}
    if mount.kind == "tmpfs":
        size = given.get("size", "").lower().replace(" ", "").rstrip("ib")
        return options | ({"tmpfs-size": size} if size else {}) | ({} if mount.is_writable else access)
    if mount.origin:
        # A cache that starts from a stage is not kept between builds, which is slower but gives the same image.
        return (
            options
            | access
            | {"type": "bind", "from": built(mount.origin), "source": clean(f"/{given.get('source', '')}")}
        )
    if mount.kind == "cache":
        # Builds run one at a time, so `sharing` has no effect. As in Docker, each owner and mode has its own cache.
        key = hashlib.sha256(json.dumps([given.get("id") or mount.target, owner]).encode()).hexdigest()
        return options | owner | {"id": f"kajitori-{key}"} | ({} if mount.is_writable else access)
    copy = workspace.new_directory() / "source"
    context.copy(context.resolve(given.get("source", "")), copy, Patterns())
    inputs.append(tree_digest(copy))
    return options | access | {"source": workspace.source(copy)} | ({} if {"Z", "relabel"} & set(given) else {"z": ""})


def _protect_targets(
    workspace: Workspace, mounts: Sequence[dict[str, str]], existing: Collection[str]
) -> list[dict[str, str]]:
    """Mount at existing targets through symbolic links, which the runtime follows but buildah's deletion does not.
    Returns the mount with those links."""
    targets = [mount["target"] for mount in mounts]
    # The deletion is relative to buildah's storage. With that in /root/.cache, a mount there deletes the whole image.
    misread = f"/{workspace.buildah.directory.resolve().parts[1]}/"
    protected = {target for target in targets if target in existing or f"{target}/".startswith(misread)}
    if not protected:
        return []
    links = workspace.new_directory()
    for number, mount in enumerate(mounts):
        # buildah orders mounts by the depth of their targets. A parent must come before what is mounted below it.
        if (target := mount["target"]) in protected or any(target.startswith(f"{each}/") for each in protected):
            name = "below/" * (target.count("/") - 1) + str(number)
            (links / name).parent.mkdir(parents=True, exist_ok=True)
            (links / name).symlink_to(target)
            mount["target"] = posixpath.join(_LINKS, name)
    return [{"type": "bind", "source": workspace.source(links), "target": _LINKS, "z": ""}]


def _with_secret_variables(step: Run, secrets: Collection[str], options: list[dict[str, str]]) -> Sequence[str]:
    """A shell reads each secret of `env=` from a file that is added to `options`. It uses only built-in commands."""
    reads = ""
    for number, given in enumerate(mount.options for mount in step.mounts if "env" in mount.options):
        path = f"{_SECRETS}-{number}" if given["id"] in secrets else "/dev/null"
        if given["id"] in secrets:
            options.append({"type": "secret", "id": given["id"], "target": path, "mode": "0444"})
        reads += f'_secret=; while IFS= read -r _line; do _secret="$_secret$_line\n"; done < {path}; '
        reads += f'export {given["env"]}="$_secret$_line"; '
    return ("/bin/sh", "-c", f'{reads}exec "$@"', "sh", *step.command) if reads else step.command
