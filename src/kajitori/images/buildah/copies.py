"""COPY and ADD for buildah. Kajitori selects the files of the context, and buildah copies them into the image."""

import posixpath
import stat
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from kajitori.images.buildah.script import FILES, Script, Settings, Workspace, exec_form, flag, quoted
from kajitori.images.dockerfile.context import Context, has_wildcards, tree
from kajitori.images.dockerfile.copy_step import changed_mode, is_symbolic, is_url
from kajitori.images.dockerfile.ignore import Pattern, Patterns, clean
from kajitori.images.dockerfile.steps import Copy
from kajitori.kit.archives import DAMAGED, scan_tar

SOURCES_PER_LINE_MAX = 500
_FROM_FILES = f"COPY --from={FILES}"


class _Source(NamedTuple):
    command: str
    path: str
    is_directory: bool
    is_archive: bool = False
    """`--chmod` does not apply to what is unpacked."""


def add_copy(script: Script, step: Copy, context: Context, origin: str | None) -> None:
    """`origin` is the image ID of `--from`. Raises CommandError, Rejected and OSError."""
    chmod = "" if is_symbolic(step.chmod) else step.chmod
    given = {"chown": step.chown, "chmod": chmod, "checksum": step.checksum}
    sources = _from_image(script.workspace, step, origin) if origin else list(_from_context(script, step, context))
    for name, content in step.documents:
        file = script.workspace.new_directory() / posixpath.basename(name)
        file.write_text(content, encoding="utf-8", errors="surrogateescape")
        file.chmod(0o644)
        sources.append(_staged(script, step, file))
    if not step.destination.endswith("/") and not all(source.is_directory for source in sources):
        # Docker writes to the target of a link, whereas buildah replaces the link.
        step = replace(step, destination=script.resolve_links(step.destination))
    if sources and not sources[0].is_archive and chmod and int(chmod, 8) != 0o755:
        _create_directories(script, step, sources[0])
    # Docker copies one source after the other, whereas buildah takes the destination of several for a directory.
    size = SOURCES_PER_LINE_MAX if step.destination.endswith("/") else 1
    groups = groupby(enumerate(sources), lambda each: (each[1].command, each[1].is_archive, each[0] // size))
    for (command, is_archive, _), group in groups:
        flags = [flag(name, value) for name, value in given.items() if value and not (is_archive and name == "chmod")]
        _add(script, step, (command, *flags), [source.path for _, source in group], step.destination)


def _add(script: Script, step: Copy, words: Sequence[str], sources: Sequence[str], destination: str) -> None:
    script.add(" ".join((*words, exec_form([*map(quoted, sources), quoted(destination)]))), step.instruction)


def _create_directories(script: Script, step: Copy, source: _Source) -> None:
    """Docker applies `--chmod` also to the directories of the destination that it creates."""
    workspace, destination = script.workspace, PurePosixPath(step.destination)
    is_directory = step.destination.endswith("/") or source.is_directory
    wanted = [str(path) for path in (*reversed(destination.parents), *([destination] if is_directory else ()))]
    existing = script.existing_paths(wanted)
    if missing := [path for path in wanted if path not in existing]:
        parent, directory = posixpath.dirname(missing[0]), workspace.new_directory()
        (directory / posixpath.relpath(missing[-1], parent)).mkdir(parents=True)
        flags = [flag(name, value) for name, value in (("chown", step.chown), ("chmod", step.chmod)) if value]
        _add(script, step, (_FROM_FILES, *flags), [workspace.source(directory)], parent)


def _from_image(workspace: Workspace, step: Copy, image: str) -> list[_Source]:
    """A wildcard without a match is left out, because it is an error for buildah."""
    paths = [clean(f"/{source}") for source in step.sources]
    must_inspect = step.chmod or any(map(has_wildcards, paths))
    existing = workspace.buildah.existing_paths(image, paths, wildcards=True) if must_inspect else {}
    kept = (path for path in paths if path in existing or not has_wildcards(path))
    return [_Source(f"COPY --from={image}", path, existing.get(path, False)) for path in kept]


def _from_context(script: Script, step: Copy, context: Context) -> Iterator[_Source]:
    excluded = Patterns(Pattern.of(each) for each in step.excluded if each.strip())
    for source in step.sources:
        if is_url(source):
            yield _Source("ADD", source, False)
        elif step.keeps_parents:
            root, _, pattern = source.partition("/./") if "/./" in source else ("", "", source)
            if not has_wildcards(source):
                context.resolve(source)
            included = Patterns([Pattern.of(clean(f"/{pattern}")[1:] or "**")])
            copy = script.workspace.new_directory() / "tree"
            context.copy(context.resolve(root), copy, excluded, included)
            yield _staged(script, step, copy)
        else:
            for path in context.matching(source):
                copy = script.workspace.new_directory() / (posixpath.basename(path) or "tree")
                context.copy(context.resolve(path), copy, excluded)
                yield _staged(script, step, copy)


def _staged(script: Script, step: Copy, copy: Path) -> _Source:
    """`copy` is alone in its directory. buildah never gets a name that it could take for a pattern."""
    workspace, destination = script.workspace, step.destination
    if is_symbolic(step.chmod):
        for path in reversed(list(tree(copy))):
            if not stat.S_ISLNK(mode := path.lstat().st_mode):
                path.chmod(changed_mode(mode, step.chmod))
    if step.instruction.keyword == "ADD" and _is_archive(copy):
        return _unpacked(workspace, step, workspace.source(copy.rename(copy.with_name("archive"))))
    if copy.is_dir():
        return _Source(_FROM_FILES, workspace.source(copy.rename(copy.with_name("tree"))), True)
    is_plain = copy.name.isprintable() and not set(copy.name) & set("*?[]\\")
    if destination.endswith("/") or (not is_plain and script.existing_paths([destination]).get(destination)):
        return _Source(_FROM_FILES, workspace.source(copy.parent), True)
    return _Source(_FROM_FILES, workspace.source(copy if is_plain else copy.rename(copy.with_name("file"))), False)


def _unpacked(workspace: Workspace, step: Copy, archive: str) -> _Source:
    """buildah applies `--chown` to no file of an archive, so the files take a detour through an image."""
    if not step.chown:
        return _Source("ADD", archive, True, is_archive=True)
    script = Script(workspace, "scratch", Settings({}, "", "/"))
    _add(script, step, ("ADD",), [archive], "/")
    return _Source(f"COPY --from={script.build()}", "/", True, is_archive=True)


def _is_archive(path: Path) -> bool:
    if not path.is_file():
        return False
    with path.open("rb") as file, suppress(*DAMAGED), scan_tar(file, may_be_compressed=True):
        return True
    return False
