"""A container started before its variables or a file that it mounts with subPath changed, so it has the old ones.

A scan reports only containers that fail."""

from contextlib import suppress

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.errors import LoggedError, failure_of
from kajitori.why.facts.mounts import mounts_of
from kajitori.why.facts.paths import path_of
from kajitori.why.facts.references import references_of
from kajitori.why.facts.servers import has_lasting_data, product_of
from kajitori.why.facts.variables import changed_at, is_newer
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import restart
from kajitori.why.view import Unreadable, View


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in (each for each in containers(pod) if each.started_at):
        failure = await failure_of(each, view)
        evidence = [failure.evidence] if failure else []
        cases = {one[:2]: "stale" for one in references_of({"containers": [each.spec]})}
        for mount in mounts_of(each):
            for one in references_of({"volumes": [mount.volume]}):
                cases[one[:2]] = cases.get(one[:2]) or ("sub_path" if mount.entry.get("subPath") else "")
        for (kind, name), case in cases.items():
            resource = core.SECRET if kind == "Secret" else core.CONFIG_MAP
            with suppress(Unreadable):
                source = await view.get(resource, name, namespace_of(pod))
                ref = Ref.to(resource, name, namespace_of(pod))
                about = {"container": each.name, "source": ref, "time": changed_at(source) if source else ""}
                is_stale = is_newer(source, each)
                if source is None:
                    yield Observation("deleted", about, root=ref)
                elif is_stale and case and kind == "Secret" and await _may_keep_it(each, failure, view):
                    yield Observation("kept", about, evidence)
                elif is_stale and case:
                    yield Observation(case, about, evidence, await restart(view, pod))
                elif is_stale:
                    yield Observation("files", {"ref": ref, "time": about["time"], "name": each.name})


async def _may_keep_it(container: Container, failure: LoggedError | None, view: View) -> bool:
    """Whether it has data of its own, and is no client whose server rejects the old password."""
    is_rejected = failure and failure.known == "credentials" and not product_of(container)
    return has_lasting_data(container) and not (is_rejected and (await path_of(container.pod, view)).services)
