"""`kajitori mcp`."""

from pathlib import Path

import click

from kajitori.cli.help import Command
from kajitori.cli.options.selection import select_access
from kajitori.cli.options.shared import data_dir_option, user_kubeconfig_options


@click.command(cls=Command, examples=("kajitori mcp --context staging    # as the command of an MCP server",))
@user_kubeconfig_options
@data_dir_option
def mcp(*, kubeconfig: Path | None, context_name: str, user: str, data_dir: Path) -> None:
    """Offer why and history to a coding assistant.

    This is a read-only MCP server on standard input and output. It needs kajitori[mcp].
    """
    from kajitori.app.commands.mcp import serve_mcp

    serve_mcp(select_access(data_dir, kubeconfig, context_name, user))
