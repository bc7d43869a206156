"""Users ask for paths below that of an Ingress's rule, but it has the type Exact, so they get 404."""

from collections import Counter

from kajitori.api.kinds import networking
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.usage.series import NO_RULE, Route
from kajitori.api.times import timestamp
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.episodes import AFFECTED_MIN
from kajitori.why.facts.requests import RECENT_S
from kajitori.why.facts.services import paths_of
from kajitori.why.facts.turned_away import are_of_users, may_be_wanted
from kajitori.why.facts.usage import LATELY_S, read_usage
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_PATHS_MAX = 3


@check(networking.INGRESS, reads_usage=True)
async def find(ingress: Object, view: View) -> Observations:
    exact = {each["path"] for _, each in paths_of(ingress) if each["pathType"] == "Exact"}
    if not exact or (record := await read_usage("requests", namespace_of(ingress), view, LATELY_S)) is None:
        return
    own = [each for each in record.requests if each.key.owner == f"Ingress/{name_of(ingress)}"]
    missed, unrouted = Counter[str](), Counter[str]()
    for each in own:
        if each.key.status == 404 and (recent := each.total(view.now_s - RECENT_S, view.now_s)):
            counts = {path: usage.requests for path, usage in recent.worst_paths.items()}
            missed.update(counts)
            unrouted.update(counts if each.key.reason == NO_RULE else {})
    wanted = Counter({path: n for path, n in unrouted.items() if may_be_wanted(path, Route("", reason=NO_RULE))})
    repeated = wanted if are_of_users(wanted) else Counter[str]()

    serving = {each.key.path for each in own if each.key.status < 400}
    for path in sorted(exact):
        # A rule that serves anybody may be meant as it is, and every request of a bot is below `/`.
        candidates = repeated if path in serving or path == "/" else missed
        below = Counter({each: n for each, n in candidates.items() if each.startswith(f"{path.rstrip('/')}/")})
        if below.total() >= AFFECTED_MIN:
            lines = "\n".join(f"{count}x 404: {each}" for each, count in below.most_common(_PATHS_MAX))
            label = Message(t"requests since {timestamp(view.now_s - RECENT_S)}")
            yield Observation("below", {"path": path}, [Evidence(label, lines)])
