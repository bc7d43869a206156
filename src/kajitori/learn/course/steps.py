"""A step of a lesson, and how it is read from the lesson's file."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace

from kajitori.configuration.section import Section
from kajitori.kit.translations import Message
from kajitori.learn.course.expressions import Expression, Template
from kajitori.why.explanation import WhyError
from kajitori.why.http_request import HttpRequest

LANGUAGES = ("en", "ja")
CHECKS_MAX, MISTAKES_MAX, ALTERNATIVES_MAX, URLS_MAX = 10, 10, 10, 10
is_name = re.compile(r"[a-z0-9]([a-z0-9-]{0,48}[a-z0-9])?").fullmatch
_FILE_NAME = re.compile(r"(\w[\w.-]{0,99}/){0,4}\w[\w.-]{0,99}").fullmatch
_ACCESS = ("serviceAccount", "verb", "resource")
_REQUEST = ("url", "from", "access")
_OPTIONAL_TEXTS = ("explanation", "hint", "outcome")
_FIELDS = (
    *("title", "task", *_OPTIONAL_TEXTS, "observed", "checks", "start", "solution", "mistakes", "accept"),
    *("alternatives", "remember", "files", "traffic", "load", "scoring"),
)

Text = Mapping[str, str]
"""Maps a language to the text. A text for all languages has the key ""."""
LiveText = Mapping[str, Template]
"""A text with values from the cluster."""


@dataclass(frozen=True, slots=True)
class Query:
    """An expression, with the requests that give it further variables."""

    expression: Expression
    url: Template | None = None
    """Gives the expression `responses`. The pod `sender` sends the request, or else the terminal."""
    sender: str = ""
    access: Mapping[str, str] = field(default_factory=dict)
    """`serviceAccount`, `verb`, `resource` and perhaps `namespace`. Gives the expression `allowed`."""
    further_urls: tuple[Template, ...] = ()
    """The expression must be true for each of these too."""

    def for_each_url(self) -> list[Query]:
        return [replace(self, url=url, further_urls=()) for url in (self.url, *self.further_urls)]


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    text: Text
    query: Query
    is_input: bool
    """Whether the learner has to enter the expression's value."""
    is_invariant: bool
    """Whether it must hold during the whole try, and not only at its end."""
    found: LiveText
    """Replaces the generated sentence about what is there instead."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Start:
    """The state in which a try at a step begins. `advice` leads back to it."""

    when: Query
    remember: Expression | None
    advice: LiveText


@dataclass(frozen=True, slots=True, kw_only=True)
class Mistake:
    """Without `when` and `advice`, it ends the try, and the learner gets the advice of the step's start."""

    commands: Template
    when: Query | None
    advice: LiveText


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    texts: Mapping[str, Text]
    """`title` and `task`, and perhaps `explanation`, `hint` and `outcome`."""
    observed: LiveText
    checks: tuple[Check, ...]
    start: Start | None
    solution: Template
    alternatives: tuple[Template, ...]
    """Other right solutions, which only `playground --check` plays."""
    mistakes: tuple[Mistake, ...]
    accepted: Mapping[str, str]
    """The reasons why generated mistakes may pass, by patterns for their names."""
    remember: Expression | None
    files: Mapping[str, str]
    traffic: str
    load: str
    scoring: Mapping[str, str]
    """Python text for the playground: the `start` of a scoring function, and its `solution`. Empty for other steps."""

    def placed_queries(self) -> Iterator[tuple[str, Query]]:
        yield from ((f"checks[{number}]", check.query) for number, check in enumerate(self.checks))
        if self.start:
            yield "start.when", self.start.when
        yield from ((f"mistakes[{number}].when", each.when) for number, each in enumerate(self.mistakes) if each.when)

    def placed_advice(self) -> Iterator[tuple[str, LiveText]]:
        if self.start:
            yield "start.advice", self.start.advice
        yield from ((f"mistakes[{number}].advice", each.advice) for number, each in enumerate(self.mistakes))

    def placed_expressions(self) -> Iterator[tuple[str, Expression]]:
        yield from ((place, query.expression) for place, query in self.placed_queries())
        for place, template in self._placed_templates():
            yield from ((place, each) for each in template.expressions.values())
        if self.start and self.start.remember:
            yield "start.remember", self.start.remember
        if self.remember:
            yield "remember", self.remember

    def _placed_templates(self) -> Iterator[tuple[str, Template]]:
        for place, query in self.placed_queries():
            yield from ((f"{place}.url", each.url) for each in query.for_each_url() if each.url)
        yield "solution", self.solution
        yield from ((f"alternatives[{number}]", each) for number, each in enumerate(self.alternatives))
        yield from ((f"mistakes[{number}].commands", each.commands) for number, each in enumerate(self.mistakes))
        found = ((f"checks[{number}].found", check.found) for number, check in enumerate(self.checks))
        for place, text in (("observed", self.observed), *found, *self.placed_advice()):
            yield from ((place, template) for template in text.values())


def in_language[T](text: Mapping[str, T], language: str) -> T:
    """In its first language if it lacks this one."""
    return text.get(language) or next(iter(text.values()))


def read_text(section: Section, name: str) -> Text:
    if not isinstance(section.fields.get(name), dict):
        return {"": section.text(name, required=True).strip()}
    languages = section.section(name).only(*LANGUAGES)
    if not languages.fields:
        raise section.error(name, Message("required: a text, or one under en or ja"))
    return {language: languages.text(language, required=True).strip() for language in languages.fields}


def _live_text(section: Section, name: str, *, required: bool = False) -> LiveText:
    texts = read_text(section, name) if required or section.has(name) else {}
    return {language: Template(text) for language, text in texts.items()}


def read_step(section: Section) -> Step:
    """Raises BadConfiguration."""
    section.only(*_FIELDS)
    checks, files = tuple(map(_check, section.sections("checks"))), section.section("files")
    if not 1 <= len(checks) <= CHECKS_MAX:
        raise section.error("checks", Message(t"must have 1 to {CHECKS_MAX} checks"))
    for name in files.fields:
        if not _FILE_NAME(name):
            raise files.error(
                name, Message("a file name may have letters, digits, dots, hyphens, underscores and four slashes")
            )
    if (load := section.text("load")) and not is_name(load):
        raise section.error("load", f"{load!r}: " + Message("must be the name of a Service"))
    start = _start(section.section("start")) if section.has("start") else None
    if not start and any(each.is_invariant for each in checks):
        raise section.error(
            "start", Message("required by a check with `during`: say when a try begins, and how to try again")
        )
    mistakes = tuple(_mistake(each, start) for each in section.sections("mistakes"))
    if len(mistakes) > MISTAKES_MAX:
        raise section.error("mistakes", Message(t"may have {MISTAKES_MAX} mistakes: remove some"))
    alternatives = tuple(Template(each.strip()) for each in section.texts("alternatives"))
    if len(alternatives) > ALTERNATIVES_MAX:
        raise section.error("alternatives", Message(t"may have {ALTERNATIVES_MAX} items: remove some"))
    scoring, accepted = section.section("scoring").only("start", "solution"), section.section("accept")
    return Step(
        texts={name: read_text(section, name) for name in ("title", "task", *filter(section.has, _OPTIONAL_TEXTS))},
        observed=_live_text(section, "observed"),
        checks=checks,
        start=start,
        solution=Template(section.text("solution").strip()),
        alternatives=alternatives,
        mistakes=mistakes,
        accepted={str(name): accepted.text(name, required=True) for name in accepted.fields},
        remember=_remember(section),
        files={name: files.text(name) for name in files.fields},
        traffic=_parse_url(section, "traffic", section.text("traffic")),
        load=load,
        scoring={name: scoring.text(name, required=True) for name in ("start", "solution") if section.has("scoring")},
    )


def _remember(section: Section) -> Expression | None:
    return Expression(section.text("remember")) if section.has("remember") else None


def _check(section: Section) -> Check:
    forms = ("expression", "during", "input")
    section.only("text", "found", *forms, *_REQUEST)
    if len(given := list(filter(section.has, forms))) != 1:
        choice = Message("`expression`, which must become true, `during`, which must stay true, or `input`")
        raise section.error("", Message(t"needs either {choice}, which the learner enters"))
    return Check(
        text=read_text(section, "text"),
        query=_query(section, given[0]),
        is_input=section.has("input"),
        is_invariant=section.has("during"),
        found=_live_text(section, "found"),
    )


def _start(section: Section) -> Start:
    section.only("when", "remember", "advice", *_REQUEST)
    advice = _live_text(section, "advice", required=True)
    return Start(when=_query(section, "when"), remember=_remember(section), advice=advice)


def _mistake(section: Section, start: Start | None) -> Mistake:
    section.only("commands", "when", "advice", *_REQUEST)
    commands = Template(section.text("commands", required=True).strip())
    if start and section.fields.keys() == {"commands"}:
        return Mistake(commands=commands, when=None, advice={})
    if not section.has("when"):
        raise section.error("when", Message("required: write an expression that is true after this mistake"))
    return Mistake(commands=commands, when=_query(section, "when"), advice=_live_text(section, "advice", required=True))


def _query(section: Section, name: str) -> Query:
    source = section.text(name, required=True)
    if section.has("from") and not section.has("url"):
        raise section.error("from", Message("names the pod that sends a request: add its `url`"))
    urls = _read_urls(section)
    access = section.section("access").only(*_ACCESS, "namespace")
    names = (*_ACCESS, *filter(access.has, ["namespace"])) if section.has("access") else ()
    attributes = {each: access.text(each, required=True) for each in names}
    return Query(Expression(source), urls[0] if urls else None, section.text("from"), attributes, urls[1:])


def _read_urls(section: Section) -> tuple[Template, ...]:
    """`url` is one, or a list."""
    if not section.has("url"):
        return ()
    texts = section.texts("url") if isinstance(section.fields["url"], list) else [section.text("url")]
    if len(texts) != 1 and section.has("input"):
        raise section.error("url", Message("a check with `input` takes one URL"))
    if not 1 <= len(texts) <= URLS_MAX:
        raise section.error("url", Message(t"must have 1 to {URLS_MAX} URLs"))
    urls = tuple(map(Template, texts))
    for each in urls:
        _parse_url(section, "url", each.example("1"))
    return urls


def _parse_url(section: Section, name: str, text: str) -> str:
    try:
        return HttpRequest.of(text).url if section.has(name) else ""
    except WhyError as error:
        raise section.error(name, str(error)) from None
