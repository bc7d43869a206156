"""Parses a kubectl command, runs it, and prints its errors."""

from importlib import import_module
from itertools import zip_longest

from kajitori.api.errors import StatusError
from kajitori.api.values.go_text import quoted
from kajitori.client.interface import Disconnected
from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Context, Failure
from kajitori.learn.shell.components import require_apiserver
from kajitori.learn.shell.flags import FlagError, Flags, long_names, parse_flags, spellings
from kajitori.learn.shell.kubectl.auth import log_in
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.errors import Error, error_text, translate
from kajitori.learn.shell.kubectl.kubeconfig import note_other_kubeconfig
from kajitori.learn.shell.kubectl.outdated import explain_flag
from kajitori.learn.shell.kubectl.request_log import REQUESTS_LEVEL, RequestLog
from kajitori.learn.shell.kubectl.sources import read_file
from kajitori.learn.shell.kubectl.table import COMMANDS, GLOBAL_FLAGS, split_command, subcommands
from kajitori.learn.shell.other_clusters import explain_absence
from kajitori.learn.shell.suggestions import suggest

_ABSENT = (
    "alpha",
    "convert",
    "kuberc",
    "options",
    "plugin",
    "auth reconcile",
    "config set",
    "set subject",
    "apply edit-last-applied",
    "apply set-last-applied",
)
"""Commands of the real kubectl."""


async def run(call: Call) -> int:
    k = None
    errors: list[Exception] = []
    try:
        if k := await _parse(call):
            errors = k.errors
            note_other_kubeconfig(call)
            if not k.name.startswith("config"):
                await require_apiserver(call)
                await log_in(k)
            if (level := k.flags.number("v")) >= REQUESTS_LEVEL:
                k.connection = RequestLog(k.connection, call, level)
            module, _, function = COMMANDS[k.name].function.rpartition(".")
            await getattr(import_module(f"{__package__}.{module}"), function)(k)
    except (Error, StatusError, Disconnected) as error:
        errors.append(error)
    if errors:
        text = error_text([translate(each, call.context.language) for each in errors])
        hints = [*k.hints, *explain_absence(call.context, k.flags.text("namespace"), text)] if k else []
        raise Failure("\n".join((text, *hints)), 2 if k and k.name == "diff" else 1)
    return 0


async def _parse(call: Call) -> Kubectl | None:
    """None after a help text was printed."""
    words = list(call.arguments)
    name, arguments = split_command([*words[1:], "--help"] if words[:1] == ["help"] else words)
    if subcommands(name) and arguments and not arguments[0].startswith("-") and not _looks_like_file(arguments[0]):
        raise _unknown_command(call.context, name, arguments[0])
    flags = _parse_flags(call.context, name, arguments)
    if name not in COMMANDS or flags.is_on("help"):
        call.out(_describe_command(call.context, name) if name in COMMANDS else _list_commands(call.context, name))
        return None
    if "--" not in COMMANDS[name].arguments:
        flags.words += flags.rest
    await _load_template(call, flags)
    k = Kubectl(call, name, flags)
    if flags.words and not COMMANDS[name].arguments:
        raise k.usage(f"unexpected arguments: [{' '.join(flags.words)}]")
    return k


def _looks_like_file(word: str) -> bool:
    return "." in word


def _unknown_command(context: Context, group: str, word: str) -> Error:
    listed = context.translate(Message("`kubectl help` lists the commands."))
    if (name := f"{group} {word}".lstrip()) in _ABSENT:
        return Error(Message(t"the command `kubectl {name}` is not available here: {listed}"))
    advice = suggest(context, word, subcommands(group)) or listed
    return Error(f"unknown command {quoted(word)} for {quoted(f'kubectl {group}'.rstrip())}\n{advice}")


def _parse_flags(context: Context, name: str, arguments: list[str]) -> Flags:
    declared = f"{COMMANDS[name].flags} {GLOBAL_FLAGS}" if name in COMMANDS else GLOBAL_FLAGS
    try:
        flags = parse_flags(declared, arguments)
    except FlagError as error:
        command = f"kubectl {name}".rstrip()
        usage = context.translate(Message(t"See '{command} --help' for usage."))
        if not error.unknown:
            raise Error(f"{error}\n{usage}") from None
        problem = context.translate(Message(t"the flag {error.unknown} is unknown or not available here"))
        advice = explain_flag(context, name, error.unknown) or suggest(context, error.unknown, long_names(declared))
        raise Error(f"{problem}\n{advice or usage}") from None
    if flags.words and name not in COMMANDS:
        raise _unknown_command(context, name, flags.words[0])
    return flags


async def _load_template(call: Call, flags: Flags) -> None:
    """Moves a template from `--template` or from a file into the value of `--output`."""
    form, _, template = flags.text("output", "go-template" if "template" in flags else "").partition("=")
    if "template" in form or "jsonpath" in form:
        template = flags.text("template") or template
    if template and form in ("go-template-file", "jsonpath-file", "custom-columns-file"):
        template = await read_file(call, template)
        if form == "custom-columns-file":
            headers, _, paths = template.partition("\n")
            template = ",".join(map(":".join, zip_longest(headers.split(), paths.split(), fillvalue="")))
    if template:
        flags.given["output"] = [f"{form.removesuffix('-file')}={template}"]


def _summarize(context: Context, name: str) -> str:
    return context.translate(COMMANDS[name].summary)


def _list_commands(context: Context, group: str) -> str:
    rows = [(f"kubectl {name}", _summarize(context, name)) for name in COMMANDS if name.startswith(group)]
    advice = context.translate(Message("Use `kubectl COMMAND --help` for its flags. Nothing else is available here."))
    return "\n".join((*aligned(rows), "", advice, ""))


def _describe_command(context: Context, name: str) -> str:
    command = COMMANDS[name]
    lines = [
        _summarize(context, name) + context.translate(Message(".\n\nUsage:")),
        f"  kubectl {name} {command.arguments}".rstrip() + " [flags]\n",
        context.translate(Message("Flags that are available here:")),
        *(f"  {each}" for each in spellings(f"{command.flags} {GLOBAL_FLAGS}")),
        "\n" + _list_commands(context, f"{name} ") if subcommands(name) else "",
    ]
    return "\n".join(lines)
