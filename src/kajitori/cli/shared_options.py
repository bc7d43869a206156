"""Options that several commands have, and the checks of their values."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from kajitori.cli.interface import DISABLEABLE


def default_data_dir() -> Path:
    """`/var/lib/kajitori` for root, the XDG state folder for other users; KAJITORI_DATA_DIR takes precedence."""
    if configured := os.environ.get("KAJITORI_DATA_DIR"):
        return Path(configured)
    if os.geteuid() == 0:
        return Path("/var/lib/kajitori")
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(state) / "kajitori"


EXISTING_FILE = click.Path(path_type=Path, exists=True, dir_okay=False)


def _above() -> Path:
    """The parent command's value: `kajitori node --data-dir D add` means `kajitori node add --data-dir D`."""
    above = click.get_current_context().parent
    return above.params.get("data_dir") or default_data_dir() if above else default_data_dir()


def data_dir_option(function: Callable[..., Any]) -> Callable[..., Any]:
    return click.option(
        "--data-dir",
        type=click.Path(path_type=Path, file_okay=False, readable=False, resolve_path=True),
        default=_above,
        help="Where the cluster keeps everything. [default: /var/lib/kajitori for root]",
    )(function)


def output_option(function: Callable[..., Any]) -> Callable[..., Any]:
    return click.option(
        "-o",
        "--output",
        type=click.Choice(["text", "json"]),
        default="text",
        help="Output format, for people or for programs.",
        show_default=True,
    )(function)


def tunnel_option(function: Callable[..., Any]) -> Callable[..., Any]:
    return click.option(
        "--tunnel",
        type=click.Choice(["auto", "always", "never"]),
        help="Whether this machine sends packets for other machines' pods through a VXLAN tunnel; auto does so where a "
        "router is between them. [default: auto]",
    )(function)


def disable_option(help_text: str, *, default: frozenset[str] | None = None) -> Callable[[Callable[..., Any]], Any]:
    """`--disable` may be repeated; an empty value discards those before it."""

    def names(_: click.Context, parameter: click.Parameter, values: tuple[str, ...]) -> frozenset[str] | None:
        return _part_names(parameter, values) if values else default

    return click.option("--disable", multiple=True, callback=names, metavar="PART,...", help=help_text)


def _part_names(parameter: click.Parameter, values: tuple[str, ...]) -> frozenset[str]:
    names: frozenset[str] = frozenset()
    for value in values:
        names = names.union(filter(None, map(str.strip, value.split(",")))) if value else frozenset()
    if unknown := sorted(names - set(DISABLEABLE)):
        raise click.BadParameter(f"{', '.join(unknown)}: choose from {', '.join(DISABLEABLE)}", param=parameter)
    return names


def absolute(_context: click.Context, _parameter: click.Parameter, value: str | None) -> str | None:
    return str(Path(value).absolute()) if value else value


yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
