"""The formats of `-o`."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

from kajitori.api.meta import Object, without_managed_fields
from kajitori.api.values.go_text import go_text, quoted
from kajitori.api.values.json_path import Unfit, compile_path
from kajitori.kit.translations import Message
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.go_template import Template, TemplateError
from kajitori.learn.shell.kubectl.tabs import Columns
from kajitori.learn.shell.kubectl.yaml_text import yaml_text

Printer = Callable[[Object], str]
Finder = Callable[[Any], list[Any]]
_Template = list["str | Finder | tuple[Finder, _Template]"]
_ACTION = re.compile(r"""\{((?:"(?:[^"\\]|\\.)*"|'[^']*'|[^}\n])*+)(\}?)""")
_HTML = {ord(each): f"\\u{ord(each):04x}" for each in "<>&\u2028\u2029"}


def json_text(document: Any, indent: int | None = None) -> str:
    """As Go writes it."""
    separators = (",", ": " if indent else ":")
    text = json.dumps(document, indent=indent, separators=separators, sort_keys=True, ensure_ascii=False)
    return re.sub("[<>&\u2028\u2029]", lambda found: _HTML[ord(found[0])], text)


def printer_for(flags: Flags, *, has_tables: bool) -> Printer | None:
    """None for the command's usual output. Raises Error."""
    name, _, argument = (output := flags.text("output")).partition("=")
    keeps = flags.is_on("show-managed-fields")
    if not output or (has_tables and output == "wide"):
        return None
    if output.lower() == "json":
        return lambda obj: json_text(obj if keeps else as_printed(obj), 4) + "\n"
    if output.lower() == "yaml":
        separators = iter([""])
        return lambda obj: next(separators, "---\n") + yaml_text(obj if keeps else as_printed(obj))
    if output == "name":
        return lambda obj: "".join(f"{_name(each)}\n" for each in _items(obj))
    if build := {
        "jsonpath": _json_path,
        "jsonpath-as-json": _json_matches,
        "go-template": _go_template,
        "template": _go_template,
    }.get(name):
        if not argument:
            raise Error("template format specified but no template given")
        return build(argument)
    if name == "custom-columns" and has_tables:
        return _custom_columns(argument, has_headers=not flags.is_on("no-headers"))
    formats = "json, yaml, name, jsonpath=..., go-template=..." + ", wide, custom-columns=..." * has_tables
    raise Error(Message(t"the output format {quoted(name)} is not available here: use one of {formats}"))


def as_list(objects: list[Object], metadata: Object) -> Object:
    return {"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": objects}


def _items(obj: Object) -> list[Object]:
    return obj["items"] if obj.get("kind") == "List" else [obj]


def as_printed(obj: Object) -> Object:
    """An object or a list as kubectl prints it without `--show-managed-fields`."""
    if "metadata" not in obj:
        return obj
    if obj.get("kind", "").endswith("List") and "items" in obj:
        return obj | {"items": [as_printed(each) for each in obj["items"]]}
    return without_managed_fields(obj)


def _name(obj: Object) -> str:
    kind = f"{obj['kind'].lower()}.{obj['apiVersion'].rpartition('/')[0]}".rstrip(".")
    return f"{kind}/{obj['metadata'].get('name') or '<unknown>'}"


def relaxed_path(text: str) -> Finder:
    """A JSONPath whose braces and first dot are optional."""
    if not (found := re.fullmatch(r"\{\.?([^{}]+)\}|\.?([^{}]+)", text)):
        raise Error(
            "unexpected path string, expected a 'name1.name2' or '.name1.name2' or '{name1.name2}' or '{.name1.name2}'"
        )
    try:
        return compile_path(f".{found[1] or found[2]}")
    except ValueError as error:
        raise Error(str(error)) from None


def _custom_columns(specification: str, *, has_headers: bool) -> Printer:
    if not specification:
        raise Error("custom-columns format specified but no custom columns given")
    for part in (parts := specification.split(",")):
        if ":" not in part:
            raise Error(f"unexpected custom-columns spec: {part}, expected <header>:<json-path-expr>")
    finders, columns = [relaxed_path(part.partition(":")[2]) for part in parts], Columns()
    headers = [[part.partition(":")[0] for part in parts]] if has_headers else []

    def text(obj: Object) -> str:
        rows = [[",".join(map(go_text, find(each) or ["<none>"])) for find in finders] for each in _items(obj)]
        return columns.text([headers.pop(), *rows] if headers else rows)

    return text


def _go_template(text: str) -> Printer:
    try:
        template = Template(text)
    except TemplateError as error:
        raise Error(f"error parsing template {text}, template: output:1: " + str(error) + "\n") from None

    def execute(obj: Object) -> str:
        try:
            return template.execute(obj)
        except TemplateError as error:
            raise Error(f"error executing template {quoted(text)}: " + str(error)) from None

    return execute


def _json_matches(text: str) -> Printer:
    find = relaxed_path(text)
    return lambda obj: json_text(find(obj), 4) + "\n"


def _json_path(text: str) -> Printer:
    try:
        template = _template(iter(_ACTION.split(text)))
    except ValueError as error:
        raise Error(f"error parsing jsonpath {text}, {error}\n") from None

    def printed(obj: Object) -> str:
        try:
            return "".join(_expanded(template, obj))
        except Unfit:
            reason = "an index is out of bounds, or a value is not of the type that the path needs"
            raise Error(f"error executing jsonpath {quoted(text)}: {reason}") from None

    return printed


def _template(parts: Iterator[str]) -> _Template:
    """`parts` repeat: text, an action, and its closing brace."""
    template: _Template = []
    for text in parts:
        template.append(text)
        if (action := next(parts, None)) is None:
            break
        if not next(parts):
            raise ValueError("unclosed action")
        if (action := action.strip()) == "end":
            break
        if re.match(r"range\b", action):
            template.append((compile_path(action.removeprefix("range"), strict=True), _template(parts)))
            continue
        with suppress(ValueError):
            if action[:1] in ("'", '"') and action[-1] == action[0]:
                template.append(json.loads(f'"{action[1:-1]}"', strict=False))
                continue
        template.append(compile_path(action, strict=True))
    return template


def _expanded(template: _Template, value: Any) -> Iterator[str]:
    for part in template:
        if isinstance(part, str):
            yield part
        elif isinstance(part, tuple):
            for each in part[0](value):
                yield from _expanded(part[1], each)
        else:
            yield " ".join(each if isinstance(each, str) else json_text(each) for each in part(value))
