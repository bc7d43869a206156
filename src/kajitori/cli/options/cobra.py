"""Rewrites a command line in the syntax of Go's cobra library, so that click reads it the same way."""

from collections.abc import Iterator
from itertools import islice

import click

_TRUE, _FALSE = ("1", "t", "true"), ("0", "f", "false")


def for_click(root: click.Group, arguments: list[str]) -> list[str]:
    """In cobra, flags may come before their command, `-n=a` means `-n a`, and switches take `=true` or `=false`."""
    switches = {"-h", "--help", *_switches(root)}
    command: click.Command = root
    path, rest, words = list[str](), list[str](), iter(arguments)
    for word in words:
        name, equals, value = word.partition("=")
        if word == "--":
            rest += [word, *words]
        elif isinstance(command, click.Group) and word in command.commands:
            command = command.commands[word]
            path.append(word)
        elif word == "help" and command is root:
            rest.append("--help")
        elif name in switches:
            rest += [] if value.lower() in _FALSE else [name if value.lower() in _TRUE else word]
        elif name.startswith("--") or (name.startswith("-") and len(name) == 2):
            rest += [name, value] if equals else [name, *islice(words, 1)]
        else:
            rest.append(word)
    return [*path, *rest]


def _switches(command: click.Command) -> Iterator[str]:
    for option in command.params:
        if isinstance(option, click.Option) and option.is_flag:
            yield from option.opts
    for below in command.commands.values() if isinstance(command, click.Group) else ():
        yield from _switches(below)
