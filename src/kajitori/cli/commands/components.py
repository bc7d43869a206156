"""The commands that run one component in the foreground. The supervisor starts its processes with them."""

from collections.abc import Collection
from typing import Any

import click

from kajitori.cli.help import Command
from kajitori.cli.interface import Application, ComponentOptions
from kajitori.cli.options.apiserver import APISERVER
from kajitori.cli.options.cluster import CLUSTER, sections
from kajitori.cli.options.controllers import CONTROLLERS
from kajitori.cli.options.scheduler import SCHEDULER
from kajitori.cli.options.shared import EXISTING_FILE, data_dir_option
from kajitori.cli.options.table import OptionTable, OwnOptions

_OWN = OwnOptions({"Options": [option for option in sections()[CLUSTER] if option.name in ("disable", "log-level")]})


def component_command(
    name: str, help_text: str, table: OptionTable | None = None, unused: Collection[str] = (), **more: Any
) -> Command:
    """The command that runs a component. It accepts the `unused` options, as earlier versions did, but hides them."""

    @click.command(name, cls=Command, help=help_text, **more)
    @data_dir_option
    @click.option("--kubeconfig", type=EXISTING_FILE, help="Kubeconfig of another cluster to connect to.")
    @click.option("--node", default="", metavar="NAME", help="Name of the node to run.")
    @click.pass_obj
    def command(application: Application, /, **options: Any) -> None:
        given: dict[str, Any] = _OWN.take(options) | (table.take(options) if table else {})
        given["disable"] = frozenset(given.get("disable", ()))
        application.run_component(name, ComponentOptions(**options, **given))

    _OWN.add_to(command)
    if table is not None:
        table.add_to(command)
    for option in command.params:
        if isinstance(option, click.Option) and option.name in unused:
            option.hidden = True
    return command


def _with_leader_election(command: Command, scheduler_config: str) -> Command:
    command.params += [
        click.Option(
            [scheduler_config, "scheduler_config"], type=EXISTING_FILE, help="KubeSchedulerConfiguration file."
        ),
        click.Option(["--master"], default="", metavar="URL", help="API server address, overriding the kubeconfig's."),
        click.Option(
            ["--leader-elect"],
            type=click.BOOL,
            is_flag=False,
            flag_value="true",
            default=None,
            metavar="BOOL",
            help="Use leader election. [default: true with --kubeconfig or etcd]",
        ),
    ]
    return command


apiserver = component_command("apiserver", "Run only the API server.", APISERVER, ("node", "kubeconfig", "disable"))
controllers = _with_leader_election(
    component_command(
        "controllers",
        "Run only the controller manager and the scheduler.",
        CONTROLLERS,
        ("node",),
        examples=("kajitori controllers --kubeconfig admin.conf --disable scheduler",),
    ),
    "--scheduler-config",
)
scheduler = _with_leader_election(
    component_command(
        "scheduler",
        "Run only the scheduler.",
        SCHEDULER,
        ("node", "disable"),
        examples=("kajitori scheduler --kubeconfig admin.conf --config scheduler.yaml",),
    ),
    "--config",
)
simulator = component_command("simulator", "Run the simulated nodes.", hidden=True)
etcd = component_command("etcd", "Run this server's etcd member.", hidden=True)
switch = component_command("switch", "Run the local API load balancer.", hidden=True)
