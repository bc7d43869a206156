"""Go's text/template for decoded JSON, without `define`, `template` and `block`."""

import ast
import re
from collections import ChainMap, deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.values.go_text import TYPES, go_text, quoted
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.go_functions import FUNCTIONS

STEPS_MAX, CHARACTERS_MAX = 500_000, 16 << 20
"""A template that takes more steps, or produces more text, fails."""
_STRING = r'"(?:[^"\\\n]|\\.)*"|`[^`]*`'
_ACTION = re.compile(rf"\{{\{{(-\s)?(/\*.*?\*/|(?>{_STRING}|.)*?)(\s-)?\}}\}}", re.DOTALL)
_TOKEN = re.compile(rf"{_STRING}|:=|[=,|(]|\)[.\w]*|[^\s=:,|()]+|\S")
_REFERENCE = re.compile(r"\.|(\$\w*)?(\.[^\W\d]\w*)*")
_CONSTANTS = {"true": True, "false": False, "nil": None}
_Variables = ChainMap[str, Any]


class TemplateError(Exception):
    """A template cannot be parsed or executed."""


@dataclass(slots=True)
class _Pipeline:
    commands: list[list[_Operand]]
    variables: list[str]
    assigns: bool


@dataclass(slots=True)
class _Operand:
    """`kind` is `constant`, `function`, `variable` or `pipeline`. The dot is the variable without a name."""

    kind: str
    value: Any
    fields: list[str] = field(default_factory=list)


@dataclass(slots=True)
class _Action:
    keyword: str
    pipeline: _Pipeline
    body: list[_Action | str] = field(default_factory=list)
    otherwise: list[_Action | str] = field(default_factory=list)


def _split_actions(text: str) -> Iterator[str | deque[str]]:
    """Plain texts, and the tokens of each action."""
    while (start := text.find("{{")) >= 0:
        if not (action := _ACTION.match(text, start)):
            raise TemplateError("unclosed action")
        yield text[:start].rstrip() if action[1] else text[:start]
        if not action[2].startswith("/*"):
            yield deque(_TOKEN.findall(action[2]))
        text = text[action.end() :].lstrip() if action[3] else text[action.end() :]
    yield text


def _parse_list(parts: Iterator[str | deque[str]]) -> tuple[list[_Action | str], deque[str]]:
    """The nodes before the next `end` or `else`, and the tokens of that action."""
    nodes: list[_Action | str] = []
    for part in parts:
        if isinstance(part, str):
            nodes.append(part)
            continue
        keyword = part[0] if part else ""
        if keyword in ("end", "else"):
            return nodes, part
        if keyword in ("if", "range", "with"):
            nodes.append(_parse_control(part, parts))
        elif keyword in ("break", "continue"):
            nodes.append(_Action(keyword, _Pipeline([], [], assigns=False)))
        else:
            nodes.append(_Action("", _parse_pipeline(part)))
    return nodes, deque()


def _parse_control(tokens: deque[str], parts: Iterator[str | deque[str]]) -> _Action:
    action = _Action(tokens.popleft(), _parse_pipeline(tokens))
    action.body, last = _parse_list(parts)
    if list(last)[:2] in (["else", "if"], ["else", "with"]):
        last.popleft()
        action.otherwise = [_parse_control(last, parts)]
        return action
    if list(last) == ["else"]:
        action.otherwise, last = _parse_list(parts)
    if list(last) != ["end"]:
        raise TemplateError(f"expected end; found {{{{{' '.join(last)}}}}}" if last else "unexpected EOF")
    return action


def _parse_pipeline(tokens: deque[str], *, is_nested: bool = False) -> _Pipeline:
    declaration = re.match(r"(\$\w* (?:, \$\w* )?:?= )?", " ".join(tokens))
    declared = [tokens.popleft() for _ in declaration[0].split()] if declaration else []
    commands: list[list[_Operand]] = [[]]
    while tokens and not tokens[0].startswith(")"):
        if (token := tokens.popleft()) == "|":
            commands.append([])
        elif token == "(":
            inner = _parse_pipeline(tokens, is_nested=True)
            commands[-1].append(_Operand("pipeline", inner, tokens.popleft().split(".")[1:]))
        else:
            commands[-1].append(_parse_operand(token))
    if bool(tokens) != is_nested:
        raise TemplateError("unclosed left paren" if is_nested else "unexpected right paren")
    if not all(commands):
        raise TemplateError("missing value for command")
    return _Pipeline(commands, declared[::2], assigns="=" in declared)


def _parse_operand(token: str) -> _Operand:
    if token in _CONSTANTS:
        return _Operand("constant", _CONSTANTS[token])
    if token in (*FUNCTIONS, "and", "or"):
        return _Operand("function", token)
    if token in ("define", "template", "block", "call", "html", "js"):
        raise TemplateError(Message(t"{quoted(token)} is not available here"))
    if token.isidentifier():
        raise TemplateError(f"function {quoted(token)} not defined")
    if (reference := _REFERENCE.fullmatch(token)) is not None:
        return _Operand("variable", reference[1] or "", [each for each in token.split(".")[1:] if each])
    if re.fullmatch("`[^`]*`", token):
        return _Operand("constant", token[1:-1])
    if re.fullmatch(r'-?(0|[1-9][0-9]{0,17})(\.[0-9]+)?|"([^"\\]|\\[abfnrtv"\\]|\\(x|u[\da-f]{2})[\da-f]{2})*"', token):
        return _Operand("constant", ast.literal_eval(token))
    bad = token[0] in ".$" and re.search(r"[^\w.$]", token)
    raise TemplateError(
        f"bad character U+{ord(bad[0]):04X} '{bad[0]}'" if bad else f"unexpected {quoted(token)} in command"
    )


class Template:
    """Both methods raise TemplateError."""

    def __init__(self, text: str) -> None:
        self._nodes, last = _parse_list(_split_actions(text))
        if last:
            raise TemplateError(f"unexpected {{{{{last[0]}}}}}")

    def execute(self, document: Any) -> str:
        run = _Execution()
        if jump := run.walk(self._nodes, ChainMap({"": document, "$": document})):
            raise TemplateError(f"{{{{{jump}}}}} outside {{{{range}}}}")
        return "".join(run.pieces)


@dataclass(slots=True)
class _Execution:
    pieces: list[str] = field(default_factory=list)
    steps: int = 0
    characters: int = 0

    def _count(self, value: Any) -> Any:
        self.steps += 1
        self.characters += len(value) if isinstance(value, str) else 0
        if self.steps > STEPS_MAX or self.characters > CHARACTERS_MAX:
            raise TemplateError(f"it exceeds {STEPS_MAX} steps or {CHARACTERS_MAX >> 20} MiB of text")
        return value

    def walk(self, nodes: list[_Action | str], variables: _Variables) -> str:
        """Returns `break` or `continue` if one of them ended the list."""
        for node in nodes:
            if isinstance(node, str):
                self.pieces.append(self._count(node))
            elif not node.keyword:
                value = self._evaluate_pipeline(node.pipeline, variables)
                if not node.pipeline.variables:
                    self.pieces.append(self._count("<no value>" if value is None else go_text(value)))
            elif jump := self._walk_control(node, variables.new_child()):
                return jump
        return ""

    def _walk_control(self, action: _Action, variables: _Variables) -> str:
        if action.keyword in ("break", "continue"):
            return action.keyword
        if not (value := self._evaluate_pipeline(action.pipeline, variables)):
            return self.walk(action.otherwise, variables)
        if action.keyword == "with":
            variables[""] = value
        if action.keyword != "range":
            return self.walk(action.body, variables)
        if type(value) not in (dict, list, int):
            raise TemplateError(f"range can't iterate over {go_text(value)}")
        items = range(value) if isinstance(value, int) else value
        for key, item in sorted(items.items()) if isinstance(items, dict) else enumerate(items):
            named = dict(zip(reversed(action.pipeline.variables), (item, key), strict=False))
            if self.walk(action.body, variables.new_child({"": item, **named})) == "break":
                break
        return ""

    def _evaluate_pipeline(self, pipeline: _Pipeline, variables: _Variables) -> Any:
        piped: list[_Operand] = []
        for first, *arguments in pipeline.commands:
            piped = [_Operand("constant", self._evaluate(first, variables, *arguments, *piped))]
        for name in pipeline.variables:
            scope = _find_scope(variables, name) if pipeline.assigns else variables
            scope[name] = piped[0].value
        return piped[0].value

    def _evaluate(self, operand: _Operand, variables: _Variables, *arguments: _Operand) -> Any:
        value = operand.value
        if operand.kind == "function":
            return self._count(_call(value, (self._evaluate(each, variables) for each in arguments)))
        if arguments:
            raise TemplateError("can't give argument to non-function")
        if operand.kind == "variable":
            value = _find_scope(variables, value)[value]
        elif operand.kind == "pipeline":
            value = self._evaluate_pipeline(value, variables)
        for name in operand.fields:
            if not isinstance(value, dict | None):
                raise TemplateError(f"can't evaluate field {name} in type {TYPES[type(value)]}")
            value = (value or {}).get(name)
        return self._count(value)


def _find_scope(variables: _Variables, name: str) -> Any:
    if name not in variables:
        raise TemplateError(f"undefined variable {quoted(name)}")
    return next(each for each in variables.maps if name in each)


def _call(name: str, arguments: Iterator[Any]) -> Any:
    if name in ("and", "or"):
        value = None
        for value in arguments:
            if bool(value) == (name == "or"):
                break
        return value
    try:
        return FUNCTIONS[name](*arguments)
    except TypeError:
        raise TemplateError(f"wrong number or type of args for {name}") from None
    except ValueError as error:
        raise TemplateError(f"error calling {name}: " + str(error)) from None
