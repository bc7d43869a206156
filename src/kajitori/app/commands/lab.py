"""Runs `kajitori lab run`, `kajitori lab calibrate` and `kajitori lab snapshot`."""

import signal
from collections import Counter
from pathlib import Path

from kajitori import lab
from kajitori.api.meta import Object
from kajitori.api.yaml_documents import dump_readable_yaml, dump_yaml
from kajitori.app.commands.options import LabOptions, WhyOptions
from kajitori.app.commands.why import query_cluster
from kajitori.client.interface import Client
from kajitori.client.paging import list_all
from kajitori.cluster.reports import LabOutcome
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.terminal import printable
from kajitori.lab.calibration.procedure import SavedRun, calibrate
from kajitori.lab.inputs.snapshot import KINDS, reduced
from kajitori.lab.output.tables import as_text


def run_experiment(options: LabOptions) -> LabOutcome:
    """SIGTERM interrupts the experiment as Ctrl-C does. Raises CommandError."""
    previous = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        results = lab.run(
            options.experiment,
            out=options.out,
            jobs=options.jobs,
            nodes_file=options.nodes_file,
            pods_file=options.pods_file,
            policies=options.policies or None,
            seeds=options.seeds,
            mode=options.mode,
            engine=options.engine,
            pdf=options.pdf,
        )
    except lab.BadConfiguration as error:
        raise CommandError(str(error)) from error
    except OSError as error:
        raise CommandError(f"cannot write results to {options.out}: {error.strerror}: choose another --out") from error
    finally:
        signal.signal(signal.SIGTERM, previous)
    first = {failure.policy: failure for failure in reversed(results.failures)}
    return LabOutcome(
        table=repr(results),
        finished=len(results.summary),
        total=results.experiment.run_count,
        failures=[f"policy {each.policy}, seed {each.seed}: {each.message}" for each in reversed(first.values())],
        interrupted=results.interrupted,
    )


def save_calibration(experiment: Path, light: tuple[float, Path], saturated: tuple[float, Path], out: Path) -> str:
    """Returns the table of the costs, with its notes. Each run is a rate and a file. Raises CommandError."""
    try:
        calibration = calibrate(experiment, SavedRun(*light), SavedRun(*saturated))
    except lab.BadConfiguration as error:
        raise CommandError(str(error)) from error
    try:
        replace_file(out, dump_readable_yaml(calibration.document), mode=0o644)
    except OSError as error:
        raise CommandError(f"cannot write {out}: {error.strerror}: choose another --out") from error
    notes = list(calibration.notes)
    if calibration.has_other_files and not out.parent.samefile(experiment.parent):
        notes.append(f"paths are relative to the experiment file: move {out} to the directory of {experiment}")
    lines = [as_text(calibration.table), *(printable(f"note: {note}") for note in notes)]
    return "\n".join(lines)


def save_snapshot(access: WhyOptions, out: Path) -> Counter[str]:
    """Returns the number of saved objects by kind. Raises CommandError."""
    objects = query_cluster(access, lambda client, _: _read(client))
    replace_file(out, b"---\n".join(map(dump_yaml, objects)))
    return Counter(obj["kind"] for obj in objects)


async def _read(client: Client) -> list[Object]:
    objects: list[Object] = []
    for resource in KINDS:
        objects += filter(None, map(reduced, await list_all(client, resource)))
    return objects
