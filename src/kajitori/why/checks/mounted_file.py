"""A container does not find a file, because a volume has it under another name or path, or hides it."""

import re
from dataclasses import replace
from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.errors import failure_of
from kajitori.why.facts.hidden_files import find_hidden_files
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.mounts import Mount, mount_at, mounts_of, paths_in, unmounted_volumes
from kajitori.why.facts.names import closest, listed
from kajitori.why.facts.settings import describe_volumes
from kajitori.why.facts.variables import variables_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_MISSING = re.compile(r"(?i)no such file|ENOENT|not ?found|(can't|cannot) (open|find|read)|(not|n't) exist")
_RELATIVE = re.compile(r"""(?<![^\s"'])(?:\./)?[\w-]+\.\w+(?![\w/.-])""")
_QUOTED = re.compile(r"""["'`]([\w@./-]+)["'`]""")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in containers(pod):
        failure = await failure_of(each, view)
        line, evidence = (failure.line, [failure.evidence]) if failure else ("", [])
        found = [one for mount in mounts_of(each) if (one := await _of_mount(each, mount, line, view))]
        is_missing = failure and failure.known != "interpreter" and _MISSING.search(line)
        for path in paths_in(line) if not found and is_missing else ():
            found = found or [one for one in [await _of_path(each, path, view)] if one]
        found = found or (await _of_relative_paths(each, line, view) if is_missing else [])
        if failure and failure.known == "module" and not found:
            found = await _of_module(each, line, view)
        if failure and failure.known == "connection" and not found:
            found = await _of_variables(each, view)
        for one in found:
            yield replace(
                one, parameters={"container": each.name, **one.parameters}, evidence=[*evidence, *one.evidence]
            )


async def _of_mount(container: Container, mount: Mount, line: str, view: View) -> Observation | None:
    wanted, base = mount.entry.get("subPath"), mount.path.rpartition("/")[2]
    is_failing = line or container.failure(view.now_s)
    if not (wanted or is_failing) or not (files := await mount.files(container.pod, view)):
        return None
    about = {"path": mount.path, "volume": mount.name, "file": wanted or base, "files": listed(files)}
    if wanted and not any(f"{each}/".startswith(f"{wanted.rstrip('/')}/") for each in files):
        meant = closest(wanted, files) or (base if base in files else next(iter(files)) if len(files) == 1 else "")
        commands = await container.edit(view, partial(_set_sub_path, mount, meant)) if meant else []
        return Observation("sub_path", about, commands=commands)
    if not wanted and base in files and ("directory" in line.lower() or mount.path in paths_in(line)):
        return Observation("directory", about, commands=await container.edit(view, partial(_set_sub_path, mount, base)))
    for path in paths_in(container.command_text) if container.failure(view.now_s) else ():
        text = files.get(mount.file_at(path), "") if mount.covers(path) else ""
        if "\r\n" in text and (text.startswith("#!") or path.endswith(".sh")):
            return Observation("line_endings", about | {"path": path, "file": mount.file_at(path)})
    return None


async def _of_path(container: Container, path: str, view: View) -> Observation | None:
    pod, own, base = container.pod, mount_at(container, path), path.rpartition("/")[2]
    files, about = await own.files(pod, view) if own else None, {"path": path, "file": base}
    if own and (path == own.path or "projected" in own.volume or own.file_at(path) in (files or ())):
        return None
    if own and (similar := closest(base, files or ()) or _with_stem(base, files or {})):
        return Observation("misspelled", about | {"volume": own.name, "files": listed(files or ()), "similar": similar})
    for mount in (*mounts_of(container), *unmounted_volumes(container)):
        if base in (await mount.files(pod, view) or ()):
            entry = {"name": mount.name, "mountPath": path, "subPath": base}
            # A file cannot be mounted into the read-only directory of a ConfigMap.
            commands = [] if files else await container.edit(view, partial(_add, entry))
            about |= {"volume": mount.name, "mount": mount.path or "none"}
            return Observation("elsewhere", about, commands=commands)
    if found := _of_other_containers(container, path):
        return found
    for init in (each for each in containers(pod) if each.is_init and each.name != container.name):
        for mount in (each for each in mounts_of(init) if own and each.name == own.name and not own.source):
            command = init.quote_command_by_name()
            return Observation(
                "unfilled", about | {"other": init.name, "volume": mount.name, "mount": mount.path}, [command]
            )
    if own is None:
        return None
    volumes = Evidence(Message("its volume"), "\n".join(await describe_volumes(container, path, view)))
    case = "absent" if await find_hidden_files(container, [path], view) == [] else "hidden"
    return Observation(case, about | {"volume": own.name, "mount": own.path}, [volumes])


async def _of_module(container: Container, line: str, view: View) -> list[Observation]:
    """The error names the module in quotes, or as its last word. Dots may separate its directories."""
    if not container.spec.get("volumeMounts"):
        return []
    words = [re.sub(r"^(\.\.?/)+", "", each) for each in _QUOTED.findall(line) or line.split()[-1:]]
    names = dict.fromkeys(name for word in words for name in (word, word.replace(".", "/")) if name)
    hidden = await find_hidden_files(container, list(names), view)
    if hidden is None:
        return await _near_the_program(container, view)
    for path in hidden:
        if mount := mount_at(container, path):
            about = {"volume": mount.name, "mount": mount.path, "path": path, "file": mount.file_at(path)}
            return [Observation("libraries", about)]
    return []


async def _near_the_program(container: Container, view: View) -> list[Observation]:
    """Without the image, only a volume on or in a directory of the program can be suspected."""
    files = [path for line in (await log_of(container, view)).lines for path in paths_in(line)]
    directories = {container.spec.get("workingDir", "").rstrip("/"), *(path.rpartition("/")[0] for path in files)} - {
        ""
    }
    for mount in (each for each in mounts_of(container) if not each.entry.get("subPath")):
        if any(map(mount.covers, directories)) or mount.path.rpartition("/")[0] in directories:
            return [Observation("may_hide", {"volume": mount.name, "mount": mount.path})]
    return []


async def _of_variables(container: Container, view: View) -> list[Observation]:
    """A program that misses the file with its addresses may silently use its defaults."""
    paths = [
        each.value for each in (await variables_of(container, view)).values() if paths_in(each.value) == [each.value]
    ]
    found = [await _of_path(container, each, view) for each in paths]
    return [each for each in found if each and each.case in ("misspelled", "elsewhere")]


async def _of_relative_paths(container: Container, line: str, view: View) -> list[Observation]:
    for path in _RELATIVE.findall(line):
        for mount in (each for each in mounts_of(container) if not each.entry.get("subPath")):
            is_there = path.removeprefix("./") in (await mount.files(container.pod, view) or ())
            if is_there and mount.path != container.spec.get("workingDir", "").rstrip("/"):
                return [Observation("relative", {"path": path, "volume": mount.name, "mount": mount.path})]
    return []


def _of_other_containers(container: Container, path: str) -> Observation | None:
    """Another container's command names a file of this name, which is not the same file."""
    base = path.rpartition("/")[2]
    for other in (each for each in containers(container.pod) if each.name != container.name):
        theirs = [each for each in paths_in(other.command_text) if each.endswith(f"/{base}")]
        if theirs and all(_locate(other, each) != _locate(container, path) for each in theirs):
            about = {"path": path, "own": _locate(container, path), "other": other.name, "theirs": theirs[0]}
            return Observation("unshared", about | {"place": _locate(other, theirs[0])})
    return None


def _locate(container: Container, path: str) -> str:
    if mount := mount_at(container, path):
        return f"volume {mount.name} at {mount.file_at(path)}"
    mounts = listed(each.path for each in mounts_of(container) if "projected" not in each.volume)
    return f"no volume (mounts of {container.name}: {mounts})"


def _with_stem(name: str, files: dict[str, str]) -> str:
    """The file that differs only in its extension."""
    return next((each for each in files if each.partition(".")[0] == name.partition(".")[0] != ""), "")


def _set_sub_path(mount: Mount, name: str, container: Object) -> None:
    {each["mountPath"]: each for each in container["volumeMounts"]}[mount.entry["mountPath"]]["subPath"] = name


def _add(entry: Object, container: Object) -> None:
    container.setdefault("volumeMounts", []).append(entry)
