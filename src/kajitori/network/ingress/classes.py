"""Notices about IngressClasses: charts often name a class of another controller, or bring parameters for one. Then
nothing happens, and no other message says why."""

from collections.abc import Collection, Iterable, Iterator

from kajitori.api.kinds.networking import INGRESS_CLASS
from kajitori.api.meta import Object, key_of, spec_of
from kajitori.api.objects.ingresses import class_names, class_of
from kajitori.network.envoy.resources.notices import NO_CLASS, PARAMETERS, Notice


def class_notices(ingresses: Iterable[Object], classes: Collection[Object]) -> Iterator[Notice]:
    known = {key_of(found).name for found in classes}
    ours = class_names(classes)
    for ingress in ingresses:
        wanted = class_of(ingress)
        if wanted and wanted not in known:
            served = ", ".join(sorted(ours)) or "none"
            # Some controllers serve the name in the old annotation without an IngressClass.
            who = "no" if spec_of(ingress).get("ingressClassName") else "probably no"
            said = f"there is no IngressClass {wanted}, so {who} controller serves this Ingress"
            said += f"; available classes: {served}"
            yield Notice(key_of(ingress), NO_CLASS, said)
    for found in classes:
        if key_of(found).name in ours and (parameters := spec_of(found).get("parameters")):
            place = f"{parameters['kind']} {parameters['name']}"
            said = f"{place} has no effect: use annotations on the Ingresses instead"
            yield Notice(key_of(found), PARAMETERS, said, INGRESS_CLASS.kind)
