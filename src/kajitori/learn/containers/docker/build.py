"""`docker build`. `images.dockerfile` evaluates the Dockerfile, and its steps run on simulated machines."""

import json
import posixpath
import re
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from kajitori.images.dockerfile import steps
from kajitori.images.dockerfile.context import has_wildcards
from kajitori.images.dockerfile.errors import Rejected, at_line
from kajitori.images.dockerfile.ignore import Matches, read_ignore_file
from kajitori.images.dockerfile.outline import outline
from kajitori.images.dockerfile.plan import Inputs, plan
from kajitori.images.dockerfile.syntax import parse
from kajitori.images.platforms import Platform
from kajitori.kit.errors import CommandError
from kajitori.kit.translations import Message, rewrite
from kajitori.learn.containers.bases import config_of, root_of, user_named
from kajitori.learn.containers.docker.host import Host, place_of
from kajitori.learn.containers.image_store import PLACEHOLDER_CONTENT, describe_image, full_name
from kajitori.learn.containers.images import Image
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import DIRECTORY, FILE, LINK, FileSystem, Mount, Volume, encode
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.processes import execute, signal_number
from kajitori.learn.shell.streams import Input
from kajitori.learn.shell.utilities import options

_OPTIONS = "t,tag= f,file= build-arg= target= platform= q,quiet no-cache pull rm load progress="
"""There is no cache, and a simulated image runs on every platform."""
_NEEDS_BUILDAH = re.compile("cannot be built with buildah 0.0(.*), or install .*")
_GAP = re.compile("not simulated|exit code: 127")
_PLATFORM = Platform("linux", "amd64")


class _Built(NamedTuple):
    base: str
    image: Image
    root: Volume


def _read_context(call: Call, folder: str) -> FileSystem:
    """Without what .dockerignore excludes."""
    files, volume = call.machine.files, Volume()
    with TemporaryDirectory() as scratch:
        text = files.read(path) if files.kind(path := f"{folder}/.dockerignore") else ""
        (copy := Path(scratch, ".dockerignore")).write_bytes(encode(text))
        ignored = read_ignore_file(copy)
    matches: dict[str, Matches] = {"": ()}
    for name, inode in files.walk(folder):
        is_ignored, matches[name] = ignored.match(name, matches[posixpath.dirname(name)])
        if not is_ignored:
            volume.inodes[name] = inode._replace(uid=0, gid=0)
            volume.texts.update({name: files.read(f"{folder}/{name}")} if inode.kind == FILE else {})
    return FileSystem({"/": Mount(volume)}, files.now)


def _matching(files: FileSystem, source: str) -> list[str]:
    found = [""]
    for part in posixpath.normpath("/" + source.lstrip("/"))[1:].split("/"):
        folders = [each for each in found if files.kind(f"{each}/") == DIRECTORY]
        found = (
            [f"{each}/{name}" for each in folders for name in files.names(f"{each}/") if fnmatchcase(name, part)]
            if part
            else ["/"]
        )
    if not (found or has_wildcards(source)):
        raise Rejected(Message(t'"{source}" not found: check the build context and its .dockerignore'))
    return found


class _Builder:
    """Raises CommandError."""

    def __init__(self, host: Host, call: Call, path: Path, context: FileSystem) -> None:
        self._host, self._call, self._path, self._context = host, call, path, context
        self._stages: dict[steps.Stage, _Built] = {}
        self._has_gaps = False

    def _note_gap(self, text: str) -> None:
        self._has_gaps = True
        self._call.err(text)

    def find_base(self, name: str, _platform: Platform) -> steps.Image:
        try:
            image = self._host.find(self._call, name)[1]
        except Failure:
            image = None
        if image is None or image.is_placeholder:
            raise Rejected(
                Message(t"the base image {name} is not simulated: use one such as node, nginx, postgres or alpine")
            )
        return steps.Image(name, {"config": config_of(image)})

    async def build(self, stage: steps.Stage) -> _Built:
        if stage in self._stages:
            return self._stages[stage]
        if stage.base is None:
            raise CommandError(Message(t"{self._path}: FROM scratch needs a compiled program, which is not simulated"))
        if isinstance(stage.base, steps.Stage):
            base, image, root = await self.build(stage.base)
            built = _Built(base, image, root_of(replace(image, root=root)))
        else:
            content, image = self._host.find(self._call, stage.base.id)
            self._call.err(f" => FROM {stage.base.id}\n")
            built = _Built(json.loads(content)["base"], image, root_of(image))
        for step in stage.steps:
            self._call.err(f" => {step.instruction.keyword} {step.instruction.arguments}\n")
            with at_line(self._path, step.instruction.line):
                try:
                    await self._take_step(step, built.image, self._host.new_files(built.root))
                except (OSError, Failure) as error:
                    raise Rejected(str(error)) from None
        self._stages[stage] = built
        return built

    async def _take_step(self, step: steps.Step, image: Image, files: FileSystem) -> None:
        if isinstance(step, steps.Run):
            await self._run(step, image, files)
        elif isinstance(step, steps.Copy):
            _copy(step, await self._files_of(step.origin), files)
        elif not files.kind(step.path):
            files.make_directories(step.path)
            files.set_owner(step.path, *user_named(files, step.user)[:2])

    async def _files_of(self, origin: steps.Stage | None) -> FileSystem:
        return self._host.new_files((await self.build(origin)).root) if origin else self._context

    async def _run(self, step: steps.Run, image: Image, files: FileSystem) -> None:
        for mount in step.mounts:
            if mount.kind in ("cache", "tmpfs"):
                files.mounts[mount.target] = Mount(Volume())
            elif mount.kind == "bind" and not mount.is_writable:
                origin = await self._files_of(mount.origin)
                origin.stat(source := origin.resolve(mount.options.get("source", "/")))
                files.mounts[mount.target] = origin.locate(source)._replace(read_only=True)
            else:
                raise Rejected(Message(t"this mount of the type {mount.kind} is not simulated: use COPY"))
        if step.script:
            raise Rejected(Message("a heredoc with #! is not simulated: remove that line, or COPY the script"))
        files.make_directories(step.directory)
        files.user = user_named(files, step.user)
        show = self._call.err
        machine = self._host.new_machine(image, files, "buildkitsandbox", "172.17.0.254", self._note_gap)
        call = Call([], machine, Input.of(), show, show, {"HOME": "/root"} | step.environment, step.directory)
        try:
            if code := await execute(call, step.command):
                problem = f'process "{" ".join(step.command)}" did not complete successfully: exit code: {code}'
                raise Rejected(
                    problem + (Message(", perhaps because of what is not simulated") if self._has_gaps else "")
                )
        finally:
            await machine.halt()


def _copy(step: steps.Copy, origin: FileSystem, files: FileSystem) -> None:
    if step.excluded or step.keeps_parents or not re.fullmatch("[0-7]*", step.chmod):
        raise Rejected(Message("--exclude, --parents and a symbolic --chmod are not simulated: remove the flag"))
    if step.instruction.keyword == "ADD" and any(re.search(r"://|\.(tar(\.\w+)?|tgz)$", each) for each in step.sources):
        raise Rejected(Message("ADD of a URL or an archive is not simulated: COPY the files"))
    documents = FileSystem({"/": Mount(Volume(dict(step.documents)))}, files.now)
    sources = [(origin, path) for source in step.sources for path in _matching(origin, source)]
    for holder, path in (*sources, *((documents, f"/{name}") for name, _ in step.documents)):
        target, is_folder = step.destination, holder.kind(path) == DIRECTORY
        if not is_folder and (target.endswith("/") or files.kind(target) == DIRECTORY):
            target = posixpath.join(target, posixpath.basename(path))
        copied = [("", holder.stat(path))] * (not (is_folder and files.kind(target)))
        copied += [(f"/{name}", inode) for name, inode in holder.walk(path) if inode.kind != LINK] if is_folder else []
        files.make_directories(posixpath.dirname(target))
        holder.copy(path, target, files)
        owner = user_named(
            files, step.chown if ":" in step.chown else f"{step.chown}:{user_named(files, step.chown).uid}"
        )
        for name, inode in copied:
            files.set_mode(target + name, int(step.chmod, 8) if step.chmod else inode.mode)
            files.set_owner(target + name, *(owner[:2] if step.chown else (inode.uid, inode.gid)))


async def _build_content(host: Host, call: Call, flags: Flags) -> str:
    name = flags.text("file", posixpath.normpath(f"{flags.words[0]}/Dockerfile"))
    pairs = (each.partition("=") for each in flags.every("build-arg"))
    arguments = {key: text if sign else call.env[key] for key, sign, text in pairs if sign or key in call.env}
    dockerfile, target = parse(Path(name), await call.read(name)), flags.text("target") or None
    builder = _Builder(host, call, dockerfile.path, _read_context(call, call.path(flags.words[0])))
    inputs = Inputs(
        arguments, frozenset(), _PLATFORM, (0, 0), builder.find_base, lambda text: call.err(f"WARN: {text}\n")
    )
    stage = plan(outline(dockerfile, arguments, _PLATFORM, target), target, inputs)
    built = await builder.build(stage)
    signal_number(stage.config.get("StopSignal", "TERM"))
    return describe_image(built.base, stage.config, built.root)


async def build(host: Host, call: Call) -> int:
    flags = options("docker build", _OPTIONS, call.arguments, 1)
    if not (flags.words and (tags := flags.every("tag"))):
        raise Failure(Message("docker build needs a name and a directory here: docker build -t NAME:TAG ."))
    try:
        content = await _build_content(host, replace(call, err=lambda _: None) if "quiet" in flags else call, flags)
    except CommandError as error:
        reason = rewrite(str(error), partial(_NEEDS_BUILDAH.sub, r"is not simulated\1"))
        is_gap, notices = bool(_GAP.search(reason)), host.shared.notices
        if not (is_gap and host.images.content(place_of(call), tags[0]) == PLACEHOLDER_CONTENT):
            offer = f"\n[{notices.text('offer', tags[0])}]" * is_gap
            raise Failure("ERROR: failed to build: " + reason + offer) from None
        # The learner has accepted the offer, so a script that builds can go on.
        call.err("WARN: " + reason + f"\n[{notices.text('placeholder', tags[0])}]\n")
        content = PLACEHOLDER_CONTENT
    for tag in tags:
        image_id = host.images.put(place_of(call), tag, content)
        call.err(f" => naming to {full_name(tag)}\n" * ("quiet" not in flags))
    call.out(f"sha256:{image_id}\n" * ("quiet" in flags))
    return 0
