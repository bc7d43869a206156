"""report.html: one file without scripts or external resources."""

from collections import Counter
from collections.abc import Sequence
from html import escape

from kajitori.api.objects.gpus import GPU_MILLI, WHOLE
from kajitori.api.objects.pods import amounts
from kajitori.kit.version import VERSION
from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.output.figures import Figure
from kajitori.lab.output.run_result import RunFailure
from kajitori.lab.output.tables import ByPolicy, as_latex, comparison

_STYLE = """
body { font: 15px/1.5 Georgia, "Times New Roman", serif; color: #111; background: #fff; max-width: 1040px;
  margin: 2rem auto; padding: 0 1.2rem }
h1 { font-size: 1.7rem; margin-bottom: .3rem } h2 { font-size: 1.2rem; margin-top: 2rem; break-after: avoid }
.scroll, pre { overflow-x: auto } pre { background: #f5f5f5; padding: .8rem; font-size: 12px }
table { border-collapse: collapse; border-block: 1.5px solid; font: 13px/1.4 Helvetica, Arial, sans-serif; width: 100% }
thead { border-bottom: 1px solid } th, td { padding: .35rem .5rem; text-align: right; vertical-align: bottom }
td { white-space: nowrap; font-variant-numeric: tabular-nums }
th:first-child { text-align: left; white-space: nowrap }
.figures { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 330px), 1fr)); gap: 1.6rem 2.4rem }
@media (min-width: 760px) { .figures { grid-template-columns: 1fr 1fr } }
figure { margin: 0; break-inside: avoid; align-self: start } svg { width: 100%; height: auto }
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
    "Fairness": "Jain's index over the groups in the fairness figure: 1 if all are served equally.",
}


def table_html(runs: ByPolicy) -> str:
    header, *rows = comparison(runs)
    body = "".join(
        f'<tr><th scope="row">{escape(name)}</th>{"".join(f"<td>{cell}</td>" for cell in cells)}</tr>'
        for name, *cells in rows
    )
    titles = "".join(f'<th scope="col">{escape(title)}</th>' for title in header)
    return f'<div class="scroll"><table><thead><tr>{titles}</tr></thead><tbody>{body}</tbody></table></div>'


def figures_html(figures: Sequence[Figure]) -> str:
    return "".join(
        f'<figure id="{each.name}">{each.svg}<figcaption><b>Figure {number}. {escape(each.title)}.</b> '
        f"{escape(each.caption)}</figcaption></figure>"
        for number, each in enumerate(figures, 1)
    )


def report_html(
    experiment: Experiment, runs: ByPolicy, failures: Sequence[RunFailure], figures: Sequence[Figure]
) -> str:
    parts = [f"<h1>{escape(experiment.name)}</h1><p>{escape(experiment.description)}</p>"]
    finished, total = sum(map(len, runs.values())), len(experiment.policies) * len(experiment.seeds)
    if finished < total:
        lines = "".join(f"<li>{escape(f'{each.policy}, seed {each.seed}: {each.message}')}</li>" for each in failures)
        parts.append(
            f'<div class="problem"><p><b>Only {finished} of {total} runs finished.</b></p><ul>{lines}</ul></div>'
        )
    if runs:
        parts += [
            f"<h2>Results</h2>{table_html(runs)}",
            '<p class="note"><b>Table 1.</b> Mean ± sample standard deviation over seeds. For each seed, all policies '
            "get the same nodes, pods and failures. Metrics that are 0 in all runs are omitted. In the line charts, a "
            "line is the mean over seeds and its band is their range.</p>",
            f"<details><summary>Table 1 in LaTeX</summary><pre>{escape(as_latex(comparison(runs)))}</pre></details>",
            f'<h2>Figures</h2><div class="figures">{figures_html(figures)}</div>',
        ]
    parts.append(f"<h2>Setup</h2>{_definition_list(_setup(experiment, runs))}")
    if experiment.text:
        parts.append(f"<pre>{escape(experiment.text)}</pre>")
    parts.append(f"<h2>Metrics</h2>{_definition_list(_DEFINITIONS)}")
    return (
        '<!doctype html><html lang="en"><head><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        f"<title>{escape(experiment.name)}</title><style>{_STYLE}</style></head><body>\n"
        + "\n".join(parts)
        + "\n</body></html>\n"
    )


def _definition_list(entries: dict[str, str]) -> str:
    return f"<dl>{''.join(f'<dt>{escape(term)}</dt><dd>{escape(text)}</dd>' for term, text in entries.items())}</dl>"


def _setup(experiment: Experiment, runs: ByPolicy) -> dict[str, str]:
    total: Counter[str] = Counter()
    for node in experiment.nodes:
        total.update(amounts(node.capacity))
    gpus = f", {total[GPU_MILLI] / WHOLE:,g} GPUs" if total[GPU_MILLI] else ""
    memory = f"{total['memory'] / 2**30:,.0f} GiB of memory"
    counts = sorted({int(run.metrics["pods"]) for each in runs.values() for run in each}) or [0]
    ties = "the first node" if experiment.tie_break == "first" else "a random node, by seed and pod name"
    return {
        "Cluster": f"{len(experiment.nodes):,} nodes, {total['cpu'] / 1000:,.0f} CPUs, {memory}{gpus}",
        "Pods per run": " to ".join(f"{count:,}" for count in sorted({counts[0], counts[-1]})),
        "Policies": ", ".join(policy.name for policy in experiment.policies),
        "Seeds": ", ".join(map(str, experiment.seeds)),
        "Ties go to": ties,
        "Simulator": f"Kajitori {VERSION}, {experiment.mode} mode, virtual time",
        **{
            f"Input {number}": f"{name} (SHA-256 {digest})"
            for number, (name, digest) in enumerate(experiment.inputs.items(), 1)
        },
    }
