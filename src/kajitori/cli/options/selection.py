"""Selects the cluster on which a command acts, from --name, --data-dir, --kubeconfig and their variables."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

import click

from kajitori.app.commands.options import WhyOptions
from kajitori.cli.options.cluster_choice import Reason
from kajitori.cluster.datadir.locations import (
    default_data_dir,
    named_data_dir,
    reject_two_defaults,
)
from kajitori.kit.console import warn

_VARIABLE = "KAJITORI_NAME"
_CREATING = ("up", "restore")
"""These commands give a name to a directory if they get both."""
_COMMAND_WITHOUT_CLUSTER = re.compile(
    r"`kajitori (?:up|down|restart|restore|store|status|logs)\b(?![^`]*--(?:name|data-dir) )"
)
"""These commands act on a data directory of this machine, and take its option at their end."""


@dataclass(slots=True)
class Selection:
    """The options of a command and its parent: `kajitori node --name A add` means `node add --name A`."""

    name_option: str | None = None
    data_dir_option: Path | None = None
    name: str = ""
    """The name that applies, from the option or the variable."""
    data_dir: Path | None = None
    """The result, or None if the command acts on no data directory."""
    is_only_cluster: bool = False
    """Whether the cluster was taken because the user has no other, and kubectl does not use it."""

    @property
    def has_option(self) -> bool:
        return bool(self.name_option or self.data_dir_option)

    @property
    def is_explicit(self) -> bool:
        """Whether the user named the cluster. Then no other one may take its place."""
        return bool(self.name or self.data_dir_option)


def selection() -> Selection:
    found: Selection = click.get_current_context().meta.setdefault(__name__, Selection())
    return found


def note_name(_context: click.Context, _parameter: click.Parameter, name: str | None) -> None:
    if name is not None:
        selection().name_option = name


def select_cluster(context: click.Context, parameter: click.Parameter, given: Path | None) -> Path:
    """The callback of --data-dir. Options come before variables, and two options must agree."""
    if not context.resilient_parsing:
        reject_two_defaults()
    chosen = selection()
    given = chosen.data_dir_option = given or chosen.data_dir_option
    name = chosen.name_option if chosen.name_option is not None else os.environ.get(_VARIABLE) or None
    found = default_data_dir() if name is None else named_data_dir(name)
    creates = context.command.name in _CREATING
    if name and given not in (None, found) and (found.exists() or not creates):
        if chosen.name_option:
            raise click.UsageError(f"--name {name} means {found}, not {given}: omit --name or --data-dir", context)
        if creates:
            raise click.UsageError(
                f"{_VARIABLE}={name} means {found}, not {given}: unset it, or omit --data-dir", context
            )
        if not context.resilient_parsing:
            warn(f"{_VARIABLE}={name} is ignored, because --data-dir names another cluster")
        name = None
    chosen.name = name or ""
    if os.environ.get(_VARIABLE, name) != name:
        del os.environ[_VARIABLE]  # the processes of this cluster must not inherit another one's name
    is_named = chosen.is_explicit or os.environ.get("KAJITORI_DATA_DIR")
    # A subcommand makes its own choice, and may yet name a cluster.
    if not is_named and not context.resilient_parsing and context.invoked_subcommand is None:
        from kajitori.cli.options.unnamed_cluster import choose_unnamed  # slow to import

        choice = choose_unnamed(context.command_path.partition(" ")[2], context.params, found.resolve())
        found = choice.data_dir
        chosen.is_only_cluster = choice.reason is Reason.ONLY_CLUSTER
    data_dir: Path = parameter.type.convert(given or found, parameter, context)
    chosen.data_dir = data_dir
    return data_dir


def add_cluster_to_advice(message: str) -> str:
    """Add the option of the selected cluster to a message that advises a command without it.

    Typed as it stands, advice such as `kajitori down --purge` would act on the default cluster.
    """
    from kajitori.cluster.datadir.known_clusters import option_unless_default  # slow to import

    data_dir = selection().data_dir
    option = option_unless_default(data_dir).strip() if data_dir else ""
    # Some advice is for another machine, where the cluster can have another data directory.
    reminder = f"(commands on this machine need `{option}`)"
    # A message can quote the error of a child process, which has the reminder already.
    if not option or reminder in message or not _COMMAND_WITHOUT_CLUSTER.search(message):
        return message
    separator = "\n" if "\n" in message else " "
    return f"{message}{separator}{reminder}"


def select_access(
    data_dir: Path, kubeconfig: Path | None, context_name: str, user: str = "", namespace: str = ""
) -> WhyOptions:
    """For commands that work with any cluster. A cluster that the user named comes before $KUBECONFIG."""
    chosen = selection()
    if kubeconfig and kubeconfig.resolve().parent != data_dir:
        if chosen.name_option:
            raise click.UsageError("--name and --kubeconfig each select a cluster: omit one")
        if chosen.data_dir_option:
            warn("--data-dir is ignored, because --kubeconfig selects the cluster")
        chosen.data_dir = None
    is_explicit = chosen.has_option if context_name else chosen.is_explicit
    is_explicit = is_explicit or chosen.is_only_cluster
    return WhyOptions(data_dir, is_explicit, kubeconfig, context_name, user, namespace)
