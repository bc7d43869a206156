"""The behaviour of pods on simulated nodes, from rules in the ConfigMap `kube-system/simulated-pods`. Pure.

    rules.yaml: |
      pods:
      - labels: {app: migrate}          # without them, all pods
        namespace: shop                 # without it, all namespaces
        runsFor: 5s
        exitCode: 1
        logs: "no connection to the database"

The first rule that matches a pod applies. The annotation RUNS_FOR on a pod replaces all rules.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object, annotations_of, labels_of, namespace_of
from kajitori.api.values.quantity import milli, value
from kajitori.api.yaml_documents import YamlError, load_yaml_documents, repeated_keys, yaml_problem
from kajitori.configuration.section import BadConfiguration, Section, duration_s
from kajitori.kit.translations import Message

NAMESPACE, NAME, KEY = "kube-system", "simulated-pods", "rules.yaml"
RUNS_FOR = "kajitori.dev/simulated-runs-for"
"""The annotation with a pod's own run time, such as `90s`."""
READY_AFTER = "kajitori.dev/simulated-ready-after"
"""The annotation with a pod's own time from its start to its readiness."""
KILLED = 137
"""The exit code after SIGKILL."""
OOM_KILLED = "OOMKilled"
FIELDS = (
    *("labels", "namespace", "image"),
    *("startsAfter", "readyAfter", "runsFor", "stopsAfter", "exitCode", "reason", "waiting"),
    *("logs", "exec", "cpu", "memory"),
)
_PLACE = Path(f"{NAMESPACE}/{NAME}") / KEY


@dataclass(frozen=True, slots=True)
class Script:
    """The result of `exec` for the command lines that contain `command`."""

    command: str
    stdout: str = ""
    stderr: str = ""
    exit_code: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Behaviour:
    starts_s: float = 0.0
    """The time between a pod's arrival at its node and the start of its containers."""
    ready_s: float = 0.0
    """The time between the start of a container and its readiness."""
    runs_s: float | None = None
    """How long a container runs. None leaves that to the pod's spec (`pods.runs_to_completion`)."""
    stops_s: float = 0.0
    """How long the containers of a deleted pod keep running, within its grace period."""
    exit_code: int = 0
    reason: str = ""
    """The reason of the terminated state, instead of Completed or Error."""
    waiting: str = ""
    """The reason why the containers never start, such as ImagePullBackOff."""
    logs: str = ""
    scripts: tuple[Script, ...] = ()
    cpu_milli: int = 0
    memory_bytes: int = 0


DEFAULT = Behaviour()


@dataclass(frozen=True, slots=True)
class Rule:
    behaviour: Behaviour
    labels: dict[str, str] = field(default_factory=dict)
    namespace: str = ""
    image: str = ""

    def fits(self, pod: Object) -> bool:
        return (
            self.namespace in ("", namespace_of(pod))
            and self.labels.items() <= labels_of(pod).items()
            and (not self.image or any(each.get("image") == self.image for each in pod["spec"]["containers"]))
        )


def annotated_run_time_s(pod: Object) -> float | None:
    """The duration in RUNS_FOR; None if the annotation is absent or invalid."""
    text = annotations_of(pod).get(RUNS_FOR)
    return None if text is None else _duration_s(text)


_duration_s = lru_cache(maxsize=4096)(duration_s)


def behaviour_of(pod: Object, rules: Sequence[Rule]) -> Behaviour:
    if (runs_s := annotated_run_time_s(pod)) is not None:
        return Behaviour(runs_s=runs_s)
    found = DEFAULT
    for rule in rules:
        if rule.fits(pod):
            found = rule.behaviour
            break
    text = annotations_of(pod).get(READY_AFTER)
    ready_s = None if text is None else _duration_s(text)
    return found if ready_s is None else replace(found, ready_s=ready_s)


def read_rules(config_map: Object | None) -> tuple[Rule, ...]:
    """Raises BadConfiguration, whose message names the place of the mistake."""
    data = (config_map or {}).get("data") or {}
    if KEY not in data and (others := _other_keys(config_map or {})):
        raise BadConfiguration(f"{_PLACE.parent}: unknown key {others[0]}: put the rules in data, under the key {KEY}")
    text = data.get(KEY, "")
    try:
        documents, repeated = load_yaml_documents(text), repeated_keys(text.encode())
    except YamlError as error:
        raise BadConfiguration(f"{_PLACE}: invalid YAML: {yaml_problem(error)}") from error
    if repeated:
        raise BadConfiguration(f"{_PLACE}: {repeated[0]}: " + Message("keep one of them"))
    if not documents:
        return ()
    if len(documents) > 1 or not isinstance(documents[0], dict):
        raise BadConfiguration(f"{_PLACE}: " + Message("must be a mapping with the list `pods`, in one document"))
    return tuple(map(rule_of, Section(_PLACE, "", documents[0]).only("pods").sections("pods")))


def ignored(config_map: Object, rules: Sequence[Rule], *, in_test_cluster: bool) -> Iterator[str]:
    """Messages about the parts of valid rules that have no effect."""
    for key in _other_keys(config_map):
        yield f"the key {key} is ignored: only {KEY} is read"
    for number, rule in enumerate(rules):
        if not in_test_cluster and (rule.behaviour.logs or rule.behaviour.scripts or rule.behaviour.cpu_milli):
            yield f"pods[{number}]: logs, exec and cpu are ignored: they work in test clusters (`kajitori test`)"
        if hiding := [at for at, earlier in enumerate(rules[:number]) if _covers(earlier, rule)]:
            yield f"pods[{number}] never applies, because pods[{hiding[0]}] matches all of its pods: move it up"


def _covers(wide: Rule, narrow: Rule) -> bool:
    return (
        wide.namespace in ("", narrow.namespace)
        and wide.image in ("", narrow.image)
        and wide.labels.items() <= narrow.labels.items()
    )


def _other_keys(config_map: Object) -> list[str]:
    return [*(key for key in config_map.get("data") or () if key != KEY), *(config_map.get("binaryData") or ())]


def rule_of(section: Section) -> Rule:
    section.only(*FIELDS)
    ends = any(map(section.has, ("runsFor", "exitCode", "reason")))
    reason = _reason(section, "reason")
    behaviour = Behaviour(
        starts_s=section.seconds("startsAfter", 0.0),
        ready_s=section.seconds("readyAfter", 0.0),
        runs_s=section.seconds("runsFor", 0.0) if ends else None,
        stops_s=section.seconds("stopsAfter", 0.0),
        exit_code=_exit_code(section, KILLED if reason == OOM_KILLED else int(reason not in ("", "Completed"))),
        reason=reason,
        waiting=_reason(section, "waiting"),
        logs=section.text("logs"),
        scripts=tuple(map(_script, section.sections("exec"))),
        cpu_milli=_quantity(section, "cpu", milli),
        memory_bytes=_quantity(section, "memory", value),
    )
    labels = section.section("labels")
    wanted = {name: labels.text(name) for name in labels.fields}
    return Rule(behaviour, wanted, section.text("namespace"), section.text("image"))


def _script(section: Section) -> Script:
    section.only("command", "stdout", "stderr", "exitCode")
    return Script(section.text("command"), section.text("stdout"), section.text("stderr"), _exit_code(section, 0))


def _exit_code(section: Section, default: int) -> int:
    found = section.number("exitCode", default)
    if not 0 <= found <= 255:
        raise section.error("exitCode", f"{found}: " + Message("must be from 0 to 255"))
    return found


def _reason(section: Section, name: str) -> str:
    found = section.text(name)
    if found and not re.fullmatch(r"[A-Z][A-Za-z0-9]{0,127}", found):
        raise section.error(
            name, f"{found!r}: " + Message("must be one word in CamelCase, like ImagePullBackOff or OOMKilled")
        )
    return found


def _quantity(section: Section, name: str, read: Callable[[Any], int]) -> int:
    found = section.fields.get(name)
    try:
        amount = 0 if found is None else -1 if isinstance(found, bool) else read(found)
    except TypeError, ValueError:
        amount = -1
    if amount < 0:
        raise section.error(name, f"{found!r}: " + Message("must be a quantity like 250m or 64Mi"))
    return amount
