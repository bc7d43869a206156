"""The machines of a Kajitori cluster disagree with each other, with etcd's members or with the Nodes, or one reports a
problem. `kajitori status` shows the same comparison."""

from collections import defaultdict
from typing import NamedTuple

from kajitori.api.errors import StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, labels_of, name_of
from kajitori.api.objects.machines import MACHINE_IP, SIMULATED
from kajitori.client.interface import Disconnected
from kajitori.kit.translations import Message
from kajitori.machines.comparison import Disagreement, compare
from kajitori.machines.facts import FACTS
from kajitori.machines.model import Machine, Survey, build_survey
from kajitori.machines.survey import read_survey
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View


class _Comparison(NamedTuple):
    """Both mappings are by the name of a machine."""

    machines: dict[str, Machine]
    disagreements: dict[str, list[Disagreement]]
    gaps: list[str]


@check(core.NODE)
async def find(node: Object, view: View) -> Observations:
    name = name_of(node)
    is_of_kajitori = not annotations_of(node).keys().isdisjoint((MACHINE_IP, FACTS))
    if not is_of_kajitori or not view.has_programs:
        return
    found = await view.once("machines", lambda: _compare(view))
    for gap in found.gaps:
        view.note(gap)
    for each in found.disagreements.get(name, ()):
        yield Observation(each.kind, each.parameters, root=Ref.to(core.NODE, each.subject))
    # Other checks report a node that is down, and stopped components.
    if (machine := found.machines.get(name)) and not machine.silence:
        for problem in (*machine.faults(), *machine.warnings()):
            yield Observation("problem", {"node": name, "problem": problem})


async def _compare(view: View) -> _Comparison:
    survey = await _read(view)
    by_machine = defaultdict(list)
    for each in compare(survey):
        for name in each.machines:
            by_machine[name].append(each)
    return _Comparison({each.name: each for each in survey.machines}, dict(by_machine), list(survey.gaps))


async def _read(view: View) -> Survey:
    nodes = [each for each in await view.some(core.NODE) if SIMULATED not in labels_of(each)]
    if view.is_offline:
        return build_survey(nodes, None, (), view.now_s)
    try:
        return await read_survey(view.client, view.clock, nodes)
    except (StatusError, Disconnected) as error:
        raise view.record_failure(Message(t"the state of the machines could not be read: {error}")) from None
