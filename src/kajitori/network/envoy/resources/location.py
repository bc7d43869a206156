"""The parts of a rule's routes that need `lua/location.lua`: its instructions, and the filters that it depends on."""

from collections.abc import Iterable
from typing import Any

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources import cors
from kajitori.network.envoy.resources.external_auth import CLIENT_HEADERS, http_auth_service
from kajitori.network.envoy.resources.filters import AUTH_CLUSTER, EXTRACTS, extracts, route_filters
from kajitori.network.envoy.resources.paths import REWRITES
from kajitori.network.envoy.resources.patterns import group_list, is_plain_target, rewrite
from kajitori.network.envoy.resources.rate_limits import route_limits
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.envoy.resources.scripts import ENABLED, LOCATION, PATHS, STATE
from kajitori.network.envoy.resources.settings import ExternalAuth, Settings
from kajitori.network.envoy.resources.variables import filled, is_constant, literal, uses_groups

Resource = dict[str, Any]

_PASSWORD_TIMEOUT_MS = 5000
_AUTH_TIMEOUT_S = 60
_HASH_HEADER = "x-kajitori-hash"
_FAILED = {"status": 500, "body": {"inline_string": "500: the redirect failed; Envoy's log has the reason\n"}}
_TO_AUTH_SERVICE = {
    "x-original-url": "${scheme}://${http_host}${request_uri}",
    "x-original-method": "${request_method}",
    "x-sent-from": "nginx-ingress-controller",
    **CLIENT_HEADERS,
    "x-auth-request-redirect": "${request_uri}",
}


def auth_path(owner: ObjectKey) -> str:
    """The path by which Envoy asks the agent's own server about the users of an Ingress."""
    return f"/{owner.namespace}/{owner.name}"


def set_header(name: str, value: str) -> Resource:
    """`value` is a format string of Envoy."""
    return {"header": {"key": name, "value": value}, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}


def redirect_of(rule: Rule) -> Resource:
    """The route's fields for a rule that redirects every request. As in nginx, that comes before any access control."""
    settings, location = rule.settings, Location(rule)
    if not settings.redirect_to:
        return location.redirect(302, rewrite=location.rewritten())
    target = location.text(settings.redirect_to)
    return location.redirect(settings.redirect_code, to=target, is_relative=settings.redirects_are_relative)


def _reads_rewritten_path(settings: Settings) -> bool:
    """In nginx, `$uri` is the path after a rewrite. The script knows that path only if it does the rewrite itself."""
    values = (*settings.request_headers, *settings.response_headers, *settings.response_edits)
    templates = (settings.upstream_host, settings.hash_by, *(text for value in values for text in value))
    return any("${uri}" in text for text in templates)


class Location:
    """Builds the fields of one route."""

    def __init__(self, rule: Rule, origins: list[str] | None = None) -> None:
        """`origins` are the patterns for CORS, if the route matches only some of the rule's."""
        self._rule = rule
        self._origins = origins or (cors.origin_patterns(rule.settings.cors) if rule.settings.cors else [])
        self._request: Resource = {}
        self._uses_groups = self._uses_path = False

    def text(self, template: str) -> str:
        """The template without the variables that describe the rule."""
        if is_constant(template):
            return template
        rule, backend = self._rule, self._rule.backend
        known = {
            "namespace": rule.owner.namespace,
            "ingress_name": rule.owner.name,
            "service_name": backend.service if backend else "",
            "service_port": backend.port if backend else "",
            "location_path": rule.written if rule.written.isascii() and rule.written.isprintable() else "",
            "server_name": rule.host or "_",
        }
        self._uses_groups |= rule.pattern and uses_groups(template)
        self._uses_path |= "${uri}" in template
        return filled(template, known)

    def redirect(self, code: int, **wanted: Any) -> Resource:
        self._request["redirect"] = {"code": str(code), **wanted}
        return self._finished({"direct_response": _FAILED}, {})

    def respond(self, response: Resource) -> Resource:
        """A response from Envoy itself, with the rule's response headers."""
        return self._finished({"direct_response": response}, {})

    def rewritten(self) -> Resource:
        """The request's query follows that of the target, unless the target ends with a question mark."""
        target = self.text(self._rule.settings.rewrite_target)
        path, _, query = target.removesuffix("?").partition("?")
        self._uses_path = True
        return {"path": path, "query": query, "keeps_query": not target.endswith("?")}

    def forward(self) -> Resource:
        """The fields of a route to the backend; its action lacks the cluster. The duration of a response is not
        limited, because streams and WebSockets may last."""
        rule, settings = self._rule, self._rule.settings
        action: Resource = {"timeout": "0s"}
        fields: Resource = {"route": action}
        if is_plain_target(settings.rewrite_target) and not _reads_rewritten_path(settings):
            action["regex_rewrite"] = rewrite(rule.path, settings.rewrite_target)
        elif settings.rewrite_target:
            self._request["rewrite"] = self.rewritten()
        if settings.upstream_host:
            action["host_rewrite"] = self._format(settings.upstream_host)
        if settings.silence_s:
            action["idle_timeout"] = f"{settings.silence_s}s"
        if settings.hash_by:
            self._request["hash"] = self.text(settings.hash_by)
            action["hash_policy"] = [{"header": {"header_name": _HASH_HEADER}}]
        if settings.rate_limit:
            action["rate_limits"] = route_limits(rule.owner, settings.rate_limit)
        if headers := settings.request_headers:
            fields["request_headers_to_remove"] = [name for name, _ in headers]
            fields["request_headers_to_add"] = [set_header(name, self._format(text)) for name, text in headers if text]
        self._authentication()
        return self._finished(fields, route_filters(settings))

    def _authentication(self) -> None:
        settings, checks = self._rule.settings, dict[str, Any]()
        if client := settings.client_auth:
            page: dict[str, Any] = {"error_page": self.text(client.error_page)} if client.error_page else {}
            wanted = {"mode": client.mode, "trust": client.fingerprint, "passes": client.passes_certificate}
            # Without the CAs' names, a revoked certificate cannot be distinguished from one of an unknown CA.
            if client.mode == "optional_no_ca" and not (client.crl and client.issuers is None):
                page |= {"unknown_ca": {"known": dict.fromkeys(client.issuers or (), True), "crl": bool(client.crl)}}
            self._request["certificate"] = wanted | page
        if settings.auth:
            path = auth_path(self._rule.owner)
            checks["password"] = {"cluster": AUTH_CLUSTER, "path": path, "timeout_ms": str(_PASSWORD_TIMEOUT_MS)}
        if settings.external_auth:
            checks["service"] = self._auth_service(settings.external_auth)
        if checks:
            self._request["auth"] = {**checks, "any": settings.satisfy_any}

    def _auth_service(self, auth: ExternalAuth) -> Resource:
        headers = dict(_TO_AUTH_SERVICE)
        if auth.method:
            headers |= {"x-original-uri": "${request_uri}", "x-scheme": "${scheme}"}
        if auth.request_redirect:
            headers["x-auth-request-redirect"] = auth.request_redirect
        headers |= auth.headers
        host = literal(f"[{auth.host}]" if ":" in auth.host else auth.host) or "${host}"
        headers |= {":method": auth.method or "GET", ":path": auth.path, ":authority": headers.pop("host", "") or host}
        timeout_ms = 1000 * min(self._rule.settings.silence_s or _AUTH_TIMEOUT_S, 3600)
        templates = {name: self.text(text) for name, text in headers.items()}
        found = http_auth_service(auth.cluster, timeout_ms, templates, auth.response_headers)
        return found | ({"signin": self.text(auth.signin)} if auth.signin else {})

    def _named(self, template: str) -> str:
        """The name under which the script leaves the expanded template."""
        values = self._request.setdefault("values", {})
        name = f"v{len(values)}"
        values[name] = template
        return name

    def _format(self, template: str) -> str:
        """A format string of Envoy for the template."""
        text = self.text(template)
        return text.replace("%", "%%") if is_constant(text) else f"%DYNAMIC_METADATA({STATE}:{self._named(text)})%"

    def _values(self, templates: Iterable[str]) -> list[Resource]:
        texts = map(self.text, templates)
        return [{"text": text} if is_constant(text) else {"named": self._named(text)} for text in texts]

    def _response(self) -> Resource:
        settings, found = self._rule.settings, dict[str, Any]()
        if settings.cors:
            found["cors"] = cors.response_headers(settings.cors)
        if settings.response_headers:
            found["headers"] = [[how, name, *self._values([text])] for how, name, text in settings.response_headers]
        if settings.response_edits:
            found["edits"] = [[part, *self._values(texts)] for part, *texts in settings.response_edits]
        if auth := settings.external_auth:
            found["cookies"] = "always" if auth.always_sets_cookie else "on_success"
        return found

    def _finished(self, fields: Resource, filters: Resource) -> Resource:
        response = self._response()
        metadata: dict[str, Resource] = {}
        if instructions := {name: part for name, part in (("request", self._request), ("response", response)) if part}:
            metadata[LOCATION], filters[LOCATION] = instructions, ENABLED
        rules = [("origin", f"^(?:({pattern})|.*)$", r"\1", "origin") for pattern in self._origins]
        if self._uses_groups:
            rules.append(("x-kajitori-uri", *group_list(self._rule.path), "groups"))
            filters[PATHS] = ENABLED
        if self._uses_groups or self._uses_path:
            metadata[PATHS] = {"groups": self._uses_groups}
        if "regex_rewrite" in fields.get("route", ()):
            metadata[PATHS] = metadata.get(PATHS, {}) | REWRITES
        if rules:
            filters[EXTRACTS] = extracts(rules)
        if filters:
            fields["typed_per_filter_config"] = filters
        return fields | {"metadata": {"filter_metadata": metadata}} if metadata else fields
