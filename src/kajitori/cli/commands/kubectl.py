"""`kajitori kubectl`."""

from pathlib import Path
from typing import Any

import click

from kajitori.cli.help import Command
from kajitori.cli.options.selection import selection
from kajitori.cli.options.shared import data_dir_option
from kajitori.cluster.datadir.locations import default_data_dir


def _complete(context: click.Context, _parameter: click.Parameter | None, typed: str) -> list[str]:
    data_dir = context.params.get("data_dir") or default_data_dir()
    from kajitori.cluster.host.kubectl import kubectl_completions

    return kubectl_completions(data_dir, (*(context.params.get("arguments") or ()), typed))


class _Verbatim(Command):
    """Passes on everything after a leading --data-dir or --name exactly as typed, including `--` and `--help`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        own = 0
        while own < len(args) and args[own].partition("=")[0] in ("--data-dir", "--name"):
            own += 1 if "=" in args[own] else 2
        return super().parse_args(ctx, [*args[:own], "--", *args[own:]])

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[Any]:
        """Click asks the command, not its argument, to complete an option."""
        from click.shell_completion import CompletionItem

        return [CompletionItem(word) for word in _complete(ctx, None, incomplete)]


@click.command(cls=_Verbatim, examples=("kajitori kubectl get pods --all-namespaces",))
@data_dir_option
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED, shell_complete=_complete)
def kubectl(data_dir: Path, arguments: tuple[str, ...]) -> None:
    """Run the bundled kubectl against the cluster.

    --data-dir and --name must come before kubectl's arguments.
    """
    from kajitori.cluster.host.kubectl import replace_with_kubectl

    replace_with_kubectl(data_dir, arguments, is_explicit=selection().is_explicit)
