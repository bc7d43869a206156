"""Reads a lesson from its YAML or Markdown file. `docs/guides/writing-lessons.md` describes the format."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.api.cel.errors import CompileError
from kajitori.api.manifests import objects_in
from kajitori.api.meta import Object
from kajitori.api.values.images import parse_image
from kajitori.api.yaml_documents import YamlError, load_yaml_documents, repeated_keys, yaml_problem
from kajitori.configuration.section import BadConfiguration, BadField, Section
from kajitori.kit.translations import Message
from kajitori.learn.course.markdown import SUFFIXES, YAML_ADVICE, MarkdownLesson
from kajitori.learn.course.steps import Step, Text, is_name, read_step, read_text
from kajitori.sim.behaviour import rule_of

API_VERSION = "course.kajitori.io/v1"
PAGES = ("overview", "resources", "history", "why", "etcd")
BYTES_MAX, STEPS_MAX = 256 << 10, 30
MINUTES_MAX = 600
_FIELDS = (
    "apiVersion",
    "kind",
    "name",
    "title",
    "summary",
    "minutes",
    "timed",
    "folder",
    "page",
    "requires",
    "setup",
    "pods",
    "placeholders",
    "steps",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Lesson:
    name: str
    title: Text
    summary: Text
    steps: tuple[Step, ...]
    page: str
    minutes: int
    """How long it takes; 0 if unknown."""
    is_timed: bool
    """Whether its steps are solved in any order and without help, and scored after `minutes`."""
    has_folder: bool
    """Whether its files and the terminals are in a folder of its own. Without `folder`, they are in the home
    directory."""
    nodes: int
    etcd: int
    containers: bool
    setup: tuple[Object, ...]
    pod_rules: tuple[Object, ...]
    placeholders: tuple[str, ...] | None
    """The made-up images, whose pods have a scripted status. With None, every unknown image is one."""
    file: Path = field(compare=False)

    @property
    def namespace(self) -> str:
        return f"lesson-{self.name}"


def read_lesson(file: Path, text: str) -> Lesson:
    """`file` gives the format, and is named in errors. Raises BadConfiguration."""
    if len(text.encode()) > BYTES_MAX:
        raise BadConfiguration(f"{file}: " + Message(t"a lesson may have {BYTES_MAX >> 10} KiB: split it"))
    if file.suffix.lower() in SUFFIXES:
        markdown = MarkdownLesson(file, text)
        try:
            return _compiled(_lesson(file, {"apiVersion": API_VERSION, "kind": "Lesson"} | markdown.fields))
        except BadField as error:
            raise markdown.located(error) from None
    lesson = parse_lesson(file, text)
    if repeated := repeated_keys(text.encode()):
        raise BadConfiguration(f"{file}: {repeated[0]}: " + Message("keep one of them"))
    return _compiled(lesson)


def _compiled(lesson: Lesson) -> Lesson:
    for number, step in enumerate(lesson.steps):
        for name, expression in step.placed_expressions():
            place = f"steps[{number}].{name}"
            try:
                uses = expression.program.uses
            except CompileError as error:
                raise BadField(lesson.file, place, f"{expression.source!r}: {str(error).splitlines()[0]}") from None
            for variable, reason in _unavailable_variables(lesson, number, name):
                if variable in uses:
                    raise BadField(lesson.file, place, reason)
    return lesson


def _unavailable_variables(lesson: Lesson, number: int, place: str) -> Iterator[tuple[str, str]]:
    """The variables that have no value at a place of a step, each with the reason."""
    step = lesson.steps[number]
    query = dict(step.placed_queries()).get(place)
    if not (query and query.url):
        yield "responses", Message("only a check with a `url` can use `responses`")
    if not (query and query.access):
        yield "allowed", Message("only a check with `access` can use `allowed`")
    if not any(each.remember for each in lesson.steps[:number]):
        yield "remembered", Message("`remembered` needs an earlier step with `remember`")
    if place.startswith("start."):
        yield "before", Message("`before` has no value until a try has begun: remove it here")
    elif not (step.start and step.start.remember):
        yield "before", Message("`before` needs a `start` with `remember` in the same step")
    if not lesson.etcd:
        yield "etcd", _require("etcd", "etcd: 3")
    if not lesson.containers:
        for name in ("scripts", "scriptWrites", "podFiles", "podEnv"):
            yield name, _require(name, "containers: true")


def _require(variable: str, requirement: str) -> str:
    return Message(t"`{variable}` needs `requires: {{{requirement}}}`")


def parse_lesson(file: Path, text: str) -> Lesson:
    """A lesson in YAML, without the slow checks of `read_lesson`. Raises BadConfiguration."""
    try:
        documents = load_yaml_documents(text)
    except YamlError as error:
        raise BadConfiguration(f"{file}: not YAML: {yaml_problem(error)}: " + YAML_ADVICE) from error
    if len(documents) != 1 or not isinstance(documents[0], dict):
        raise BadConfiguration(
            f"{file}: " + Message(t"must be one YAML mapping: begin it with `apiVersion: {API_VERSION}`")
        )
    return _lesson(file, documents[0])


def _lesson(file: Path, fields: Object) -> Lesson:
    group, _, version = API_VERSION.partition("/")
    top = Section(file, "", fields).of_kind("Lesson", group, [version])
    top.only(*_FIELDS)
    if not is_name(name := top.text("name", required=True)):
        rule = Message("must have 1 to 50 lower-case letters, digits and inner hyphens")
        raise top.error("name", f"{name!r}: " + rule + Message(": write, for example, `name: my-lesson`"))
    steps = tuple(map(read_step, top.sections("steps")))
    requires = top.section("requires").only("nodes", "etcd", "containers")
    if not 1 <= len(steps) <= STEPS_MAX:
        raise top.error("steps", Message(t"must have 1 to {STEPS_MAX} steps"))
    for number in ("nodes", "etcd"):
        if requires.number(number, 1) < 1:
            raise requires.error(number, Message("must be 1 or more"))
    if not 0 <= top.number("minutes", 0) <= MINUTES_MAX:
        raise top.error("minutes", Message(t"must be from 0 to {MINUTES_MAX}"))
    if top.flag("timed"):
        _check_timed(top)
    return Lesson(
        name=name,
        title=read_text(top, "title"),
        summary=read_text(top, "summary"),
        steps=steps,
        page=top.text("page", "overview", one_of=PAGES),
        minutes=top.number("minutes", 0),
        is_timed=top.flag("timed"),
        has_folder=top.flag("folder"),
        nodes=requires.number("nodes", 1),
        etcd=requires.number("etcd", 0),
        containers=requires.flag("containers"),
        setup=tuple(map(_object, top.sections("setup"))),
        pod_rules=tuple(map(_pod_rule, top.sections("pods"))),
        placeholders=_placeholders(top) if top.has("placeholders") else None,
        file=file,
    )


def _placeholders(top: Section) -> tuple[str, ...]:
    """The declared images, and those that a rule for pods describes."""
    declared = top.texts("placeholders")
    for name in declared:
        if not parse_image(name):
            raise top.error("placeholders", f"{name!r}: " + Message("must be the name of an image, such as web:1"))
    described = (rule.text("image") for rule in top.sections("pods") if rule.has("image"))
    return tuple(dict.fromkeys((*declared, *described)))


def _check_timed(top: Section) -> None:
    """Rejects what needs an order of the steps, or a panel that follows the cluster."""
    if not top.number("minutes", 0):
        raise top.error("minutes", Message("a timed lesson needs its time limit: write, for example, `minutes: 60`"))
    reason = Message("a timed lesson is scored only at its end, from the cluster: remove this field, or `timed`")
    for step in top.sections("steps"):
        for name in filter(step.has, ("hint", "start", "observed", "remember", "traffic", "load", "scoring")):
            raise step.error(name, reason)
        for check in step.sections("checks"):
            if check.has("input"):
                raise check.error("input", reason)


def _object(section: Section) -> Object:
    try:
        found = list(objects_in(section.fields))
    except ValueError as error:
        raise section.error("", str(error)) from None
    if found != [section.fields] or "namespace" in found[0]["metadata"]:
        raise section.error("", Message("must be one object without a namespace: it is created in that of the lesson"))
    return found[0]


def _pod_rule(section: Section) -> Object:
    if section.has("namespace"):
        raise section.error("namespace", Message("omit it: a rule applies to the namespace of the lesson"))
    rule_of(section)
    return section.document()
