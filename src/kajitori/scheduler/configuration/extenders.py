"""The `extenders` of the document."""

import base64
import binascii
from pathlib import Path

from kajitori.client.kubeconfig import ClusterAccess
from kajitori.configuration.section import Section, read_file
from kajitori.scheduler.extender import ExtenderSettings

_VERBS = ("filterVerb", "preemptVerb", "prioritizeVerb", "bindVerb")
_TLS = ("insecure", "serverName", "certFile", "keyFile", "caFile", "certData", "keyData", "caData")


def read_extenders(document: Section) -> tuple[ExtenderSettings, ...]:
    """Raises BadConfiguration."""
    found = tuple(_extender(section) for section in document.sections("extenders"))
    if sum(bool(extender.bind_verb) for extender in found) > 1:
        raise document.error("extenders", "only one extender can have a bindVerb")
    names = [name for extender in found for name in extender.managed_resources]
    if twice := next((name for name in names if names.count(name) > 1), None):
        raise document.error("extenders", f"managedResources: {twice} is listed twice")
    return found


def _extender(section: Section) -> ExtenderSettings:
    others = ("weight", "enableHTTPS", "tlsConfig", "httpTimeout", "nodeCacheCapable", "managedResources", "ignorable")
    section.only("urlPrefix", *_VERBS, *others)
    weight = section.number("weight", 0)
    if section.has("prioritizeVerb") and weight <= 0:
        raise section.error("weight", f"{weight}: must be more than 0 for an extender with a prioritizeVerb")
    managed, ignored = [], []
    for resource in section.sections("managedResources"):
        name = resource.only("name", "ignoredByScheduler").text("name", required=True)
        if "/" not in name or name.partition("/")[0].endswith("kubernetes.io"):
            raise resource.error("name", f"{name!r}: must be an extended resource, such as example.com/gpu")
        managed.append(name)
        ignored += [name] if resource.flag("ignoredByScheduler") else []
    return ExtenderSettings(
        _access(section),
        filter_verb=section.text("filterVerb"),
        preempt_verb=section.text("preemptVerb"),
        prioritize_verb=section.text("prioritizeVerb"),
        bind_verb=section.text("bindVerb"),
        weight=weight,
        timeout_s=section.seconds("httpTimeout", 0.0) or 5.0,
        knows_nodes=section.flag("nodeCacheCapable"),
        managed_resources=tuple(managed),
        ignored_resources=tuple(ignored),
        ignorable=section.flag("ignorable"),
    )


def _access(section: Section) -> ClusterAccess:
    tls = section.section("tlsConfig").only(*_TLS)
    url = section.text("urlPrefix", required=True)
    if not url.startswith(("http://", "https://")):
        raise section.error("urlPrefix", f"{url!r}: must begin with http:// or https://")
    ca = _pem(tls, "caData", "caFile")
    return ClusterAccess(
        server=url,
        certificate_authority=ca,
        client_certificate=_pem(tls, "certData", "certFile"),
        client_key=_pem(tls, "keyData", "keyFile"),
        tls_server_name=tls.text("serverName"),
        # Without a CA no certificate could be verified; upstream decides the same.
        insecure_skip_tls_verify=tls.flag("insecure") or (section.flag("enableHTTPS") and not ca),
    )


def _pem(tls: Section, data: str, file: str) -> bytes:
    if not tls.has(data):
        return read_file(Path(tls.text(file))) if tls.text(file) else b""
    try:
        return base64.b64decode("".join(tls.text(data).split()), validate=True)
    except binascii.Error:
        raise tls.error(data, "must be base64") from None
