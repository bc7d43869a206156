"""The TLS Secret of an Ingress is missing, or its certificate is invalid, expired or for another host."""

from functools import partial

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.certificates import certificate_problem
from kajitori.why.facts.controllers import routes_like_nginx
from kajitori.why.facts.names import listed, namespaces_with, similar_object
from kajitori.why.observations import Observation, Observations, Part
from kajitori.why.repairs import patch
from kajitori.why.view import Unreadable, View


@check(networking.INGRESS)
async def find(ingress: Object, view: View) -> Observations:
    namespace = namespace_of(ingress)
    # Other controllers may take the certificate from a cloud service or from their own namespace.
    is_read_here = routes_like_nginx(ingress, await view.some(networking.INGRESS_CLASS))
    for index, entry in enumerate(ingress["spec"].get("tls") or ()):
        name, hosts = entry.get("secretName"), entry.get("hosts") or ()
        try:
            problem = name and certificate_problem(await view.get(core.SECRET, name, namespace), hosts, view.now_s)
        except Unreadable as error:  # the role `view` may not read Secrets
            view.note(Message(t"the certificate in Secret {name} was not verified: {error}"))
            for event in [each for each in await view.warnings(ingress) if name in each.get("message", "")][:1]:
                yield Observation("reported", {"detail": event["message"]})
            continue
        if problem:
            (case, detail), commands = problem, []
            variant = "/foreign" if case == "absent" and not is_read_here else ""
            if case == "absent" and (similar := await similar_object(view, core.SECRET, name, namespace)):
                case, detail = "misspelled", name_of(similar)
                commands = patch(ingress, partial(_rename, index, detail))
            elif case == "absent":
                detail = listed(await namespaces_with(view, core.SECRET, name))
            about, secret = (
                {"name": name, "hosts": listed(hosts), "detail": detail},
                Ref.to(core.SECRET, name, namespace),
            )
            yield Observation(case + variant, about, commands=commands, root=secret, parts=[Part(secret)])


def _rename(index: int, name: str, ingress: Object) -> None:
    ingress["spec"]["tls"][index]["secretName"] = name
