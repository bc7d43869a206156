"""Calls between services in a dump, where only the configuration and the logs are known."""

import pytest

from kajitori.why.scan import scan as scan_cluster
from kajitori.why.view import View
from tests.why.catalogue.manifests import PORT, app, behave, doc, service
from tests.why.snapshots import ask, conditions, event, pod, served

DENY_ALL = doc(
    "NetworkPolicy", "a-deny-all", "spec: {podSelector: {matchLabels: {app: billing}}, policyTypes: [Ingress]}"
)


def calling(*addresses):
    variables = ", ".join(f"{{name: S{number}_ADDR, value: '{each}'}}" for number, each in enumerate(addresses))
    return f"{PORT}, env: [{variables}]"


def policy(server="billing", client="orders", port=8080):
    rule = f"from: [{{podSelector: {{matchLabels: {{app: {client}}}}}}}], ports: [{{port: {port}, protocol: TCP}}]"
    spec = f"podSelector: {{matchLabels: {{app: {server}}}}}, policyTypes: [Ingress], ingress: [{{{rule}}}]"
    return doc("NetworkPolicy", "billing", f"spec: {{{spec}}}")


def scan(*objects):
    return [each.cause for each in ask(objects).result.findings]


def cases(*objects):
    return [f"{each.check}/{each.case}" for each in scan(*objects)]


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("biling:80", ["misspelled"]),
        ("billing:443", ["port"]),
        ("https://billing", []),
        ("billing:80", []),
        ("assistant:80", []),
    ],
)
def test_only_a_near_miss_of_a_service_needs_no_error(address, expected):
    found = scan(*served("billing"), pod("orders", calling(address)))
    assert [(each.case, each.state) for each in found] == [(each, "unknown") for each in expected]


def test_a_mistyped_address_comes_before_the_errors_of_its_callers():
    errors = "begin\nERROR no order\nend\nidle\n" * 5
    objects = [*served("billing"), *served("orders", container=calling("biling:80")), pod("app", log=errors)]
    assert cases(*objects) == ["dependency-address/misspelled", "logged-errors/errors"]


@pytest.mark.parametrize(
    ("log", "is_blamed"), [("panic: runtime error: index out of range", False), ("starting", True)]
)
def test_a_missing_service_is_suspected_only_if_a_crash_shows_no_other_reason(log, is_blamed):
    found = cases(pod("web", calling("assistant:80"), log=log, exit_code=2))
    assert ("dependency-address/absent" in found) == is_blamed


def test_an_error_without_a_host_makes_no_address_of_several_certain():
    web = pod("web", calling("assistant:80", "billing:80"), log="error: connection refused\n" * 3)
    assert {each.state for each in scan(*served("billing"), web)} == {"unknown"}


@pytest.mark.parametrize(
    ("mistake", "says"),
    [
        (
            {"port": 808},
            "orders is isolated from billing:80: NetworkPolicy billing allows only port 808",
        ),
        ({"port": "9000, endPort: 9100"}, "allows only port 9000-9100"),
        ({"client": "ordres"}, "orders cannot reach billing:80: NetworkPolicy billing selects app=ordres"),
        ({"server": "biling"}, "orders cannot reach billing:80: NetworkPolicy billing selects app=biling"),
        ({"client": "billing"}, "no rule allows TCP port 8080 from default/orders"),
    ],
)
def test_a_relayed_error_names_the_real_caller_and_the_mistaken_policy(mistake, says):
    web = pod("web", calling("orders:80"), log="ERROR no order: dial tcp billing:80: i/o timeout\n" * 3)
    found = scan(
        *served("billing"), *served("orders", container=calling("billing:80")), web, DENY_ALL, policy(**mistake)
    )
    (certain,) = (each for each in found if each.state == "broken")
    assert says in certain.message and certain.root.name == "billing"


def test_an_intended_denial_of_a_configured_address_is_no_finding():
    clients = [pod(name, calling("billing:80")) for name in ("orders", "web")]
    assert cases(*served("billing"), *clients, DENY_ALL, policy()) == []


def test_a_policy_that_misses_its_pods_is_named_without_a_client():
    assert cases(*served("billing"), DENY_ALL, policy(server="biling")) == ["service-traffic/unselected"]


def test_no_policy_is_blamed_for_a_wrong_target_port():
    orders = pod("orders", calling("billing:80"), log="dial tcp billing:80: i/o timeout\n" * 3)
    billing = served("billing", "{port: 80, targetPort: 3000}")
    assert cases(*billing, orders, DENY_ALL, policy()) == ["service-port/undeclared"]


@pytest.mark.parametrize(
    ("path", "case"),
    [
        ("/mnt/etc/host.yaml", "mounted-file/misspelled"),
        ("/etc/hosts.yaml", "mounted-file/elsewhere"),
        ("/mnt/etc/hosts.yaml", "dependency-address/port"),
    ],
)
def test_a_default_address_follows_from_a_missed_file(path, case):
    settings = doc("ConfigMap", "etc", "data: {hosts.yaml: 'billing: http://billing:80'}")
    log = 'Get "http://billing:9001/": connection refused\n' * 3
    web = pod("web", f"env: [{{name: HOSTS, value: {path}}}]", "volumes: [{name: etc, configMap: {name: etc}}]", log)
    assert cases(*served("billing"), settings, web)[0] == case
    assert [each.state for each in scan(*served("billing"), settings, web)].count("broken") == 1


def test_another_namespace_is_advised_only_if_nothing_nearer_is_meant():
    def first_fix(*objects):
        return scan(doc("Namespace", "other"), *served("other/redis"), *objects)[0].fix

    web = pod("web", calling("redis:80"), log="lookup redis: no such host", exit_code=1)
    assert first_fix(web) == "use the name redis.other"
    assert first_fix(web, *served("redis-svc")) == "use the name redis-svc"
    assert first_fix(web, pod("other/web")) == "create the Service, or correct the address"
    web["spec"]["containers"].append({"name": "redis", "image": "redis"})
    assert first_fix(web) == "use the name localhost"


async def test_a_server_without_pods_is_the_only_finding_for_its_clients(cluster):
    crash = behave("labels: {app: web}, runsFor: 1s, exitCode: 1, logs: 'billing:80: connection refused'")
    server = app(PORT, "serviceAccountName: absent", name="billing")
    await cluster.apply([crash, server, service(name="billing"), app(calling("billing:80"))])
    await cluster.advance(90)
    (found,) = (await scan_cluster(View(cluster.client, cluster.clock), "default")).findings
    assert found.cause.check == "creation-rejected" and "Deployment default/web" in found.affected


@pytest.mark.parametrize(
    ("error", "case", "state"),
    [
        ('failed to connect service "10.0.0.1:8080" within 1s: context deadline exceeded', "grpc", "unknown"),
        ("health rpc did not complete within 1s", "timeout", "broken"),
    ],
)
def test_a_mistake_comes_before_a_server_that_may_only_be_slow(error, case, state):
    ads = pod("ads", f"{PORT}, readinessProbe: {{grpc: {{port: 8080}}}}")
    ads["status"] |= conditions("Ready=False")
    ads["status"]["containerStatuses"][0]["ready"] = False
    web = pod("web", calling("billing:81"), log="ERROR dial tcp billing:81: connection refused\n" * 3)
    found = scan(*served("billing"), web, ads, event(ads, "Unhealthy", f"Readiness probe failed: timeout: {error}"))
    assert [(each.case, each.state) for each in found] == [("port", "broken"), (case, state)]


@pytest.mark.parametrize(
    ("address", "requests", "expected"),
    [
        ("billing:80", 1, [("unread", "unknown")]),
        ("billing:80", 3, [("unread", "broken")]),
        ("example.test:80", 1, []),
        ("example.test:80", 3, [("loopback", "broken")]),
    ],
)
def test_a_program_that_falls_back_to_localhost_ignores_its_variable(address, requests, expected):
    log = "started\n" + "POST /order\norder: connect ECONNREFUSED 127.0.0.1:80\n" * requests
    found = scan(*served("billing"), pod("orders", calling(address), log=log))
    assert [(each.case, each.state) for each in found] == expected
    assert all("S0_ADDR" in each.fix for each in found if each.case == "unread")


@pytest.mark.parametrize(
    "rule",
    [
        {"ports": [{"port": 9187, "protocol": "TCP"}]},
        {"from": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "prometheus"}}}]},
    ],
)
def test_a_rule_for_monitoring_is_not_taken_for_a_mistake(rule):
    restricted = policy()
    restricted["spec"]["ingress"].append(rule)
    objects = [*served("billing"), pod("orders"), doc("Namespace", "other"), pod("other/prometheus"), restricted]
    assert cases(*objects, pod("web", calling("billing:80"))) == []
    failing = pod("web", calling("billing:80"), log="dial tcp billing:80: i/o timeout\n" * 3)
    assert cases(*objects, failing) == ["dependency-policy/blocked"]


def test_a_crash_at_a_wrong_port_is_not_passed_on_to_a_server_with_the_right_one():
    web = pod("web", calling("orders:80"), log="dial tcp billing:81: connection refused", exit_code=1)
    assert cases(*served("billing"), *served("orders", container=calling("billing:80")), web) == [
        "dependency-address/port"
    ]


@pytest.mark.parametrize(
    "client",
    [
        [pod("web", "env: [{name: CORS_ORIGINS, value: 'http://cart:3000'}]")],
        [pod("web", calling("cart:80", "card:80"))],
        served("web", container=calling("web:9001")),
    ],
)
def test_an_address_with_another_purpose_is_no_near_miss(client):
    assert cases(*served("cart"), *client) == []


@pytest.mark.parametrize("log", ["lookup cart: no such host", "FATAL: the basket is not available"])
def test_the_same_name_in_another_namespace_outweighs_other_words(log):
    web = pod("web", calling("cart:80"), log=log, exit_code=1)
    found = cases(doc("Namespace", "other"), *served("other/cart"), *served("card"), web)
    assert "dependency-address/elsewhere" in found


def test_a_longer_name_with_the_same_port_is_no_near_miss():
    assert cases(*served("redis", "{port: 6379, targetPort: 8080}"), pod("web", calling("redis-replica:6379"))) == []


def test_a_policy_for_a_workload_without_pods_is_no_mistake():
    idle = app(spec="replicas: 0", name="order") | {"status": {"observedGeneration": 1}}
    objects = [*served("billing"), pod("orders", calling("billing:80")), policy(client="order")]
    assert cases(*objects) == ["dependency-policy/label"]
    assert cases(*objects, idle) == []


def test_a_policy_whose_name_only_begins_like_a_service_is_not_blamed():
    other = policy(server="archive")
    other["metadata"]["name"] = "billing-backup"
    assert cases(*served("billing"), DENY_ALL, other) == ["service-traffic/isolated"]


def test_the_fix_for_a_policy_that_denies_everything_covers_egress():
    sealed = doc("NetworkPolicy", "all", "spec: {podSelector: {matchLabels: {app: billing}}}")
    sealed["spec"]["policyTypes"] = ["Ingress", "Egress"]
    failing = pod("web", calling("billing:80"), log="dial tcp billing:80: i/o timeout\n" * 3)
    for clients in ([], [failing]):
        (found,) = scan(*served("billing"), sealed, *clients)
        assert "egress" in found.fix
