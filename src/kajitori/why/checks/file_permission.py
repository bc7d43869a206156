"""A container may not read, write or run a file. The check compares the path with its volumes and securityContext."""

import re
from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.why.check import check
from kajitori.why.facts.claims import find_volume
from kajitori.why.facts.containers import Container, container_named, containers, volume_named
from kajitori.why.facts.errors import list_failures
from kajitori.why.facts.mounts import Mount, mount_at, mounts_of, paths_in
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import edit_pods, put
from kajitori.why.view import View

_SCRATCH = re.compile(r"(/tmp|/var/tmp|/var/run|/run|/var/(?:cache|log)/[^/]+)(?=/)")
_PRIVILEGED = re.compile(r"(?i)(chown|chmod|set[gu]id|setgroups|setres[gu]id|su-exec|gosu).*not permitted")
_CHANGES_MODE = re.compile(r"(?i)(chown|chmod|chang\w+ (permissions|ownership)).*not permitted")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each, failure in await list_failures(pod, view):
        if failure.known not in ("permission", "read_only"):
            continue
        paths = paths_in(failure.line)
        found: Observation | None = None
        is_limited = each.security("runAsUser") or (each.security("capabilities") or {}).get("drop")
        path = next((one for one in paths if mount_at(each, one)), paths[0] if paths else "")
        is_mount_point = path and any(one.path == path for one in mounts_of(each))
        has_final_user = each.security("runAsUser") and each.security("fsGroup") is not None
        if has_final_user and is_mount_point and _CHANGES_MODE.search(failure.line):
            found = Observation("mount_point")
        elif _PRIVILEGED.search(failure.line) and is_limited:
            found = None if has_final_user else Observation("capabilities")
        elif path:
            explain = _read_only if failure.known == "read_only" else _denied
            found = await explain(each, path, mount_at(each, path), view)
        if found:
            about = {"container": each.name, "path": path, **found.parameters}
            yield Observation(found.case, about, [failure.evidence], found.commands)


async def _denied(container: Container, path: str, mount: Mount | None, view: View) -> Observation | None:
    pod, user = container.pod, container.security("runAsUser")
    is_run = path in container.words[:1] or (container.failure(view.now_s) or {}).get("exitCode") in (126, 128)
    if mount is None:
        return Observation("image", {"user": user}) if user and not is_run else None
    mode = mount.source.get("defaultMode", 0o644)
    about = {"volume": mount.name, "mode": f"0{mode:o}"}
    if mount.source and is_run and not mode & 0o001:
        kind = "secret" if "secret" in mount.volume else "configMap"
        commands = await edit_pods(
            view, pod, lambda spec: put(volume_named(spec, mount.name), f"{kind}.defaultMode", 0o755)
        )
        return Observation("not_executable", about, commands=commands)
    if not is_run and await _is_host_path(mount, pod, view):
        return Observation("host_path", about)
    for other in (each for each in containers(pod) if each.is_init and user and not mount.source and not is_run):
        is_writer = any(each.name == mount.name for each in mounts_of(other))
        if is_writer and other.security("runAsUser") != user and "chown" not in other.command_text:
            return Observation("owner", about | {"user": user, "other": other.name})
    is_claim = "persistentVolumeClaim" in mount.volume and user and not is_run
    if (is_claim or (mount.source and not mode & 0o004)) and container.security("fsGroup") is None:
        group = container.security("runAsGroup") or user
        commands = (
            await edit_pods(view, pod, partial(put, path="securityContext.fsGroup", value=group)) if group else []
        )
        return Observation("claim" if is_claim else "unreadable", about | {"user": str(user)}, commands=commands)
    return None


async def _is_host_path(mount: Mount, pod: Object, view: View) -> bool:
    volume = await find_volume(mount.claim, pod, view)
    return "hostPath" in (volume["spec"] if volume else mount.volume)


async def _read_only(container: Container, path: str, mount: Mount | None, view: View) -> Observation | None:
    if mount and mount.source:
        return Observation("read_only_source", {"volume": mount.name})
    if mount and mount.entry.get("readOnly"):
        commands = await container.edit(view, partial(_make_writable, mount))
        return Observation("read_only_mount", {"volume": mount.name}, commands=commands)
    if mount or not container.security("readOnlyRootFilesystem"):
        return None
    # Elsewhere, an emptyDir could hide files of the image.
    scratch = _SCRATCH.match(path)
    commands = (
        await edit_pods(view, container.pod, partial(_add_scratch, container.name, scratch[0])) if scratch else []
    )
    directory = scratch[0] if scratch else path.rpartition("/")[0] or path
    return Observation("read_only_root", {"directory": directory}, commands=commands)


def _make_writable(mount: Mount, container: Object) -> None:
    del {each["mountPath"]: each for each in container["volumeMounts"]}[mount.entry["mountPath"]]["readOnly"]


def _add_scratch(container: str, directory: str, spec: Object) -> None:
    name = re.sub(r"[^a-z0-9]+", "-", f"{container[:20]}{directory[:40]}".lower()).strip("-")
    container_named(spec, container).setdefault("volumeMounts", []).append({"name": name, "mountPath": directory})
    spec.setdefault("volumes", []).append({"name": name, "emptyDir": {}})
