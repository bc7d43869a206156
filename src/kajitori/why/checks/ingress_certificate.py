"""The TLS Secret of an Ingress is missing, or its certificate is invalid, expired or for another host."""

from functools import partial

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.certificates import certificate_problem
from kajitori.why.facts.names import listed, similar_object
from kajitori.why.repairs import patch
from kajitori.why.view import View


@check(
    "network",
    networking.INGRESS,
    absent=Text(
        "NoCertificate",
        "its TLS Secret {name} does not exist in this namespace",
        "create it with `kubectl create secret tls`, or check the issuer that should",
    ),
    misspelled=Text(
        "NoCertificate", "its TLS Secret {name} does not exist, but {detail} does", "set secretName to {detail}"
    ),
    invalid=Text(
        "NoCertificate",
        "Secret {name} has no certificate in tls.crt with a key in tls.key",
        "recreate it with `kubectl create secret tls`",
    ),
    expired=Text("CertificateExpired", "the certificate in Secret {name} expired at {detail}", "renew it"),
    other_host=Text(
        "CertificateMismatch",
        "the certificate in Secret {name} is not for {hosts}, but for: {detail}",
        "issue one for these hosts",
    ),
)
async def find(ingress: Object, view: View) -> Findings:
    namespace = namespace_of(ingress)
    for index, entry in enumerate(ingress["spec"].get("tls") or ()):
        name, hosts = entry.get("secretName"), entry.get("hosts") or ()
        if name and (problem := certificate_problem(await view.get(core.SECRET, name, namespace), hosts, view.now_s)):
            (case, detail), commands = problem, []
            if case == "absent" and (similar := await similar_object(view, core.SECRET, name, namespace)):
                case, detail = "misspelled", name_of(similar)
                commands = patch(ingress, partial(_rename, index, detail))
            yield Finding(
                case,
                {"name": name, "hosts": listed(hosts), "detail": detail},
                commands=commands,
                root=Ref.to(core.SECRET, name, namespace),
            )


def _rename(index: int, name: str, ingress: Object) -> None:
    ingress["spec"]["tls"][index]["secretName"] = name
