"""`kajitori lab`."""

import shlex
from pathlib import Path
from typing import Any

import click

from kajitori.app.commands.options import LabOptions, WhyOptions
from kajitori.cli.help import Group
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target
from kajitori.cli.options.shared import EXISTING_FILE, NEW_FILE, cluster_options, kubeconfig_options
from kajitori.kit.errors import CommandError

_RATE = click.FloatRange(1, 50_000)


@click.group(
    cls=Group,
    examples=(
        "kajitori lab run examples/lab/packing-vs-spreading.yaml --out results",
        "kajitori lab calibrate shop.yaml --light 30 light.txt --saturated 140 saturated.txt --out calibrated.yaml",
        "kajitori lab snapshot --out cluster.yaml",
    ),
)
def lab() -> None:
    """Compare scheduling and autoscaling policies in virtual time."""


@lab.command()
@click.argument("experiment", type=EXISTING_FILE)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Directory for summary.csv, report.html and per-pod results. [default: print only the table]",
)
@click.option("--pdf", is_flag=True, help="Also write each figure as PDF. Needs --out and kajitori[lab].")
@click.option("--nodes-file", type=EXISTING_FILE, help="File that replaces the experiment's node list.")
@click.option("--pods-file", type=EXISTING_FILE, help="File that replaces the experiment's trace.")
@click.option("--policy", "policies", multiple=True, metavar="NAME", help="Run only this policy. Can be repeated.")
@click.option("--seeds", metavar="SEEDS", help="Seeds, such as 1,2,3 or 42-51. [default: those of the experiment]")
@click.option(
    "--mode",
    type=click.Choice(["fast", "full", "real"]),
    metavar="fast|full|real",
    help="The scheduler alone, the whole control plane, or also real containers. [default: that of the experiment]",
)
@click.option(
    "--engine",
    type=click.Choice(["auto", "requests", "formulas"]),
    metavar="auto|requests|formulas",
    help="Simulate each request of the services, or only their rates. [default: that of the experiment]",
)
@click.option(
    "-j",
    "--jobs",
    type=click.IntRange(1, 1024),
    help="Number of parallel runs. [default: one per core; 1 in the real mode]",
)
def run(**options: Any) -> None:
    """Run every policy of an experiment with every seed.

    EXPERIMENT is a YAML file with nodes, a workload, policies and seeds. No cluster is needed. The exit code is 1 if a
    run failed, and 130 after Ctrl-C; finished runs are kept in both cases.
    """
    given = LabOptions(**options)
    if given.pdf and not given.out:
        raise click.UsageError("--pdf needs a directory for the figures: add --out DIR")
    from kajitori.app.commands.lab import run_experiment

    outcome = run_experiment(given)
    if outcome.finished:
        click.echo(outcome.table)
        if given.out:
            click.echo(f"\nReport: {given.out / 'report.html'}\nSummary: {given.out / 'summary.csv'}")
    if outcome.interrupted:
        click.echo(f"kajitori: interrupted after {outcome.finished} of {outcome.total} runs", err=True)
        raise click.Abort
    if outcome.failures:
        failed = outcome.total - outcome.finished
        raise CommandError("\n  ".join([f"{failed} of {outcome.total} runs failed:", *outcome.failures]))


@lab.command()
@click.argument("experiment", type=EXISTING_FILE)
@click.option(
    "--light",
    type=(_RATE, EXISTING_FILE),
    required=True,
    metavar="RATE FILE",
    help="Requests per second of a light run, and its saved output of `kubectl top pods`.",
)
@click.option(
    "--saturated",
    type=(_RATE, EXISTING_FILE),
    required=True,
    metavar="RATE FILE",
    help="The same for a run in which more users no longer raise the rate.",
)
@click.option("--out", type=NEW_FILE, required=True, help="YAML file for the calibrated experiment.")
def calibrate(experiment: Path, light: tuple[float, Path], saturated: tuple[float, Path], out: Path) -> None:
    """Find the CPU costs of each service from two runs of the real application.

    EXPERIMENT describes the services, their CPU limits and their calls. Its copy in --out gets the cpuPerRequest and
    cpuPerWakeup that explain both runs. No cluster is needed.
    """
    light_rate, light_file = light
    saturated_rate, saturated_file = saturated
    if not light_rate < saturated_rate:
        raise click.UsageError("the rate of --light must be lower than that of --saturated")
    if out.exists() and any(map(out.samefile, (experiment, light_file, saturated_file))):
        raise click.UsageError(f"--out {out} is one of the inputs: choose another file")
    from kajitori.app.commands.lab import save_calibration

    click.echo(save_calibration(experiment, light, saturated, out))
    click.echo(f"\nSaved the experiment with these costs. Next, run:\n  kajitori lab run {shlex.quote(str(out))}")


@lab.command()
@cluster_options
@click.option("--out", type=NEW_FILE, required=True, help="YAML file to write.")
@kubeconfig_options
def snapshot(out: Path) -> None:
    """Save a cluster's nodes and pods as the starting state of an experiment.

    Only the fields that affect scheduling are saved: no Secrets, environment variables or commands.
    """
    from kajitori.app.commands.lab import save_snapshot

    counts = save_snapshot(WhyOptions(find_target(Use.READS, needs_data_dir=False)), out)
    click.echo(f"Saved {counts['Node']} nodes and {counts['Pod']} pods. In an experiment, write `snapshot: {out}`.")
