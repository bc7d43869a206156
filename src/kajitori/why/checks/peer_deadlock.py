"""A pod of a StatefulSet waits for its peers, which cannot appear until it is ready."""

import re
from functools import partial

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, name_of, namespace_of, status_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import NETWORK_ERROR, log_of
from kajitori.why.facts.status import is_healthy
from kajitori.why.kinds import is_a
from kajitori.why.observations import Observation, Observations, since
from kajitori.why.repairs import patch, put
from kajitori.why.view import View


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if is_healthy(pod) or not is_a(owner := await view.workload_of(pod), apps.STATEFUL_SET):
        return
    namespace, period = namespace_of(pod), since(status_of(pod).get("startTime"))
    peers = re.compile(rf"(?<![\w.-]){re.escape(name_of(owner))}-(\d{{1,4}})(\.[\w.-]+)?(?![\w-])")
    for each in (each for each in containers(pod) if each.is_troubled(view.now_s)):
        log = await log_of(each, view)
        match = next(
            (found for line in log.lines[::-1] if NETWORK_ERROR.search(line) and (found := peers.search(line))), None
        )
        if match is None or int(match[1]) >= owner["spec"].get("replicas", 1):
            continue
        peer = await view.get(core.POD, match[0].partition(".")[0], namespace)
        name = owner["spec"].get("serviceName", "")
        service, about = await view.get(core.SERVICE, name, namespace), {"container": each.name, "peer": match[0]}
        if peer is None and owner["spec"].get("podManagementPolicy") == "OrderedReady":
            yield Observation("ordered", about, [log.evidence(match)], period=period)
        elif (
            peer
            and match[2]
            and service
            and not is_healthy(peer)
            and not service["spec"].get("publishNotReadyAddresses")
        ):
            commands = patch(service, partial(put, path="spec.publishNotReadyAddresses", value=True))
            yield Observation(
                "unpublished",
                about | {"service": name},
                [log.evidence(match)],
                commands,
                Ref.of(service),
                period=period,
            )
