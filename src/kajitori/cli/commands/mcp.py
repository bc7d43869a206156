"""`kajitori mcp`."""

import click

from kajitori.app.commands.options import WhyOptions
from kajitori.cli.help import Command
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target
from kajitori.cli.options.shared import cluster_options, user_kubeconfig_options


@click.command(cls=Command, examples=("kajitori mcp --context staging    # as the command of an MCP server",))
@user_kubeconfig_options
@cluster_options
def mcp(
    *,
    user: str,
) -> None:
    """Offer why and history to a coding assistant.

    This is a read-only MCP server on standard input and output. It needs kajitori[mcp].
    """
    from kajitori.app.commands.mcp import serve_mcp

    serve_mcp(WhyOptions(find_target(Use.READS, needs_data_dir=False), user))
