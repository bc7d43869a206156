"""Annotations of ingress-nginx, as their authors expect them to work."""

from kajitori.api.meta import Object
from kajitori.network.envoy.resources.settings import BasicAuth, SessionAffinity, Settings
from kajitori.network.ingress.annotations.parser import PREFIX, read_settings
from tests.support.network.ingresses import WEB, compiled, ingress, routes_of


def read(**annotations: str) -> tuple[Settings, list[str]]:
    return read_settings({PREFIX + name.replace("_", "-"): text for name, text in annotations.items()}, "shop")


def test_omitted_settings_have_defaults() -> None:
    assert read_settings({"app": "web"}, "shop") == (Settings(), [])


def test_values_are_read_as_nginx_reads_them() -> None:
    settings, problems = read(
        proxy_body_size="8m", proxy_read_timeout="30", proxy_send_timeout="90", backend_protocol="https", use_regex="1"
    )
    assert problems == []
    assert (settings.body_bytes_max, settings.silence_s, settings.protocol) == (8 << 20, 90, "HTTPS")
    assert settings.use_regex


def test_sessions_and_passwords_have_settings_of_their_own() -> None:
    settings, _ = read(affinity="cookie", session_cookie_name="sid", session_cookie_expires="60", auth_realm="x")
    assert settings.stickiness == SessionAffinity("sid", lifetime_s=60)
    assert settings.auth is None
    assert read(auth_type="basic", auth_secret="shop/users")[0].auth == BasicAuth("users")


def test_escaped_slash_does_not_bypass_basic_auth() -> None:
    users = {"auth-type": "basic", "auth-secret": "users"}
    open_path, guarded = ingress("a", "/"), ingress("b", "/admin", annotations=users)
    (first, *_) = routes_of(compiled(open_path, guarded))
    assert (first["match"], first["direct_response"]["status"]) == ({"safe_regex": {"regex": ".*%2[fF].*"}}, 400)
    (first, *_) = routes_of(compiled(open_path))
    assert "route" in first


def test_traefiks_entry_points_separate_the_ports() -> None:
    def entering(name: str, entry: str, **more: str) -> Object:
        found = ingress(name, "/", annotations=more)
        found["metadata"]["annotations"]["traefik.ingress.kubernetes.io/router.entrypoints"] = entry
        return found

    resources = compiled(entering("a", "web", **{"permanent-redirect": "https://x.test"}), entering("b", "websecure"))
    assert resources.notices == []
    schemes = [route["match"].get("headers", [{}])[0].get("string_match") for route in routes_of(resources)]
    assert schemes == [{"exact": "http"}, {"exact": "https"}, {"exact": "https"}, None]


def test_traefik_service_settings_apply_to_its_ingresses() -> None:
    names = {"serversscheme": "https", "sticky.cookie": "true", "sticky.cookie.name": "sid"}
    meta = {
        **WEB["metadata"],
        "annotations": {f"traefik.ingress.kubernetes.io/service.{k}": v for k, v in names.items()},
    }
    resources = compiled(ingress("a", "/"), services=({**WEB, "metadata": meta},))
    assert list(resources.clusters) == ["shop/web/80/HTTPS"]
    assert "envoy.filters.http.stateful_session" in routes_of(resources)[0]["typed_per_filter_config"]


def test_an_alias_has_the_rules_of_its_host() -> None:
    resources = compiled(ingress("a", "/x", annotations={"server-alias": "www.shop.test, *.shop.test"}))
    assert len(routes_of(resources, "www.shop.test")) == len(routes_of(resources)) == 3
    assert not read(server_alias="a b")[0].aliases


def test_alias_does_not_take_over_an_existing_host() -> None:
    older = ingress("a", "/", "/login", annotations={"server-alias": "bank.test"})
    bank = ingress("b", "/", host="bank.test")
    assert routes_of(compiled(older, bank), "bank.test") == routes_of(compiled(bank), "bank.test")


def test_catch_all_source_range_blocks_nobody() -> None:
    """cert-manager writes them for its own path. They must not change how the host's other paths are treated."""
    assert read(whitelist_source_range="0.0.0.0/0,::/0") == (Settings(https_redirect=True), [])
    assert read(whitelist_source_range="0.0.0.0/0")[0].allowed == ("0.0.0.0/0",)
    solver = ingress("solver", "/token", annotations={"whitelist-source-range": "0.0.0.0/0,::/0"})
    assert not any("%2" in str(route["match"]) for route in routes_of(compiled(ingress("web", "/"), solver)))


def test_implementation_specific_path_is_a_character_prefix() -> None:
    for kind, match in (("ImplementationSpecific", {"prefix": "/api"}), ("Prefix", {"path_separated_prefix": "/api"})):
        assert routes_of(compiled(ingress("web", "/api", kind=kind)))[1]["match"] == match


def test_streamed_body_size_is_limited() -> None:
    first, *_, last = routes_of(compiled(ingress("web", "/", annotations={"proxy-body-size": "1k"})))
    assert first["direct_response"]["status"] == 413
    assert "'max_request_bytes': 1024" in str(last["typed_per_filter_config"])


def canary(**annotations: str) -> list[Object]:
    """The shop, and a canary for a Service of its own."""
    other = ingress(
        "new", "/", annotations={"canary": "true"} | {n.replace("_", "-"): t for n, t in annotations.items()}
    )
    other["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["name"] = "new"
    return [ingress("old", "/"), other]


NEW: Object = {**WEB, "metadata": {"namespace": "shop", "name": "new"}}


def test_canary_gets_its_weight_of_the_requests() -> None:
    resources = compiled(*canary(canary_weight="20"), services=(NEW,))
    every = routes_of(resources)[-1]
    shares = every["route"]["weighted_clusters"]["clusters"]
    assert [(resources.upstreams[one["name"]].key.name, one["weight"]) for one in shares] == [("web", 80), ("new", 20)]
    assert resources.notices == []


def test_canary_precedence_is_header_then_cookie_then_weight() -> None:
    found = routes_of(compiled(*canary(canary_by_header="X-New", canary_by_cookie="new"), services=(NEW,)))
    asked = [
        (route["match"].get("headers", [{}])[0].get("name"), route["route"]["cluster"][:11]) for route in found[1::2]
    ]
    old, new = "shop/web/80", "shop/new/80"
    assert asked == [("X-New", new), ("X-New", old), ("cookie", new), ("cookie", old), (None, old)]


def test_ineffective_canary_is_reported_and_changes_nothing() -> None:
    main, other = canary(canary_weight="20")
    missing = compiled(main, other)
    assert routes_of(missing) == routes_of(compiled(main))
    assert [notice.message for notice in missing.notices] == [
        "shop.test/ gets no requests as a canary: Service shop/new does not exist"
    ]
    (notice,) = compiled(other, services=(NEW,)).notices
    assert "no other Ingress of its namespace has a rule for the same host and path" in notice.message


def test_a_canary_takes_no_requests_of_another_namespace() -> None:
    main, other = canary(canary_weight="100")
    other["metadata"]["namespace"] = "strangers"
    found = compiled(main, other, services=({**WEB, "metadata": {"namespace": "strangers", "name": "new"}},))
    assert routes_of(found) == routes_of(compiled(main))
    assert [notice.owner.namespace for notice in found.notices] == ["strangers"]
