"""Builds a Dockerfile with buildah: evaluates it, builds the stages that it needs, and exports the last."""

import functools
import shutil
from copy import deepcopy
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.images.base_sources import BaseSources
from kajitori.images.build_request import BuildRequest
from kajitori.images.buildah.bases import find_image
from kajitori.images.buildah.copies import add_copy
from kajitori.images.buildah.export import export
from kajitori.images.buildah.large_copies import LargeCopies
from kajitori.images.buildah.program import Buildah
from kajitori.images.buildah.runs import add_run
from kajitori.images.buildah.script import Script, Settings, Workspace
from kajitori.images.dockerfile.context import Context
from kajitori.images.dockerfile.errors import Rejected, at_line
from kajitori.images.dockerfile.features import dotted
from kajitori.images.dockerfile.ignore import Patterns, read_ignore_file
from kajitori.images.dockerfile.metadata import environment_of
from kajitori.images.dockerfile.plan import Inputs, plan
from kajitori.images.dockerfile.steps import Copy, Image, Run, Stage, Step
from kajitori.images.local_images import LocalImages
from kajitori.images.oci_layout import ImageLayout
from kajitori.images.platforms import Platform
from kajitori.kit.console import warn

_PROXY_ARGUMENTS = ("http_proxy", "https_proxy", "ftp_proxy", "no_proxy", "all_proxy")
"""RUN gets these without an ARG."""


class BuildahBuilder:
    def __init__(self, directory: Path) -> None:
        """Raises CommandError if buildah is missing or too old."""
        self._buildah = Buildah(directory)
        self.name = f"buildah {dotted(self._buildah.version)}"

    def build(self, request: BuildRequest, local: LocalImages, sources: BaseSources) -> ImageLayout:
        buildah, directory = self._buildah, self._buildah.directory / "work"
        ignored = read_ignore_file(request.ignore_file) if request.ignore_file else Patterns()
        for name in request.build_args:
            if name.startswith("BUILDKIT_") or name == "SOURCE_DATE_EPOCH":
                warn(f"--build-arg {name} is an ordinary argument with buildah: its special effect requires BuildKit")
        secrets = frozenset(secret.id for secret in request.secrets)
        find = functools.partial(find_image, buildah, local, sources)
        inputs = Inputs(
            request.build_args, secrets, request.platform or Platform.of_host(), buildah.version, find, warn
        )
        with buildah.exclusively():
            buildah.prefer_overlay()
            buildah.trim()
            stage = plan(request.outline, request.target, inputs)
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            try:
                workspace = Workspace(buildah, directory, request.outline.dockerfile.path, _flags(request))
                context = Context(request.context, ignored, buildah.directory)
                large = LargeCopies(context, local.cache, is_reused=not request.no_cache)
                image_id = _Stages(workspace, context, secrets, large).built(stage)
                large.save()
            finally:
                shutil.rmtree(directory, ignore_errors=True)
            if (buildah.directory / "storage" / "vfs").exists():
                warn(
                    "buildah uses the storage driver vfs, which misses a change that keeps a file's size and time: "
                    "set XDG_CACHE_HOME to a file system that supports overlayfs, or use BuildKit"
                )
            return export(buildah, image_id, request.tags, _document(stage, request.platform), local.cache)


def _flags(request: BuildRequest) -> list[str]:
    proxies = (f"--build-arg={k}={v}" for k, v in request.build_args.items() if k.lower() in _PROXY_ARGUMENTS)
    return [*proxies, *(f"--secret={secret}" for secret in request.secrets), *(["--no-cache"] * request.no_cache)]


def _document(stage: Stage, platform: Platform | None) -> Object:
    """`--platform` labels the image even if its last stage is for another platform, as in Docker."""
    document = stage.document | {"config": {"WorkingDir": "/"} | stage.config}
    return {k: v for k, v in document.items() if k != "variant"} | platform.fields() if platform else document


class _Stages:
    def __init__(self, workspace: Workspace, context: Context, secrets: frozenset[str], large: LargeCopies) -> None:
        self._large = large
        self._workspace, self._context, self._secrets = workspace, context, secrets
        self._scripts: dict[Stage, Script] = {}

    def built(self, stage: Stage) -> str:
        """The ID of the stage's image. Raises CommandError."""
        return self._script(stage).build()

    def _script(self, stage: Stage) -> Script:
        if stage not in self._scripts:
            script = self._scripts[stage] = self._start(stage)
            for step in stage.steps:
                with at_line(self._workspace.dockerfile, step.instruction.line):
                    try:
                        self._add(script, step)
                    except OSError as error:
                        raise Rejected(f"the build context cannot be copied: {error}") from error
        return self._scripts[stage]

    def _start(self, stage: Stage) -> Script:
        base, workspace = stage.base, self._workspace
        if isinstance(base, Image):
            return Script(
                workspace,
                base.id,
                Settings(environment_of(base.document.get("config") or {}), stage.user, stage.directory),
            )
        if base is None:
            return Script(workspace, "scratch", Settings({}, "", "/"))
        image = "scratch" if base.base is None else self.built(base)
        return Script(workspace, image, deepcopy(self._script(base).settings))

    def _add(self, script: Script, step: Step) -> None:
        if isinstance(step, Run):
            add_run(script, step, self._context, self._secrets, self.built)
        elif isinstance(step, Copy) and (inputs := self._large.describe(step)):
            self._large.add(script, step, inputs)
        elif isinstance(step, Copy):
            add_copy(script, step, self._context, self.built(step.origin) if step.origin else None)
        else:
            script.make_directory(step.path, step.user, step.instruction)
