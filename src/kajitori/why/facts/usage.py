"""Reads the usage record up to the examined time. Other clusters, dumps and simulations have none."""

from collections import defaultdict
from collections.abc import Callable, Mapping

from kajitori.api.errors import Forbidden, StatusError
from kajitori.api.meta import Object, namespace_of
from kajitori.api.objects.usage.series import ContainerUsage, owner_of
from kajitori.client.interface import Disconnected
from kajitori.history.usage.reading import NoRecord, Record, read_record
from kajitori.kit.translations import Message
from kajitori.why.facts.containers import Container
from kajitori.why.view import View

NOW_S, LATELY_S, DAY_S = 60, 1800, 86_400
"""How far a read goes back: for the present state, for the course of a failure, and for the time before a long one."""
_THROTTLED_SHARE, _PERIODS_MIN = 0.25, 20


async def read_usage(kind: str, namespace: str, view: View, back_s: int = NOW_S, owner: str = "") -> Record | None:
    """`kind` is a field of the record. None if there is no record, and with a note if it cannot be read."""

    async def read() -> tuple[Record | None, str]:
        period = {"since_s": view.now_s - back_s, "until_s": view.now_s + 1} if view.is_past else {"since_s": -back_s}
        try:
            record = await read_record(view.client, namespace, step_s=0, owner=owner, kinds=[kind], **period)
        except NoRecord:
            view.has_usage = False
            return None, ""
        except Forbidden:
            return None, Message("requests and usage were not checked: this needs the permission to list pod metrics")
        except (StatusError, Disconnected) as error:
            return None, str(view.record_failure(Message(t"the usage record could not be read: {error}")))
        note = Message(t"the usage record of these nodes could not be read: {', '.join(record.unread)}")
        return record, note if record.unread else ""

    if view.is_offline or not view.has_usage:
        return None
    record, note = await view.once(("usage", kind, namespace, back_s, owner), read)
    if note:
        view.note(note)
    return record


async def list_containers(pod: Object, name: str, view: View) -> list[ContainerUsage]:
    """Return the present usage of this container in each pod of its workload. One pod is examined for all of them, and
    those of a past time may be gone."""

    async def index() -> Mapping[tuple[str, str], list[ContainerUsage]]:
        record = await read_usage("containers", namespace_of(pod), view)
        found = defaultdict[tuple[str, str], list[ContainerUsage]](list)
        for each in record.containers if record else ():
            found[each.key.owner, each.key.container] += filter(None, [each.total()])
        return found

    return (await view.once(("usage of containers", namespace_of(pod)), index)).get((owner_of(pod), name), [])


def is_throttled(usage: ContainerUsage) -> bool:
    return usage.periods >= _PERIODS_MIN and usage.throttled_share >= _THROTTLED_SHARE


async def find_onset(container: Container, holds: Callable[[ContainerUsage], bool], view: View) -> int | None:
    """Return the time since which something holds for this container in one of its workload's pods. None if that is
    before the fine record."""
    record = await read_usage("containers", namespace_of(container.pod), view, LATELY_S, owner_of(container.pod))
    if record is None:
        return None
    points = [
        pair for each in record.containers if each.key.container == container.name for pair in each.points.items()
    ]
    hits = {time_s for time_s, usage in points if holds(usage)}
    calm = [time_s for time_s, _ in points if time_s not in hits and time_s < max(hits, default=0)]
    began_s = max(calm) + record.step_s if calm else min(hits, default=0)
    return began_s + record.step_s if began_s > record.since_s + record.step_s else None
