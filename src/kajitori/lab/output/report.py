"""report.html: one file without scripts or external resources."""

import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from html import escape
from numbers import Number
from pathlib import PurePath

from kajitori.api.objects.gpus import GPU_MILLI, WHOLE
from kajitori.api.objects.pods import amounts
from kajitori.kit.version import VERSION
from kajitori.lab.inputs.engines import REQUESTS, TITLES
from kajitori.lab.inputs.experiment import REAL, Experiment
from kajitori.lab.inputs.sweeps import described
from kajitori.lab.output.figures import unknown_choices
from kajitori.lab.output.plots import Figure
from kajitori.lab.output.run_result import RunFailure, warnings_of
from kajitori.lab.output.summaries import Points, Summary, summaries
from kajitori.lab.output.tables import ByPolicy, Table, as_latex, merged
from kajitori.sim.demand.requests.balancing import CALLER, SHARED

_SCOPES = {SHARED: "shared by all callers", CALLER: "one for each caller"}
_LISTED_MAX = 200
_COLUMNS_MAX = 9
_STYLE = """
body { font: 15px/1.5 Georgia, "Times New Roman", serif; color: #111; background: #fff; max-width: 1040px;
  margin: 2rem auto; padding: 0 1.2rem }
h1 { font-size: 1.7rem; margin-bottom: .3rem } h2 { font-size: 1.2rem; margin-top: 2rem; break-after: avoid }
.scroll, pre { overflow-x: auto } pre { background: #f5f5f5; padding: .8rem; font-size: 12px }
table { border-collapse: collapse; border-block: 1.5px solid; font: 13px/1.4 Helvetica, Arial, sans-serif; width: 100% }
thead { border-bottom: 1px solid } th, td { padding: .35rem .5rem; text-align: right; vertical-align: bottom }
td { white-space: pre; font-variant-numeric: tabular-nums }
th:first-child, th[scope=row] { text-align: left; white-space: nowrap }
.figures { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 330px), 1fr)); gap: 1.6rem 2.4rem }
@media (min-width: 760px) { .figures { grid-template-columns: 1fr 1fr } }
figure { margin: 0; break-inside: avoid; align-self: start } figure > svg { width: min(100%, 440px); height: auto }
figcaption, .note { font-size: 13px; color: #333 } .problem { border-left: 4px solid #d55e00; padding: .1rem 1rem }
dl { display: grid; grid-template-columns: max-content 1fr; gap: .2rem 1.2rem } dt { font-weight: bold }
dd { margin: 0; overflow-wrap: anywhere } @media print { details { display: none } body { margin: 0 } }
"""
_DEFINITIONS = {
    "Allocated": "The requests of running pods after the last arrival, as a share of capacity.",
    "Utilization": "The same share, averaged over the run. Pods use what they request.",
    "Fragmentation": "The free capacity that a pod drawn from the workload cannot use, as a share "
    "of all capacity, averaged over the run. For GPUs it is the measure of Weng et al. (USENIX ATC 2023), over the "
    "most common requests that cover 95 % of the pods.",
    "Nodes in use": "Nodes that run at least one pod, averaged over the run.",
    "Wait": "The time from submission to binding. Unscheduled pods are counted apart. A restarted pod is a new pod.",
    "Completion": "The time from a job's first submission to its success, with all its restarts. The bounded slowdown "
    "divides it by the run time, or by 10 s if that is more. Unfinished jobs are counted apart.",
    "Lost work": "The share of the allocated time that went into repeated work and restart costs.",
    "Fairness": "Jain's index over the groups in the fairness figure: 1 if all are served equally.",
}


_OF_SERVICES = {
    "Requests": "Those from outside the cluster, from end to end. Each counts once, when it ends.",
    "Late": "Requests that were served, but took longer than their service's SLO, as a share of all that ended.",
    "Failed": "Requests that found no endpoint, met a full queue, a lost pod, a timeout, an error or a circuit "
    "breaker, or whose call failed.",
    "Unanswered": "Requests that had no response at the end and were older than the SLO. They count as violations.",
    "Latency": "The response time of the requests that were served: waiting, CPU time, calls and retries.",
    "Pod hours": "The time that the services' pods had a node, also while they were starting.",
    "Scalings": "How often the number of replicas changed.",
}


def tables_html(points: Points) -> str:
    return "".join(_table_html(number, each) for number, each in enumerate(summaries(points), 1))


def _grid_html(table: Table, keys: int) -> str:
    header, *rows = ([escape(cell) for cell in row] for row in table)
    names = ("".join(f'<th scope="row">{cell}</th>' for cell in row[:keys]) for row in rows)
    cells = ("".join(f"<td>{cell}</td>" for cell in row[keys:]) for row in rows)
    body = "".join(f"<tr>{name}{rest}</tr>" for name, rest in zip(names, cells, strict=True))
    titles = "".join(f'<th scope="col">{title}</th>' for title in header)
    return f'<div class="scroll"><table><thead><tr>{titles}</tr></thead><tbody>{body}</tbody></table></div>'


def _table_html(number: int, summary: Summary) -> str:
    """A wide table continues below, so that its last columns are not off the page."""
    table, keys = summary.table, summary.keys
    count = max(1, len(table[0]) - keys)
    width = math.ceil(count / math.ceil(count / _COLUMNS_MAX))
    parts = ([[*row[:keys], *row[at : at + width]] for row in table] for at in range(keys, keys + count, width))
    return "<br>".join(_grid_html(part, keys) for part in parts) + (
        f'<p class="note"><b>Table {number}.</b> {escape(summary.caption)}</p>'
        f"<details><summary>Table {number} in LaTeX</summary><pre>{escape(as_latex(summary.table))}</pre></details><br>"
    )


def figures_html(figures: Sequence[Figure]) -> str:
    """The figures in which nothing happens come last, folded."""
    ordered = sorted(figures, key=lambda each: each.is_flat)
    parts = [
        f'<figure id="{each.name}">{each.svg}<figcaption><b>Figure {number}. {escape(each.title)}.</b> '
        f"{escape(each.caption)}</figcaption></figure>"
        for number, each in enumerate(ordered, 1)
    ]
    flat = [each.title for each in ordered if each.is_flat]
    shown, folded = ("".join(each) for each in (parts[: len(parts) - len(flat)], parts[len(parts) - len(flat) :]))
    summary = f"<summary>Figures without a result: {escape('; '.join(flat))}</summary>"
    return f'<div class="figures">{shown}</div>' + (
        f'<details>{summary}<div class="figures">{folded}</div></details>' if flat else ""
    )


def report_html(
    experiment: Experiment, points: Points, failures: Sequence[RunFailure], figures: Sequence[Figure]
) -> str:
    """`points` has the experiment itself, or the points of its sweep."""
    parts = [f"<h1>{escape(experiment.name)}</h1><p>{escape(experiment.description)}</p>"]
    runs = merged(each for _, each in points)
    finished, total = sum(map(len, runs.values())), experiment.run_count
    if finished < total:
        lines = "".join(f"<li>{escape(f'{each.policy}, seed {each.seed}: {each.message}')}</li>" for each in failures)
        parts.append(
            f'<div class="problem"><p><b>Only {finished} of {total} runs finished.</b></p><ul>{lines}</ul></div>'
        )
    warnings = warnings_of(run for each in runs.values() for run in each)
    if notes := [*warnings, *experiment.notes, *(unknown_choices(runs, experiment) if runs else ())]:
        parts.append(f'<div class="problem"><ul>{"".join(f"<li>{escape(note)}</li>" for note in notes)}</ul></div>')
    if runs:
        bands = (
            "" if experiment.points else '<p class="note">A line is the mean over seeds, and its band their range.</p>'
        )
        parts += [f"<h2>Results</h2>{tables_html(points)}", f"<h2>Figures</h2>{bands}{figures_html(figures)}"]
    if experiment.points:
        numbers = (n for n, point in enumerate(experiment.points, 1) if any(point is each for each, _ in points))
        links = (
            f'<li value="{number}"><a href="points/{number}/report.html">{escape(described(point.parameters))}</a></li>'
            for number, (point, _) in zip(numbers, points, strict=True)
        )
        parts.append(f"<h2>Reports of the points</h2><ol>{''.join(links)}</ol>")
    parts.append(f"<h2>Setup</h2>{_definition_list(_setup(experiment, runs))}")
    if experiment.text:
        parts.append(f"<pre>{escape(experiment.text)}</pre>")
    if experiment.given:
        lines = "\n".join(f"{name}: {_format_value(value)}" for name, value in experiment.given.items())
        note = "<p>In this run, these values replaced those of the file:</p>" if experiment.text else ""
        parts.append(f"{note}<pre>{escape(lines)}</pre>")
    has_jobs = len(experiment.services) < len(experiment.sources)
    definitions = (_OF_SERVICES if experiment.services else {}) | (_DEFINITIONS if has_jobs else {})
    parts.append(f"<h2>Metrics</h2>{_definition_list(definitions)}")
    return (
        '<!doctype html><html lang="en"><head><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        f"<title>{escape(experiment.name)}</title><style>{_STYLE}</style></head><body>\n"
        + "\n".join(parts)
        + "\n</body></html>\n"
    )


def _definition_list(entries: dict[str, str]) -> str:
    return f"<dl>{''.join(f'<dt>{escape(term)}</dt><dd>{escape(text)}</dd>' for term, text in entries.items())}</dl>"


def _format_value(value: object) -> str:
    """The value as in an experiment file. Functions and plugins appear by name, without their address."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{name}: {_format_value(each)}" for name, each in value.items()) + "}"
    if isinstance(value, list | tuple | range):
        rest = [f"and {len(value) - _LISTED_MAX} more"] if len(value) > _LISTED_MAX else []
        return "[" + ", ".join([*map(_format_value, value[:_LISTED_MAX]), *rest]) + "]"
    if isinstance(value, str | Number | PurePath | None):
        return str(value)
    return getattr(value, "__name__", type(value).__name__)


def _balancing(experiment: Experiment) -> dict[str, str]:
    """The rules of each policy with their scope, which can change a result as much as the rule does."""
    policies: defaultdict[str, list[str]] = defaultdict(list)
    for point in (experiment.points or [experiment]) if experiment.engine == REQUESTS else ():
        for policy in point.policies:
            services: defaultdict[str, list[str]] = defaultdict(list)
            for name, traffic in policy.traffic(point.services).items():
                kept = ", per connection" if traffic.balance.connections else ""
                services[f"{traffic.balance.name}{kept}, {_SCOPES[traffic.balance.scope]}"].append(name)
            for rule, names in services.items():
                policies[policy.name].append(rule if len(services) == 1 else f"{rule} ({', '.join(names)})")
    return {f"Balancing with {policy}": "; ".join(dict.fromkeys(rules)) for policy, rules in policies.items()}


def _setup(experiment: Experiment, runs: ByPolicy) -> dict[str, str]:
    total: Counter[str] = Counter()
    for node in experiment.nodes:
        total.update(amounts(node.capacity))
    gpus = f", {total[GPU_MILLI] / WHOLE:,g} GPUs" if total[GPU_MILLI] else ""
    memory = f"{total['memory'] / 2**30:,.0f} GiB of memory"
    counts = sorted({int(run.metrics["pods"]) for each in runs.values() for run in each}) or [0]
    ties = "the first node" if experiment.tie_break == "first" else "a random node, by seed and pod name"
    at = f" (with {described(experiment.parameters)})" if experiment.parameters else ""
    return {
        "Cluster": f"{len(experiment.nodes):,} nodes, {total['cpu'] / 1000:,.0f} CPUs, {memory}{gpus}{at}",
        "Pods per run": " to ".join(f"{count:,}" for count in sorted({counts[0], counts[-1]})),
        "Policies": ", ".join(policy.name for policy in experiment.policies),
        "Seeds": ", ".join(map(str, experiment.seeds)),
        "Ties go to": ties,
        "Simulator": f"Kajitori {VERSION}, {experiment.mode} mode{'' if experiment.mode == REAL else ', virtual time'}",
        **({"Engine": TITLES[experiment.engine]} if experiment.services else {}),
        **_balancing(experiment),
        **{
            f"Input {number}": f"{name} (SHA-256 {digest})"
            for number, (name, digest) in enumerate(experiment.inputs.items(), 1)
        },
    }
