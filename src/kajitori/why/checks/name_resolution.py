"""A container fails on the name of an existing Service, because hostAliases or the cluster's DNS give it wrong."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.addresses import UNRESOLVABLE, addresses_of
from kajitori.why.facts.errors import failure_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_SETTINGS = ("coredns-custom", "coredns")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in (each for each in await addresses_of(pod, view) if each.is_failing):
        about, failure = {"container": each.container.name, "host": each.host}, await failure_of(each.container, view)
        for alias in pod["spec"].get("hostAliases") or () if failure else ():
            if each.host in alias.get("hostnames", ()):
                yield Observation("alias", about | {"address": alias["ip"]}, each.evidence)
        if not (each.service and failure and UNRESOLVABLE.search(failure.line)):
            continue
        for name in _SETTINGS:
            settings = await view.find(core.CONFIG_MAP, name, "kube-system") or {}
            lines = (line for text in (settings.get("data") or {}).values() for line in text.splitlines())
            own = f"{each.name}.{namespace_of(each.service)}."
            if rules := [line.strip() for line in lines if own in line.replace("\\", "")]:
                evidence = [*each.evidence, Evidence(Message(t"ConfigMap {name}"), "\n".join(rules))]
                yield Observation("overridden", about | {"source": Ref.of(settings)}, evidence, root=Ref.of(settings))
