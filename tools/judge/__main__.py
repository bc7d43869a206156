"""Deploys an application with one generated mistake at a time, and scores the first finding of `kajitori why`.

The cluster of $KUBECONFIG must have the images. Exits with 0 if the first --why names 9 in 10 breaking mistakes, states
no wrong cause as certain, and finds nothing after a cold start, a rolling update or a repair."""

import argparse
import json
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from kajitori.api.meta import Object
from tools.judge.mistakes import Mistake, draw_mistakes
from tools.judge.score import Grade, grade_findings
from tools.judge.trial import Bench, Rejected, TrialError

_GOAL = 0.9


@dataclass(slots=True)
class _Results:
    """Each row is about one breaking mistake, and has an entry for each command."""

    grades: list[list[Grade]] = field(default_factory=list)
    after_repairs: list[list[int]] = field(default_factory=list)
    """The number of findings once the application works again."""


def _parse_options(argv: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run judge", description=__doc__)
    add = parser.add_argument
    add("manifests", nargs="+", type=Path, help="files with the objects of one namespace")
    add("--check", required=True, help="a shell command that exits with 0 if the application in $NAMESPACE works")
    add("--entry", action="append", default=[], help="a Service whose name and port the check relies on")
    add("--why", action="append", help="a command to score; repeat it to compare versions (default: kajitori why)")
    add("--seed", type=int, default=1)
    add("--mistakes", type=int, default=40, help="start no further trial after this many breaking mistakes")
    add("--only", default="", help="try only the mistakes whose description contains this text")
    add("--jobs", type=int, default=4, help="the number of trials that overlap")
    add("--patience", type=float, default=65, help="the seconds without progress after which an application is broken")
    add("--no-healthy", action="store_true", help="skip the trial without a mistake")
    add("--no-repairs", action="store_true", help="do not repair a mistake and scan again")
    add("--record", type=Path, help="a directory for the findings of each breaking mistake")
    options = parser.parse_args(argv)
    options.why = options.why or ["kajitori why"]
    return options


def _judge_healthy(bench: Bench, objects: list[Object], commands: list[str]) -> bool:
    """Returns whether the first command finds nothing after a cold start, a rolling update and the loss of all pods."""
    with bench.start_cold(objects) as namespace:
        counts = [_count_false_findings(bench, namespace, commands, "cold start")]
        bench.roll_out(namespace)
        counts.append(_count_false_findings(bench, namespace, commands, "rolling update"))
        bench.replace_pods(namespace)
        counts.append(_count_false_findings(bench, namespace, commands, "all pods replaced"))
    return not any(each[0] for each in counts)


def _count_false_findings(bench: Bench, namespace: str, commands: list[str], moment: str) -> list[int]:
    if not bench.wait_until_settled(namespace):
        raise TrialError(f"{moment}: the check fails: correct it, load the images, or raise --patience")
    counts = []
    for why in commands:
        messages = [each["message"] for each in bench.scan(why, namespace)]
        print(f"{moment}: {len(messages)} findings of {why}", *messages, sep="\n  ", flush=True)
        counts.append(len(messages))
    return counts


def _judge_mistakes(bench: Bench, objects: list[Object], options: argparse.Namespace) -> _Results:
    results = _Results()

    def try_repair(namespace: str, mistake: Mistake) -> None:
        try:
            bench.repair(namespace, mistake)
            results.after_repairs.append(_count_false_findings(bench, namespace, options.why, f"repaired {mistake}"))
        except TrialError as error:
            print(f"{mistake}: NOT REPAIRED: {error}", flush=True)

    def try_mistake(mistake: Mistake) -> None:
        if len(results.grades) >= options.mistakes or options.only not in str(mistake):
            return
        try:
            with bench.deploy(mistake.apply(objects)) as namespace:
                scans = bench.scan_if_broken(options.why, namespace)
                if scans and not options.no_repairs:
                    try_repair(namespace, mistake)
        except Rejected:
            print(f"{mistake}: rejected by the API server", flush=True)
            return
        except TrialError as error:
            print(f"{mistake}: NOT TRIED: {error}", flush=True)
            return
        if not scans:
            print(f"{mistake}: harmless", flush=True)
            return
        grades = [grade_findings(each, mistake) for each in scans]
        results.grades.append(grades)
        print(f"{mistake}: {' | '.join(map(str, grades))}", flush=True)
        if options.record:
            options.record.mkdir(parents=True, exist_ok=True)
            record = {"mistake": str(mistake), "grades": list(map(str, grades)), "findings": scans}
            (options.record / f"{namespace}.json").write_text(json.dumps(record, indent=1))

    with ThreadPoolExecutor(options.jobs) as pool:
        list(pool.map(try_mistake, draw_mistakes(objects, options.seed, options.entry)))
    return results


def _report_score(why: str, index: int, results: _Results) -> bool:
    """Prints the score of one command, and returns whether it meets the goal."""
    grades = [each[index] for each in results.grades]
    noisy = sum(bool(each[index]) for each in results.after_repairs)
    named = sum(each.is_named_first for each in grades)
    wrong = sum(each.has_wrong_cause for each in grades)
    print(f"{why}: {named} of {len(grades)} named first, {wrong} with a wrong certain cause")
    print(f"{why}: findings after {noisy} of {len(results.after_repairs)} repairs")
    return named >= _GOAL * len(grades) and wrong == noisy == 0


def main(argv: Sequence[str]) -> int:
    options = _parse_options(argv)
    bench = Bench(os.environ, options.check, options.patience)
    try:
        documents = (each for path in options.manifests for each in yaml.safe_load_all(path.read_text()))
        objects = [each for each in documents if each and each["kind"] != "Namespace"]
        is_quiet = options.no_healthy or _judge_healthy(bench, objects, options.why)
        results = _judge_mistakes(bench, objects, options)
        if options.mistakes and not results.grades:
            raise TrialError("no mistake made the check fail, so there is nothing to score")
    except (OSError, yaml.YAMLError, TrialError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    verdicts = [_report_score(why, index, results) for index, why in enumerate(options.why)]
    return 0 if is_quiet and verdicts[0] else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
