"""Reports options that are given several times although they take one value. The last value wins, as upstream."""

import copy
from collections.abc import Iterator, Mapping
from typing import Any

import click

from kajitori.kit.console import warn


def warn_of_repeated_options(root: click.Command, args: list[str], context: click.Context) -> None:
    """Check the command line for all commands below `root`, however they are declared."""
    for name in dict.fromkeys(_overridden(root, args, context, {})):
        # Values are not printed, because they may be secrets.
        warn(f"{name} is given more than once; only the last value is used")


def _overridden(
    command: click.Command, args: list[str], parent: click.Context, above: Mapping[str, list[Any]]
) -> Iterator[str]:
    """The options with several different values. `above` has the values that the parent commands got."""
    single = [each for each in command.params if isinstance(each, click.Option) and not (each.multiple or each.count)]
    collecting = copy.copy(command)
    collecting.params = [_collecting(each) if each in single else each for each in command.params]
    context = click.Context(collecting, parent, resilient_parsing=True, **command.context_settings)
    parsed, rest, _ = collecting.make_parser(context).parse_args(list(args))
    values = dict(above)
    for option in single:
        name = option.name or ""
        if isinstance(given := parsed.get(name), list):
            values[name] = [*values.get(name, ()), *given]
            if any(value != given[-1] for value in values[name]):
                yield max(option.opts, key=len)
    if isinstance(command, click.Group) and rest and rest[0] in command.commands:
        yield from _overridden(command.commands[rest[0]], rest[1:], context, values)


def _collecting(option: click.Option) -> click.Option:
    found = copy.copy(option)
    found.multiple = True
    return found
