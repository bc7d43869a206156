"""Finds the certificate that an HTTPS request gets from an Ingress, with the controller's own code, and judges it."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from kajitori.api.kinds import core, networking
from kajitori.api.kinds.networking import DEFAULT_CERTIFICATE
from kajitori.api.meta import Object, ObjectKey
from kajitori.kit.translations import Message
from kajitori.network.envoy.resources.certificates import Certificate, certificate_name, covers, is_local_host
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.rules import Routing, Rule, TlsEntry
from kajitori.network.ingress.ports import assign_certificates
from kajitori.why.explanation import Ref
from kajitori.why.facts.certificates import certificate_problem
from kajitori.why.hops import hop
from kajitori.why.observations import Observation, Part
from kajitori.why.view import Noted, Unreadable, View

_OF_LOCAL_CA = "of the local CA"
"""The name of such a certificate here. No Secret's has a space."""


@dataclass(slots=True)
class _Secrets:
    found: dict[ObjectKey, Object] = field(default_factory=dict)
    forbidden: list[ObjectKey] = field(default_factory=list)

    async def read(self, key: ObjectKey, view: View) -> None:
        try:
            if secret := await view.get(core.SECRET, key.name, key.namespace):
                self.found[key] = secret
        except Unreadable as error:
            view.note_denial(error)
            self.forbidden.append(key)


async def certificate_hops(view: View, host: str, rule: Rule, routing: Routing) -> list[Observation]:
    """Return a hop if clients reject the certificate of the built-in Ingress, or if it could not be checked."""
    if rule.settings.passthrough and rule.host:  # the pod has the certificate
        return []
    entries = [each for each in routing.tls if _may_serve(each, host)]
    secrets = _Secrets()
    for key in dict.fromkeys(each.secret for each in entries):
        await secrets.read(key, view)
    unread = list(secrets.forbidden)
    # Few users may read the default certificate, and few clusters have one. So that alone deserves no note.
    with view.noting(Noted()):
        await secrets.read(DEFAULT_CERTIFICATE, view)

    local_hosts = {each.host: each.owner for each in routing.rules if is_local_host(each.host)}
    lookup = Lookup(lambda _: None, lambda _: (), secrets.found.get, local_certificate=_stand_in_for_local_ca)
    name = assign_certificates(entries, (), local_hosts, lookup).name_for(host)
    served = next((key for key in secrets.found if certificate_name(*key) == name), None)

    # A Secret that could not be read may come before the one that was found, unless it is another Ingress's.
    own_unread = [each.secret for each in entries if each.secret in unread and each.owner == rule.owner]
    if doubtful := own_unread or (unread if served is None and name != _OF_LOCAL_CA else []):
        return [_forbidden(doubtful[0])]
    if name == _OF_LOCAL_CA:
        view.note(Message(t"{host} has a certificate of the local CA: see `kajitori certificates trust`"))
        return []
    if served is not None and (served != DEFAULT_CERTIFICATE or not _judge(served, secrets, host, view.now_s)):
        return _judge(served, secrets, host, view.now_s)

    # The Secret that was meant for the host says more than the substitute that it gets.
    meant = [each.secret for each in entries if covers(each.hosts or each.ruled, host)]
    for key in [*meant, *filter(None, [served])]:
        if hops := _judge(key, secrets, host, view.now_s):
            return hops
    at = Ref.to(networking.INGRESS, rule.owner.name, rule.owner.namespace)
    case = "no_certificate/unsure" if DEFAULT_CERTIFICATE in secrets.forbidden else "no_certificate"
    return [hop(case, at, Part(at, host), host=host)]


async def declared_certificate_hops(view: View, host: str, entries: Sequence[TlsEntry]) -> list[Observation]:
    """For another controller, only the Secret that its Ingress names for the host can be judged."""
    key = next((each.secret for each in entries if not each.hosts or covers(each.hosts, host)), None)
    if key is None:
        return []
    secrets = _Secrets()
    await secrets.read(key, view)
    return [_forbidden(key)] if secrets.forbidden else _judge(key, secrets, host, view.now_s)


def allow_other_source(step: Observation) -> Observation:
    """A controller may take the certificate from a cloud service, or from its own namespace."""
    is_unusable = step.case in ("absent_certificate", "invalid_certificate")
    return replace(step, case=f"{step.case}/unsure") if is_unusable else step


def _may_serve(entry: TlsEntry, host: str) -> bool:
    """Whether the entry's Secret must be read to know the host's certificate."""
    return covers({*entry.hosts, *entry.ruled, *entry.aliases}, host) or (entry.open and not entry.hosts)


def _stand_in_for_local_ca(host: str) -> Certificate:
    return Certificate({"name": _OF_LOCAL_CA}, frozenset({host}))


def _forbidden(key: ObjectKey) -> Observation:
    return hop("unreadable_certificate", Ref.to(core.SECRET, key.name, key.namespace))


def _judge(key: ObjectKey, secrets: _Secrets, host: str, now_s: float) -> list[Observation]:
    """Return a hop if clients of the host cannot accept what the Secret has."""
    at = Ref.to(core.SECRET, key.name, key.namespace)
    match certificate_problem(secrets.found.get(key), [host], now_s):
        case None:
            return []
        case ("absent", _):
            return [hop("absent_certificate", at, Part(at))]
        case ("expired", time):
            return [hop("expired_certificate", at, Part(at), time=time)]
        case ("other_host", names):
            return [hop("other_certificate", at, Part(at), host=host, names=names)]
        case _:
            return [hop("invalid_certificate", at, Part(at))]
