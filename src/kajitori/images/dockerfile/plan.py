"""Evaluates the stages that a build needs, so that every rejection comes before the first step runs."""

import re
from collections.abc import Callable, Mapping
from copy import deepcopy
from dataclasses import dataclass, replace

from kajitori.api.meta import Object
from kajitori.api.values.images import parse_image
from kajitori.images.dockerfile.copy_step import copy_step
from kajitori.images.dockerfile.errors import Rejected, at_line
from kajitori.images.dockerfile.features import FEATURES, Handling, Version, require, require_known
from kajitori.images.dockerfile.metadata import METADATA, environment_of
from kajitori.images.dockerfile.outline import Outline, declare_arguments
from kajitori.images.dockerfile.run_step import run_step
from kajitori.images.dockerfile.scope import Scope
from kajitori.images.dockerfile.steps import Image, MakeDirectory, Stage
from kajitori.images.dockerfile.syntax import Instruction, parse
from kajitori.images.platforms import Platform
from kajitori.kit.errors import CommandError

STAGES_MAX = 100
"""The longest chain of stages that depend on each other."""
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_DOCKER_SYNTAX = re.compile(r"(docker\.io/)?docker/dockerfile(-upstream)?([:@].*)?")
_INHERITED = ("config", "author", "os", "architecture", "variant")


@dataclass(frozen=True, slots=True)
class Inputs:
    build_args: Mapping[str, str]
    secrets: frozenset[str]
    """Their IDs."""
    platform: Platform
    version: Version
    """buildah's version."""
    find_image: Callable[[str, Platform], Image]
    """Raises Rejected."""
    warn: Callable[[str], None]


def plan(outline: Outline, target: str | None, inputs: Inputs) -> Stage:
    """The target stage, which refers to all that it depends on. Raises CommandError."""
    path, planner = outline.dockerfile.path, _Planner(outline, inputs)
    for name, (line, value) in outline.dockerfile.directives.items():
        syntax = "=docker/dockerfile" if _DOCKER_SYNTAX.fullmatch(value) else "=OTHER"
        with at_line(path, line):
            planner.use(f"# {name}{syntax if name == 'syntax' else ''}", line)
    for instruction in outline.dockerfile.instructions:
        with at_line(path, instruction.line):
            for feature in _features(instruction):
                require_known(feature)
    index = outline.index_of(target) if target else len(outline.sections) - 1
    if index is None and target and target.isdecimal() and int(target) < len(outline.sections):
        index = int(target)
    if index is None:
        names = ", ".join(section.name for section in outline.sections if section.name)
        raise CommandError(f"{path} has no stage {target}: {f'use one of {names}' if names else 'name one with AS'}")
    return planner.stage(index)


def _features(instruction: Instruction) -> list[str]:
    keyword = instruction.keyword
    heredoc = [f"{keyword} <<HEREDOC"] if instruction.heredocs and keyword != "ONBUILD" else []
    return [keyword, *(f"{keyword} --{name}" for name, _ in instruction.flags), *heredoc]


class _Planner:
    def __init__(self, outline: Outline, inputs: Inputs) -> None:
        self._outline, self._inputs = outline, inputs
        self._path = outline.dockerfile.path
        self._stages: dict[int, Stage] = {}
        self._images: dict[tuple[str, Platform], Stage] = {}
        self._depth = 0

    def use(self, feature: str, line: int) -> None:
        require(feature, self._inputs.version)
        if FEATURES[feature].handling is Handling.IGNORED:
            self._inputs.warn(f"{self._path}:{line}: {feature} is ignored")

    def stage(self, index: int) -> Stage:
        if index not in self._stages:
            if self._depth == STAGES_MAX:
                raise Rejected(f"more than {STAGES_MAX} stages depend on each other: merge some of them")
            self._depth += 1
            self._stages[index] = self._evaluate(index)
            self._depth -= 1
        return self._stages[index]

    def _evaluate(self, index: int) -> Stage:
        section = self._outline.sections[index]
        with at_line(self._path, section.start.line):
            for feature in _features(section.start):
                self.use(feature, section.start.line)
            written = self._outline.expand(section.start.value("platform"))
            try:
                platform = Platform.parse(written) if written else self._inputs.platform
            except ValueError as error:
                raise Rejected(str(error)) from None
            name = self._outline.expand(section.base)
            earlier = self._outline.index_of(name, index)
            base = self._image(name, platform) if earlier is None else self.stage(earlier)
        stage = Stage(base, deepcopy(base.document), base.environment | environment_of(base.config))
        for text in stage.config.pop("OnBuild", None) or ():
            for trigger in parse(self._path, text).instructions:
                self._apply(replace(trigger, line=section.start.line), stage, index, platform)
        for instruction in section.instructions:
            self._apply(instruction, stage, index, platform)
        return stage

    def _image(self, name: str, platform: Platform) -> Stage:
        """A stage without steps."""
        if (name, platform) not in self._images:
            if not parse_image(name):
                raise Rejected(f"{name!r} is neither an earlier stage nor a valid image name: check its variables")
            image = None if name == "scratch" else self._inputs.find_image(name, platform)
            found: Object = image.document if image else platform.fields()
            document = {key: deepcopy(found[key]) for key in _INHERITED if found.get(key)}
            config = document.setdefault("config", {})
            if "PATH" not in environment_of(config):
                config["Env"] = [*(config.get("Env") or ()), f"PATH={DEFAULT_PATH}"]
            self._images[name, platform] = Stage(image, document, environment_of(config))
        return self._images[name, platform]

    def _origin(self, name: str, user: int, platform: Platform) -> Stage:
        index = int(name) if name.isdecimal() else self._outline.index_of(name, user)
        if index is None and self._outline.index_of(name) is None:
            return self._image(name, platform)
        if index is None or index >= user:
            raise Rejected(f"the stage {name} is not defined before this one: move it up")
        return self.stage(index)

    def _apply(self, instruction: Instruction, stage: Stage, index: int, platform: Platform) -> None:
        keyword, escape = instruction.keyword, self._outline.dockerfile.escape
        scope = Scope(
            stage,
            escape,
            lambda name: self.use(name, instruction.line),
            lambda name: self._origin(name, index, platform),
        )
        with at_line(self._path, instruction.line):
            for feature in _features(instruction):
                scope.use(feature)
            if not instruction.arguments or keyword == "FROM":
                raise Rejected(f"{keyword} needs arguments")
            if keyword in METADATA:
                METADATA[keyword](stage, instruction, escape)
            elif keyword == "ARG":
                declare_arguments(
                    instruction, escape, stage.environment, self._inputs.build_args, self._outline.arguments
                )
            elif keyword == "WORKDIR":
                stage.config["WorkingDir"] = scope.absolute(scope.expand(instruction.arguments))
                stage.steps.append(MakeDirectory(instruction, stage.directory, stage.user))
            elif keyword == "RUN":
                stage.steps.append(step := run_step(instruction, scope))
                for name in (mount.options["id"] for mount in step.mounts if "required" in mount.options):
                    if name not in self._inputs.secrets:
                        raise Rejected(f"the secret {name} is required: pass --secret id={name},src=FILE")
            else:
                stage.steps.append(copy_step(instruction, scope))
