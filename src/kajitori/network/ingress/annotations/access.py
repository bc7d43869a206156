"""Reads the annotations that restrict access: IP ranges, authentication and rate limits."""

from dataclasses import replace
from urllib.parse import parse_qs

from kajitori.api.objects.ingresses import NGINX_PREFIX as PREFIX
from kajitori.network.envoy.resources.settings import (
    BackendTls,
    BasicAuth,
    ClientAuth,
    ExternalAuth,
    RateLimit,
    Settings,
)
from kajitori.network.envoy.resources.variables import filled
from kajitori.network.ingress.annotations import values as values
from kajitori.network.ingress.annotations.reader import Reader
from kajitori.network.ingress.annotations.snippets import auth_snippet

_EVERYBODY = {"0.0.0.0/0", "::/0"}
_DEPTH_MAX = 99


def with_access(settings: Settings, reader: Reader) -> Settings:
    allowed = reader.renamed_ranges("allowlist-source-range", "whitelist-source-range")
    satisfy_any = reader.take("satisfy", values.satisfy, "all") == "any"
    if set(allowed) >= _EVERYBODY and not satisfy_any:  # cert-manager sets this for its challenge paths
        allowed = ()
    found = replace(
        settings,
        allowed=allowed,
        denied=reader.ranges("denylist-source-range"),
        auth=_basic(reader),
        external_auth=_external(reader),
        client_auth=_client(reader),
        satisfy_any=satisfy_any,
        rate_limit=_rate_limit(reader),
        backend_tls=_backend_tls(reader),
    )
    if found.passthrough and (found.auth or found.external_auth or found.client_auth):
        reader.closing.append(f"authentication cannot be enforced with {PREFIX}ssl-passthrough")
    return found


def _basic(reader: Reader) -> BasicAuth | None:
    reader.needs("auth-secret", "auth-type")
    reader.needs("auth-type", "auth-secret")
    kind = reader.take("auth-type", values.auth_type, "")
    by_user = reader.take("auth-secret-type", values.secret_type, "auth-file") == "auth-map"
    secret = reader.local_name("auth-secret")
    realm = reader.take("auth-realm", values.header, "Authentication Required")
    return BasicAuth(secret, realm.replace('"', "'"), by_user) if kind and secret else None


def _external(reader: Reader) -> ExternalAuth | None:
    reader.needs("auth-url", "auth-signin")
    scheme, host, port, path = reader.take("auth-url", values.auth_url, ("", "", 0, ""))
    signin = reader.take("auth-signin", values.url, "")
    found = ExternalAuth(
        scheme,
        filled(host, {"namespace": reader.namespace}),
        port,
        path,
        method=reader.take("auth-method", values.method, ""),
        signin=_with_return_address(signin, reader.take("auth-signin-redirect-param", values.word, "rd")),
        request_redirect=reader.take("auth-request-redirect", values.text, ""),
        response_headers=reader.take("auth-response-headers", values.header_names, ()),
        headers=reader.take("auth-snippet", auth_snippet, ()),
        headers_from=reader.local_name("auth-proxy-set-headers"),
        always_sets_cookie=reader.flag("auth-always-set-cookie"),
    )
    return found if scheme else None


def _with_return_address(signin: str, parameter: str) -> str:
    query = signin.partition("?")[2]
    if not signin or parameter in parse_qs(query):
        return signin
    return f"{signin.removesuffix('?')}{'&' if query else '?'}{parameter}=${{scheme}}://${{http_host}}${{escaped_request_uri}}"


def _client(reader: Reader) -> ClientAuth | None:
    reader.needs("auth-tls-secret", "auth-tls-verify-client", "auth-tls-match-cn")
    found = ClientAuth(
        reader.local_name("auth-tls-secret"),
        reader.take("auth-tls-verify-client", values.verify_client, "on"),
        _depth(reader, "auth-tls-verify-depth"),
        reader.take("auth-tls-match-cn", values.pattern, ""),
        reader.take("auth-tls-error-page", values.url, ""),
        reader.flag("auth-tls-pass-certificate-to-upstream"),
    )
    if found.mode == "off" and found.subject_pattern:
        reader.closing.append(f"{PREFIX}auth-tls-match-cn needs a certificate, but auth-tls-verify-client is off")
    return found if found.secret and found.mode != "off" else None


def _backend_tls(reader: Reader) -> BackendTls | None:
    reader.needs("proxy-ssl-secret", "proxy-ssl-verify")
    found = BackendTls(
        reader.local_name("proxy-ssl-secret"),
        reader.take("proxy-ssl-verify", values.is_on, False),
        _depth(reader, "proxy-ssl-verify-depth"),
        reader.take("proxy-ssl-name", values.host, ""),
        reader.take("proxy-ssl-server-name", values.is_on, False),
    )
    if found.verifies and not found.name:
        reader.closing.append(f"{PREFIX}proxy-ssl-verify needs a host name in proxy-ssl-name")
    return found if found.secret or found.name else None


def _depth(reader: Reader, name: str) -> int:
    return min(reader.take(name, values.number, 0) or 1, _DEPTH_MAX)


def _rate_limit(reader: Reader) -> RateLimit | None:
    found = RateLimit(
        reader.take("limit-rps", values.number, 0),
        reader.take("limit-rpm", values.number, 0),
        reader.take("limit-burst-multiplier", values.number, 0) or 5,
        reader.renamed_ranges("limit-allowlist", "limit-whitelist"),
    )
    return found if found.per_second or found.per_minute else None
