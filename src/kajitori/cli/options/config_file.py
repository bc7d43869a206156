"""`up --config FILE`: a YAML mapping from option names to values. Options on the command line take precedence."""

import difflib
from pathlib import Path
from typing import Any

import click

from kajitori.api.yaml_documents import YamlError, load_yaml_documents, repeated_keys
from kajitori.app.flags.number_or_file import NumberOrFile
from kajitori.app.flags.table import FileName
from kajitori.cluster.datadir.node_options import with_absolute_path
from kajitori.kit.encodings import NotText, read_text
from kajitori.kit.errors import CommandError


def read_config(file: Path, context: click.Context) -> dict[str, Any]:
    """The file's values by parameter name, for the context's `default_map`. Raises CommandError."""
    options = {
        name.removeprefix("--"): option
        for option in context.command.params
        if isinstance(option, click.Option) and (option.expose_value or option.opts in (["--name"], ["--data-dir"]))
        for name in option.opts
        if name.startswith("--")
    }
    values: dict[str, Any] = {}
    for key, value in _document(file).items():
        if (option := options.get(key)) is None:
            close = difflib.get_close_matches(key, options, n=1)
            fix = f"did you mean `{close[0]}`?" if close else "the keys are the options in `kajitori up --help-all`"
            raise CommandError(f"{file}: {key}: unknown option; {fix}")
        if option.name in values:
            raise CommandError(f"{file}: {key}: the option is already set under its other name; remove one of them")
        try:
            values[str(option.name)] = _converted(option, value, file.parent, context)
        except click.BadParameter as error:
            raise CommandError(f"{file}: {key}: {error.message}") from error
    return values


def _document(file: Path) -> dict[str, Any]:
    try:
        text = read_text(file)
        documents, repeated = load_yaml_documents(text), repeated_keys(text.encode())
    except NotText as error:
        raise CommandError(f"{file}: {error}") from error
    except YamlError as error:
        raise CommandError(f"{file}: invalid YAML: {error}") from error
    if repeated:
        raise CommandError(f"{file}: {repeated[0]}; use a list for an option that is repeatable")
    if len(documents) > 1 or not all(isinstance(document, dict) for document in documents):
        raise CommandError(f"{file}: must contain one YAML mapping of option names to values, such as `nodes: 3`")
    return documents[0] if documents else {}


def _converted(option: click.Option, value: Any, directory: Path, context: click.Context) -> Any:
    if isinstance(value, dict) and option.multiple:  # such as feature-gates
        value = [f"{name}={_text(item)}" for name, item in value.items()]
    texts = ([_text(item) for item in value] or [""]) if isinstance(value, list) and option.multiple else [_text(value)]
    if isinstance(option.type, FileName | click.Path) or (
        isinstance(option.type, NumberOrFile) and not texts[0].isdigit()
    ):
        texts = [text if text in ("", "-") else str(directory / Path(text).expanduser()) for text in texts]
    texts = [with_absolute_path(str(option.name), text, directory) for text in texts]
    converted = [option.type.convert(text, option, context) for text in texts]
    return converted if option.multiple else converted[0]


def _text(value: Any) -> str:
    if value is None:
        raise click.BadParameter('has no value; write "" to remove a stored value')
    if isinstance(value, list | dict):
        raise click.BadParameter("must be a single value, not a list or a mapping")
    return str(value).lower() if isinstance(value, bool) else str(value)
