"""What users got, according to a supplied usage record."""

import json

import pytest

from kajitori.api.kinds import apps, core
from kajitori.api.objects.usage.durations import histogram_of
from kajitori.api.objects.usage.series import Claim, Connections, Container, Lookups, Peer, Resolver, Route, Space
from kajitori.api.times import micro_timestamp
from kajitori.testing.simulated import simulated_cluster
from kajitori.why.explanation import BadArguments, WhyError
from kajitori.why.questions import Question, respond
from kajitori.why.view import View
from tests.support.usage_record import MIB, requests, supply, using
from tests.why.catalogue.manifests import PORT, app, claim, doc, ingress, service, volume

NGINX = "nginx.ingress.kubernetes.io"
LIMITED = f"{PORT}, resources: {{limits: {{cpu: 20m}}}}"
THROTTLED = using(cpu=0.02, periods=150, throttled_periods=120, cpu_limit=0.02)
WEB = Container("Deployment/web", "web-1", "app")


class Shop:
    """The Ingress `web` leads to the Deployment `web`, which calls `store`. All have been there for ten minutes."""

    def __init__(self, cluster, monkeypatch):
        self.cluster, self.logs = cluster, {}
        self._raw = cluster.client.raw
        monkeypatch.setattr(cluster.client, "raw", self._respond)

    async def install(self, web=PORT, annotations=""):
        store = app(
            f"{PORT}, volumeMounts: [{{name: data, mountPath: /data}}]",
            "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]",
            name="store",
        )
        caller = app(f"{web}, env: [{{name: STORE_URL, value: 'http://store'}}]")
        await self.cluster.apply([volume(), claim(), store, service(name="store"), caller, service()])
        await self.annotate(annotations)
        await self.cluster.advance(600)
        (pod,) = (await self.cluster.client.list(core.POD, "default", label_selector="app=web,!part")).items
        self.pod = pod["metadata"]["name"]

    async def annotate(self, annotations):
        await self.cluster.apply(ingress(metadata=f"annotations: {{{annotations}}}"))

    def got(self, count, status=200, since_s=-300, until_s=0, *, path="/", ms=5, reason="via_upstream", **route):
        """So many requests in each 15 s."""
        pod = self.pod if reason == "via_upstream" else ""
        route = Route("Ingress/web", "shop.test", route.pop("rule", "/"), "web", pod, status, reason)._replace(**route)
        supply(self.cluster, route, requests(count, ms, path), since_s, until_s)

    def log(self, name, lines, ages_s):
        """The pods of this workload have logged the lines at each of these times."""
        times = (micro_timestamp(self.cluster.clock.now() - each) for each in ages_s)
        self.logs[name] = "".join(f"{time[:-1]}000Z {line}\n" for time in times for line in lines)

    async def ask(self, *words, **options):
        view = View(self.cluster.client, self.cluster.clock)
        self.response = await respond(Question(words=words, **options), view, "default")
        self.text = self.response.text()
        return self.response.result

    async def cases(self, **options):
        return [each.cause.case for each in (await self.ask(**options)).findings]

    async def _respond(self, method, target, *rest, **named):
        for name, log in self.logs.items():
            if f"/pods/{name}" in target and "/log?" in target:
                return 200, {}, log.encode()
        return await self._raw(method, target, *rest, **named)


@pytest.fixture
async def shop(monkeypatch):
    async with simulated_cluster(1, heartbeat_s=120, journal=True) as cluster:
        yield Shop(cluster, monkeypatch)


@pytest.mark.parametrize(
    ("outcome", "case", "says"),
    [
        ({"count": 200, "status": 500}, "errors", "from pod web-"),
        ({"count": 1, "status": 500, "path": "/pay"}, "errors", "/pay"),
        ({"count": 20, "status": 502, "pod": "web-2"}, "errors", "from pod web-2"),
        ({"count": 2, "ms": 3000, "path": "/search"}, "slow", "/search"),
        ({"count": 2, "status": 499, "ms": 5000, "path": "/search"}, "slow", "499"),
    ],
)
async def test_errors_or_slowness_count_although_most_requests_succeed(shop, outcome, case, says):
    await shop.install()
    shop.got(1000)
    shop.got(**outcome)
    assert await shop.cases() == [case]
    assert says in shop.text and "Changed" not in shop.text


@pytest.mark.parametrize(
    ("annotation", "status", "reason", "case"),
    [
        ("proxy-body-size: 1k", 413, "direct_response", "body_size"),
        ("whitelist-source-range: 192.0.2.0/24", 403, "rbac_access_denied_matched_policy[none]", "source_range"),
        ("limit-rps: '1'", 503, "local_rate_limited", "rate_limit"),
        ("auth-url: 'http://store.default.svc/'", 500, "lua_response", "auth_service"),
        ("auth-url: 'http://store.default.svc/'", 401, "lua_response", "authentication"),
        ("backend-protocol: HTTPS", 503, "upstream_reset{TLS_error:|268435703:WRONG_VERSION_NUMBER}", "protocol"),
        ("proxy-read-timeout: '1'", 504, "stream_idle_timeout", "timeout"),
    ],
)
async def test_a_response_of_the_proxy_names_its_annotation(shop, annotation, status, reason, case):
    await shop.install(annotations=f"{NGINX}/{annotation}")
    shop.got(10, status, reason=reason)
    assert await shop.cases() == [case]
    assert f"{NGINX}/{annotation.partition(':')[0]}" in shop.response.result.findings[0].cause.message
    assert "Service webへの" in shop.response.text("ja")


@pytest.mark.parametrize(
    "noise",
    [
        {"count": 50, "status": 404, "path": "/wp-login.php"},
        {"count": 50, "status": 404, "path": "/admin"},
        {"count": 50, "status": 403, "path": "/.env"},
        {"count": 50, "status": 403, "reason": "rbac_access_denied_matched_policy[none]"},
        {"count": 50, "status": 401, "reason": "lua_response"},
        {"count": 50, "status": 503, "reason": "local_rate_limited", "since_s": -60},
        {"count": 5, "ms": 30_000, "path": "/poll"},
        {"count": 5, "status": 101, "ms": 5000, "path": "/socket"},
        {"count": 9, "status": 500, "since_s": -120, "until_s": -60},
        {"count": 500, "ms": 2000, "since_s": -60},
        {"count": 2, "ms": 1500, "path": "/report", "since_s": -600},
    ],
    ids=[
        "bots",
        "bots with one path",
        "blocked bots",
        "strangers",
        "challenges",
        "flood",
        "long poll",
        "WebSocket",
        "ended",
        "burst",
        "always slow",
    ],
)
async def test_a_healthy_application_has_no_finding(shop, noise):
    await shop.install()
    await shop.annotate("owner: web-team")
    await shop.cluster.advance(150)
    shop.got(20, since_s=-600)
    shop.got(**{"since_s": -150, **noise})
    assert await shop.cases() == [], shop.text


async def test_a_path_that_has_become_a_little_slow_is_a_finding(shop):
    await shop.install()
    shop.got(20, since_s=-600)
    shop.got(2, since_s=-600, until_s=-165, path="/report")
    shop.got(2, since_s=-150, path="/report", ms=1500)
    assert await shop.cases() == ["slow"]


@pytest.mark.parametrize(("is_used", "cases"), [(False, ["below"]), (True, [])])
async def test_an_exact_rule_that_misses_its_requests_is_named(shop, is_used, cases):
    await shop.install()
    front = ingress()
    paths = front["spec"]["rules"][0]["http"]["paths"]
    paths.append({"path": "/media", "pathType": "Exact", "backend": paths[0]["backend"]})
    await shop.cluster.apply(front)
    await shop.cluster.advance(300)
    shop.got(20)
    shop.got(2, 404, path="/media/a.jpg")
    if is_used:
        supply(shop.cluster, Route("Ingress/web", "shop.test", "/media", "web", shop.pod, 200, ""), requests(1, 5, "/"))
    assert await shop.cases() == cases, shop.text


@pytest.mark.parametrize(
    ("servers", "ms", "cases"),
    [
        ("10.244.9.9, 10.96.0.10", 5000, ["not_first"]),
        ("10.244.9.9, 10.96.0.10", 5, []),
        ("10.96.0.10", 5000, ["slow"]),
    ],
)
async def test_a_dns_server_before_the_clusters_is_named_if_requests_are_slow(shop, servers, ms, cases):
    await shop.install()
    await shop.cluster.apply(app(PORT, f"dnsPolicy: None, dnsConfig: {{nameservers: [{servers}]}}"))
    await shop.cluster.advance(900)
    shop.got(5, ms=ms)
    assert await shop.cases() == cases, shop.text


async def test_the_lost_connections_of_a_rollout_are_no_finding(shop):
    await shop.install()
    await shop.cluster.apply(app(LIMITED))
    await shop.cluster.advance(30)
    shop.got(20)
    shop.got(9, 503, -30, reason="upstream_reset_before_response_started")
    assert await shop.cases() == [], shop.text


async def test_a_route_is_not_blamed_if_it_served_for_minutes_after_its_change(shop):
    await shop.install()
    await shop.annotate("owner: web-team")
    await shop.cluster.advance(200)
    shop.got(20, since_s=-600)
    shop.got(9, 500, -60)
    assert await shop.cases() == ["errors"] and "Changed" not in shop.text


async def test_the_rejections_in_the_log_of_a_pod_that_serves_users_are_no_finding(shop):
    await shop.install()
    shop.logs["web"] = '- "GET / HTTP/1.1" 200 1\n- "GET /api/login HTTP/1.1" 404 1\n' * 9
    assert await shop.cases() == ["not_found"]
    shop.got(20)
    assert await shop.cases() == []


@pytest.mark.parametrize(("has_served", "cases"), [(False, ["rejected"]), (True, [])])
async def test_only_rejections_count_if_nothing_has_ever_succeeded(shop, has_served, cases):
    await shop.install()
    shop.got(3, 404, path="/admin")
    if has_served:
        shop.got(20, since_s=-7500, until_s=-7200)
    assert await shop.cases() == cases


@pytest.mark.parametrize("outcome", [{"status": 500}, {"status": 404}, {"ms": 2000}])
@pytest.mark.parametrize("has_moved", [True, False])
async def test_a_change_is_blamed_only_if_errors_or_latency_moved_with_it(shop, outcome, has_moved):
    await shop.install()
    await shop.annotate(f"{NGINX}/upstream-vhost: other")
    await shop.cluster.advance(90)
    onset_s = -90 if has_moved else -240
    shop.got(20, since_s=-600, until_s=onset_s - 15)
    shop.got(20, since_s=onset_s, **outcome)
    (found,) = (await shop.ask()).findings
    assert bool(found.cause.change) == has_moved == ("undo that change" in shop.text)


@pytest.mark.parametrize(
    ("outcome", "cases"),
    [
        ({}, []),
        ({"ms": 2500}, ["periods"]),
        ({"status": 500}, ["errors"]),
        ({"status": 504, "ms": 2500}, ["periods"]),
        ({"ms": 2500, "since_s": -90}, ["slow"]),
    ],
    ids=["fast", "slow", "failing", "timing out", "slow only lately"],
)
async def test_throttling_is_named_if_it_coincides_with_slow_requests(shop, outcome, cases):
    await shop.install(LIMITED)
    supply(shop.cluster, WEB, THROTTLED)
    if "since_s" in outcome:
        shop.got(5, since_s=-600, until_s=-105)
    shop.got(5, **outcome)
    assert await shop.cases() == cases
    assert "throttled in 80% of the periods of its CPU limit of 20m" in shop.text


async def test_a_new_workload_has_no_usual_load_and_no_time_without_throttling(shop):
    await shop.install(LIMITED)
    supply(shop.cluster, WEB, THROTTLED, -60)
    shop.got(6, since_s=-60, until_s=-45)
    shop.got(20, since_s=-30, ms=2500)
    assert await shop.cases() == ["periods"]


@pytest.mark.parametrize(("status", "cases"), [(500, ["claim"]), (200, [])])
async def test_the_full_claim_of_a_server_is_named_if_requests_fail(shop, status, cases):
    await shop.install()
    supply(shop.cluster, Claim("data"), Space(1024 * MIB, 0, 1024 * MIB))
    shop.got(5, status)
    assert await shop.cases() == cases
    assert "claim data of container app is full" in shop.text


async def test_the_holder_of_exhausted_connections_is_named(shop):
    await shop.install()
    shop.logs["web"] = "ERR max number of clients reached: error\n" * 5
    for owner, count in (("Deployment/web", 2), ("Deployment/mailer", 98)):
        supply(shop.cluster, Peer(owner, "a", "Service/default/store", 80), Connections(count))
    first, *_ = (await shop.ask()).findings
    assert first.cause.root.name == "mailer"
    assert "Deployment/mailer holds 98 of the 100 connections to Service store" in first.cause.message


async def test_a_past_time_has_its_own_findings_and_changes(shop):
    await shop.install()
    await shop.cluster.apply(app(LIMITED))
    await shop.cluster.advance(300)
    await shop.cluster.apply(app())
    await shop.cluster.advance(900)
    supply(shop.cluster, WEB, using(), -1500, -1215)
    supply(shop.cluster, WEB._replace(pod="web-2"), THROTTLED, -1200, -900)
    shop.got(5, since_s=-1500, until_s=-1215)
    shop.got(5, since_s=-1200, until_s=-900, ms=2500)
    shop.got(5, since_s=-885)

    assert await shop.cases() == await shop.cases(at="22m") == []
    assert await shop.cases(at="17m") == ["periods"]
    assert "20m" in str(shop.response.result.findings[0].cause.change.fields) and "Undo" not in shop.text
    assert not (await shop.ask("deployment/web", at="17m")).ok


async def test_a_past_time_shows_oom_kills(shop):
    await shop.install()
    supply(shop.cluster, WEB, using(oom_kills=1, restarts=1, memory_limit_bytes=64 * MIB), -330, -315)
    assert await shop.cases(at="5m") == ["memory"]
    assert "limit: 64Mi" in shop.text


async def test_a_time_without_measurements_is_an_error(shop):
    await shop.install()
    with pytest.raises(WhyError, match="no usage record"):
        await shop.ask(at="1h")
    shop.got(5)
    for at, error in (("1h", "nothing was measured"), ("2999-01-01T00:00", "future")):
        with pytest.raises(WhyError, match=error):
            await shop.ask(at=at)
    with pytest.raises(BadArguments, match="must be a duration"):
        await shop.ask(at="three")


NO_RULE = {"status": 404, "reason": "no_rule", "service": "", "rule": ""}


@pytest.mark.parametrize(
    ("outcome", "case"),
    [
        (NO_RULE, "no_rule"),
        ({"status": 404, "service": "store", "pod": "store-1"}, "rejected"),
        ({"status": 308, "reason": "direct_response"}, "redirected"),
        ({"status": 302}, "redirected"),
    ],
)
async def test_a_path_that_no_longer_succeeds_names_the_change(shop, outcome, case):
    await shop.install()
    await shop.annotate(f"{NGINX}/upstream-vhost: other")
    await shop.cluster.advance(90)
    shop.got(20, since_s=-600, until_s=-105, path="/item/1")
    shop.got(20, since_s=-90, path="/item/2", **outcome)
    assert await shop.cases() == [case] and "upstream-vhost" in shop.text, shop.text


@pytest.mark.parametrize(
    ("successes", "outcome", "cases"),
    [
        (10, {"status": 401}, ["rejected"]),
        (20, {"status": 401}, []),
        (20, {"status": 401, "pod": "web-2"}, ["rejected"]),
        (20, {"status": 308, "reason": "direct_response"}, []),
        (10, {"status": 503, "reason": "local_rate_limited"}, ["rate_limit"]),
        (10, {"status": 404, "path": "/wp-login.php"}, []),
        (20, NO_RULE | {"path": "/robots.txt"}, []),
    ],
    ids=["users", "guessed passwords", "one pod", "on to HTTPS", "rate limit", "bots instead of users", "crawlers"],
)
async def test_rejections_count_if_they_displace_successes_or_spare_a_pod(shop, successes, outcome, cases):
    await shop.install()
    shop.got(20, since_s=-600, until_s=-105)
    shop.got(successes, since_s=-90)
    shop.got(10, since_s=-90, **outcome)
    assert await shop.cases() == cases, shop.text


async def test_a_finding_counts_the_requests_of_all_paths_and_none_of_a_bot(shop):
    await shop.install()
    for path in ("/cart", "/pay"):
        shop.got(10, since_s=-600, until_s=-105, path=path)
        shop.got(10, 404, -90, path=path)
    shop.got(5, 404, -90, path="/wp-login.php")
    assert await shop.cases() == ["rejected"]
    assert "140 of 175 requests" in shop.text and "140x 404" in shop.text, shop.text


async def test_the_redirects_of_a_monitor_are_no_finding_when_the_users_have_left(shop):
    await shop.install(annotations=f"{NGINX}/force-ssl-redirect: 'true'")
    for path in ("/", "/cart"):
        shop.got(3, 308, -600, reason="direct_response", path=path)
    assert await shop.cases() == ["https_only"]
    shop.got(20, since_s=-600, until_s=-150)
    assert await shop.cases() == [], shop.text


@pytest.mark.parametrize(
    ("outcome", "case"),
    [
        ({"status": 404, "rule": "/api", "path": "/api/cart"}, "rejected"),
        ({"status": 413, "path": "/up"}, "too_large"),
        ({"status": 404, "path": "/static/app.css"}, "rejected"),
        (NO_RULE | {"path": "/assets/app.css"}, "no_rule"),
        ({"status": 301, "reason": "redirect_loop", "path": "/a"}, "loop"),
    ],
)
async def test_what_has_never_worked_counts_beside_what_does(shop, outcome, case):
    await shop.install()
    shop.got(50)
    shop.got(3, **outcome)
    assert await shop.cases() == [case], shop.text


@pytest.mark.parametrize(
    ("since_s", "status", "cases"), [(-600, 502, ["foreign"]), (-600, 200, []), (-90, 502, ["errors"])]
)
async def test_a_doubtful_setting_is_named_if_requests_have_failed_from_the_beginning(shop, since_s, status, cases):
    other = app(f"{PORT}, image: other, name: other", name="admin")
    other["spec"]["selector"]["matchLabels"] |= {"app": "web", "part": "admin"}
    await shop.cluster.apply(other)
    await shop.install()
    shop.got(20, since_s=-600)
    shop.got(20, status, since_s)
    assert await shop.cases() == cases, shop.text


async def test_the_log_of_the_replica_that_fails_is_read_although_its_errors_are_sparse(shop):
    await shop.install()
    await shop.cluster.apply(app(f"{PORT}, env: [{{name: STORE_URL, value: 'http://store'}}]", spec="replicas: 3"))
    await shop.cluster.advance(900)
    pods = (await shop.cluster.client.list(core.POD, "default", label_selector="app=web")).items
    last = max(each["metadata"]["name"] for each in pods)
    lines = ['ERROR relation "carts" does not exist', *["served"] * 20] * 2
    shop.log(last, lines, [5])
    shop.got(20, since_s=-600)
    assert await shop.cases() == []
    shop.got(5, 500, pod=last)
    assert await shop.cases() == ["schema"], shop.text


@pytest.mark.parametrize(("server", "is_blamed"), [("store", True), ("elsewhere", False)])
async def test_a_new_client_of_a_server_is_blamed_if_requests_became_slow_at_once(shop, server, is_blamed):
    await shop.install()
    await shop.cluster.apply(app(f"env: [{{name: DB_URL, value: 'http://{server}'}}]", name="migrate", kind="Job"))
    await shop.cluster.advance(90)
    shop.got(20, since_s=-600, until_s=-105)
    shop.got(20, since_s=-90, ms=4000)
    assert await shop.cases() == ["slow"]
    assert ("created Job default/migrate" in shop.text) == is_blamed, shop.text


async def test_a_finding_behind_failing_requests_gets_their_change(shop):
    await shop.install()
    await shop.cluster.apply(app(f"{PORT}, env: [{{name: MODE, value: replica}}]"))
    await shop.cluster.advance(90)
    shop.logs["web"] = "ERROR cannot execute INSERT in a read-only transaction\n" * 5
    shop.got(20, since_s=-600, until_s=-105)
    shop.got(20, 500, -90)
    assert await shop.cases() == ["replica"] and "MODE" in shop.text and "undo that change" in shop.text, shop.text
    assert "140x 500 from pod" in shop.text


@pytest.mark.parametrize(("kills", "status", "cases"), [(2, 200, ["workers"]), (0, 502, ["errors"])])
async def test_the_killed_workers_of_a_ready_container_are_named(shop, kills, status, cases):
    await shop.install(f"{PORT}, resources: {{limits: {{memory: 64Mi}}}}")
    supply(shop.cluster, WEB, using(oom_kills=kills, memory_limit_bytes=64 * MIB))
    shop.got(5, status)
    assert await shop.cases() == cases, shop.text


@pytest.mark.parametrize("ms", [5, 3000])
@pytest.mark.parametrize(
    ("arguments", "key", "value", "case"),
    [
        ("--threads, '8'", WEB, using(cpu=0.9), "busy"),
        ("--workers, '1'", WEB, using(), "single"),
        ("--workers, '1', --threads, '8'", WEB, using(), "slow"),
        ("", Resolver("Deployment/web", "web-1"), Lookups(9, 0, 9, histogram_of({2000: 9})), "lookups"),
    ],
)
async def test_a_bottleneck_is_named_only_if_requests_are_slow(shop, arguments, key, value, case, ms):
    await shop.install(f"{PORT}, args: [{arguments}]")
    supply(shop.cluster, key, value)
    shop.got(5, ms=ms)
    assert await shop.cases() == ([case] if ms > 5 else []), shop.text


async def test_the_rejections_that_a_server_behind_a_proxy_logs_are_no_finding(shop):
    await shop.install()
    shop.logs["store"] = "[I] completed GET /api/x for 10.244.0.9:4, 404 Not Found in 1ms\n" * 9
    shop.got(20)
    assert await shop.cases() == ["not_found"]
    shop.got(20, 404, path="/api/x")
    assert await shop.cases() == [], shop.text


@pytest.mark.parametrize(("is_recreated", "cases"), [(True, ["resolved"]), (False, ["connection"])])
async def test_the_old_address_of_a_recreated_service_is_named(shop, is_recreated, cases):
    await shop.install()
    if is_recreated:
        await shop.cluster.client.delete(core.SERVICE, "store", "default")
        await shop.cluster.apply(service(name="store"))
        await shop.cluster.advance(90)
    shop.logs["web"] = "[error] connect() to 10.96.254.254:80 failed: Connection timed out\n" * 9
    assert (await shop.cases())[:1] == cases, shop.text


@pytest.mark.parametrize(("status", "case"), [(401, "rejected"), (303, "redirected")])
@pytest.mark.parametrize("is_scaled", [True, False])
async def test_a_few_users_who_are_turned_away_count_only_after_a_change(shop, status, case, is_scaled):
    await shop.install()
    if is_scaled:
        await shop.cluster.client.patch(apps.DEPLOYMENT, "web", {"spec": {"replicas": 2}}, "default")
    await shop.cluster.advance(90)
    shop.got(50, since_s=-600)
    shop.got(2, since_s=-600, path="/account")
    shop.got(2, status, -90, path="/account")
    assert await shop.cases() == ([case] if is_scaled else []), shop.text


@pytest.mark.parametrize(("ms", "cases"), [(3000, ["logged"]), (5, [])])
async def test_the_slow_queries_in_a_log_are_named_only_if_requests_are_slow(shop, ms, cases):
    await shop.install()
    shop.log("store", ["LOG:  duration: 2900.1 ms  statement: SELECT * FROM carts"] * 3, [5])
    supply(shop.cluster, Container("Deployment/store", "store-1", "app"), using())
    shop.got(5, ms=ms)
    assert await shop.cases() == cases, shop.text


@pytest.mark.parametrize(("successes", "cases"), [(0, ["slow"]), (5, [])])
async def test_clients_that_leave_after_a_minute_count_unless_they_may_poll(shop, successes, cases):
    await shop.install()
    if successes:
        shop.got(successes)
    shop.got(5, 499, ms=60_000, reason="downstream_remote_disconnect", path="/wait")
    assert await shop.cases() == cases, shop.text


async def test_a_rule_that_leads_to_a_database_is_named(shop):
    await shop.install("ports: [{containerPort: 6379}]")
    await shop.cluster.apply(service("port: 80, targetPort: 6379"))
    await shop.cluster.advance(600)
    shop.got(5, 503, reason="upstream_reset_before_response_started")
    assert await shop.cases() == ["not_http"], shop.text


async def test_a_database_that_rejects_a_password_is_no_client_of_its_namesake(shop):
    await shop.install(f"{PORT}, image: web")
    caller = app(f"{PORT}, env: [{{name: STORE_URL, value: 'http://store'}}, {{name: REDIS_PASSWORD, value: one1}}]")
    login = "{name: POSTGRES_USER, value: web}, {name: POSTGRES_PASSWORD, value: other2}"
    await shop.cluster.apply([caller, app(f"{PORT}, env: [{login}]", name="store")])
    await shop.cluster.advance(900)
    shop.logs["store"] = 'FATAL:  password authentication failed for user "web"\n' * 5
    assert "password" not in await shop.cases(), shop.text


async def change_file(shop, old, new):
    def settings(line):
        return doc("ConfigMap", "web") | {"data": {"web.conf": "# the same\n" * 20 + f"{line}\nport 80\n"}}

    await shop.cluster.apply(settings(old))
    await shop.install(f"{PORT}, envFrom: [{{configMapRef: {{name: web}}}}]")
    await shop.cluster.apply(settings(new))
    await shop.cluster.advance(90)
    shop.got(20, since_s=-600, until_s=-105)
    shop.got(20, 500, -90)
    await shop.ask()


async def test_the_change_of_a_file_is_shown_by_its_lines(shop):
    await change_file(shop, "timeout 9", "timeout 1")
    assert "| - timeout 9\n    | + timeout 1\n" in shop.text, shop.text


@pytest.mark.parametrize(("status", "prefix"), [(401, "/api"), (404, "/api/v1/carts")])
@pytest.mark.parametrize(("names", "cases"), [(["me"], []), (["me", "orders"], ["rejected"])])
async def test_one_path_that_never_succeeds_may_be_that_of_anonymous_visitors(shop, status, prefix, names, cases):
    await shop.install()
    shop.got(50)
    for name in names:
        shop.got(5, status, path=f"{prefix}/{name}")
    assert await shop.cases() == cases, shop.text
    assert f"{prefix}/me" in shop.text


async def test_a_doubt_about_another_rule_does_not_hide_an_outage(shop):
    await shop.install()
    front = ingress(metadata=f"annotations: {{{NGINX}/rewrite-target: /}}")
    paths = front["spec"]["rules"][0]["http"]["paths"]
    paths.append(paths[0] | {"path": "/status", "backend": {"service": {"name": "store", "port": {"number": 80}}}})
    await shop.cluster.apply(front)
    await shop.cluster.advance(600)
    shop.got(20, 500)
    assert await shop.cases() == ["errors"], shop.text


async def test_an_outage_is_certain_although_its_cause_is_not(shop):
    await shop.install()
    supply(shop.cluster, Claim("data"), Space(1024 * MIB, 0, 1024 * MIB))
    shop.got(5, 500)
    found = await shop.ask()
    assert (found.state, [each.cause.state for each in found.findings]) == ("broken", ["unknown"])


async def test_the_kills_at_an_earlier_memory_limit_are_no_finding(shop):
    await shop.install(f"{PORT}, resources: {{limits: {{memory: 2Gi}}}}")
    supply(shop.cluster, WEB, using(oom_kills=2, memory_limit_bytes=64 * MIB))
    assert await shop.cases() == []


@pytest.mark.parametrize(
    ("old", "new", "shown"),
    [
        ("token Planted-one", "token ;Planted-two", ("token <redacted>", "token <redacted, changed>")),
        ("token_ttl: 3600", "token_ttl: 1", None),
        ("fastcgi_pass php:9000;", "proxy_pass http://token-service:8080;", None),
    ],
)
async def test_a_changed_line_ends_where_it_speaks_of_a_credential(shop, old, new, shown):
    await change_file(shop, old, new)
    assert "| - {}\n    | + {}\n".format(*shown or (old, new)) in shop.text, shop.text
    assert "Planted" not in json.dumps(shop.response.result.findings[0].cause.change.fields)


@pytest.mark.parametrize(
    ("host", "successes", "cases"), [("192.0.2.7", 20, []), ("192.0.2.7", 0, ["origin"]), ("shop.test", 20, ["origin"])]
)
async def test_a_rejected_ip_is_that_of_a_bot_if_the_pod_serves_users(shop, host, successes, cases):
    await shop.install()
    shop.log("web", [f"ERROR django.security.DisallowedHost: Invalid HTTP_HOST header: '{host}'."], (9, 5, 1))
    if successes:
        shop.got(successes)
    shop.got(1, 400)
    assert await shop.cases() == cases


async def test_a_rule_that_has_been_pointed_at_a_static_site_is_blamed_for_its_missing_files(shop):
    await shop.install()
    await shop.cluster.apply([app(PORT, name="static"), service(name="static")])
    await shop.cluster.advance(600)
    (pod,) = (await shop.cluster.client.list(core.POD, "default", label_selector="app=static")).items
    moved = ingress()
    moved["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["name"] = "static"
    await shop.cluster.apply(moved)
    await shop.cluster.advance(90)
    lines = [
        '[error] 7#7: *1 open() "/www/api/v1/repos" failed (2: No such file or directory), "GET /api/v1/repos"',
        '10.244.0.9 - - "GET /api/v1/repos HTTP/1.1" 404 135 "-" "curl/8"',
    ]
    shop.log("static", lines, range(80, 0, -5))
    shop.got(20, since_s=-600, until_s=-105, path="/api/v1/repos")
    shop.got(20, 404, -90, path="/api/v1/repos", service="static", pod=pod["metadata"]["name"])
    first = (await shop.ask()).findings[0].cause
    assert (first.root.kind, first.change.object.kind) == ("Ingress", "Ingress"), shop.text
