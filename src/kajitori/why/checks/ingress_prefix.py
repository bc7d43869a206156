"""An Ingress passes on the prefix of a rule, but its backend does not serve that path."""

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, annotations_of, namespace_of
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.access_log import find_responses
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.services import healthy_pods_of, paths_of
from kajitori.why.facts.settings import read_program
from kajitori.why.observations import Observation, Observations, Part
from kajitori.why.view import View

_PODS_MAX = 3
_REWRITES = ("rewrite", "snippet", "middlewares", "strip", "redirect")
"""Words in the annotations with which controllers change a path."""


@check(networking.INGRESS)
async def find(ingress: Object, view: View) -> Observations:
    if any(word in name for name in annotations_of(ingress) for word in _REWRITES):
        return
    for _, path in paths_of(ingress):
        prefix, name = path.get("path", "").rstrip("/*"), (path["backend"].get("service") or {}).get("name", "")
        service = await view.get(core.SERVICE, name, namespace_of(ingress)) if prefix else None
        if service and (found := await _judge_pods(service, prefix, view)):
            about = {"prefix": prefix, "service": name}
            yield Observation(found[0], about, found[1], parts=[Part.of_rule(Ref.of(ingress), prefix)])


async def _judge_pods(service: Object, prefix: str, view: View) -> tuple[str, list[Evidence]] | None:
    pods = (await healthy_pods_of(service, view))[:_PODS_MAX]
    running = [each for pod in pods for each in containers(pod) if each.is_running]
    logs = [await log_of(each, view) for each in running]
    responses = [(log, each) for log in logs for each in find_responses(log) if each["path"].startswith(prefix)]
    if responses:
        is_missing = all(each["status"] == "404" for _, each in responses)
        return ("not_found", [responses[-1][0].evidence(responses[-1][1])]) if is_missing else None
    program = "\n".join([await read_program(each, view) for each in running])
    has_routes = any(each in program for each in ("location ", ".get(", ".route(")) and "proxy_pass" not in program
    return ("unknown", []) if has_routes and prefix not in program else None
