"""A pod has a volume that no container mounts, or its database keeps its data beside the claim that is meant for it."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of
from kajitori.why.check import check
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.mounts import mount_at, mounts_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.servers import product_of
from kajitori.why.facts.settings import find_settings
from kajitori.why.facts.status import is_healthy
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_KINDS = ("persistentVolumeClaim", "configMap", "secret")
_DIRECTORY = r"^(?:PGDATA=|-D |(?:--)?(?:dir|datadir|dbpath)[ =])[\"']?(/[\w./-]*)"


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if not is_healthy(pod):
        return
    uses = (each.get(field) or () for each in containers_of(pod["spec"]) for field in ("volumeMounts", "volumeDevices"))
    used = {one["name"] for each in uses for one in each}
    for volume in (each for each in pod["spec"].get("volumes") or () if each["name"] not in used):
        for kind in volume.keys() & _KINDS:
            yield Observation("unmounted", {"volume": volume["name"], "kind": kind})
    for each in containers(pod):
        claims = [one for one in mounts_of(each) if one.claim]
        if claims and (path := await _find_data_directory(each, view)):
            own = mount_at(each, path)
            if own is None or "emptyDir" in own.volume:
                about = {"container": each.name, "path": path, "mounts": listed(one.path for one in claims)}
                yield Observation("data", about)


async def _find_data_directory(container: Container, view: View) -> str:
    settings = await find_settings(container, "", "", _DIRECTORY, view) if product_of(container) else []
    return next((match[1] for each in settings if (match := re.match(_DIRECTORY, each.text))), "")
