"""For each kubeconfig of a table, servers and proxies see the same from kubectl as from both of our clients."""

import asyncio
import json
import os
import shutil
import subprocess
from contextlib import asynccontextmanager, closing
from pathlib import Path
from string import Template

import pytest
import yaml

from kajitori.client import responses
from kajitori.client.blocking import ApiFailure, BlockingClient
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig, read_user_kubeconfig
from kajitori.client.overrides import Overrides
from kajitori.client.proxies import proxy_from_environment
from kajitori.client.transport import TransportSettings
from kajitori.client.user_transport import UserTransport
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kit.clock import SystemClock
from kajitori.kit.system import event_loop
from tests.support.client.front import EXPIRED, VALID, serving

V1 = "client.authentication.k8s.io/v1"
ANN = {"client-certificate": "ann.crt", "client-key": "ann.key"}
HIDDEN = {"server": "https://api.localhost:$CLOSED"}
CONFIG = Path("config")


def plugin(file="token.json", **more):
    script = f"printenv KUBERNETES_EXEC_INFO >> runs; cat {file}"
    return {"exec": {"apiVersion": V1, "command": "sh", "args": ["-c", script], "interactiveMode": "Never", **more}}


def oidc(token, refresh_token="first"):
    issuer = {"idp-issuer-url": "https://127.0.0.1:$TLS", "idp-certificate-authority": "ca.crt"}
    config = {"client-id": "a b", "client-secret": "s", "id-token": token, "refresh-token": refresh_token}
    return {"auth-provider": {"name": "oidc", "config": issuer | config}}


WORKS = {
    "token": {},
    "certificate and token": {"user": ANN | {"token": "t"}},
    "password": {"user": {"username": "u", "password": "p"}},
    "token and its file": {"user": {"token": "t", "tokenFile": "token"}},
    "token and a missing file": {"user": {"token": "t", "tokenFile": "missing"}},
    "impersonation": {
        "user": ANN | {"as": "j", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": {"a/b": ["c"]}}
    },
    "plugin": {"user": plugin()},
    "plugin with a certificate": {"user": plugin("bob.json")},
    "plugin that prints YAML": {"user": plugin("token.yaml")},
    "plugin with a byte order mark": {"user": plugin("marked.json")},
    "proxy with only a user": {"cluster": HIDDEN | {"proxy-url": "http://u@127.0.0.1:$PROXY"}},
    "plugin and token": {"user": plugin() | {"token": "t"}},
    "plugin and certificate": {"user": plugin() | ANN},
    "plugin with cluster information": {
        "user": plugin(provideClusterInfo=True),
        "cluster": {
            "tls-server-name": "api.localhost",
            "proxy-url": "http://127.0.0.1:$PROXY",
            "disable-compression": True,
            "extensions": [{"name": "client.authentication.k8s.io/exec", "extension": {"audience": "a"}}],
        },
    },
    "OIDC and certificate": {"user": oidc(VALID) | ANN},
    "OIDC and token": {"user": oidc(VALID) | {"token": "t"}},
    "OIDC refresh": {"user": oidc(EXPIRED)},
    "no credentials without TLS": {"cluster": {"server": "http://127.0.0.1:$PLAIN"}, "user": {"token": "t", "as": "j"}},
    "no scheme": {"cluster": {"server": "127.0.0.1:$PLAIN"}, "user": plugin()},
    "insecure": {"cluster": {"certificate-authority": None, "insecure-skip-tls-verify": True}},
    "HTTP proxy": {"cluster": HIDDEN | {"proxy-url": "http://u:p%40@127.0.0.1:$PROXY"}, "user": ANN},
    "HTTPS proxy": {"cluster": HIDDEN | {"proxy-url": "https://127.0.0.1:$TLS_PROXY"}},
    "SOCKS5": {"cluster": HIDDEN | {"proxy-url": "socks5://127.0.0.1:$PROXY"}},
    "SOCKS5 with a password": {"cluster": HIDDEN | {"proxy-url": "socks5://u:p@127.0.0.1:$PROXY"}},
    "variable": {"cluster": HIDDEN, "env": {"https_proxy": "127.0.0.1:$PROXY", "NO_PROXY": ".api.localhost"}},
    "upper case first": {
        "cluster": HIDDEN,
        "env": {"HTTPS_PROXY": "socks5h://127.0.0.1:$PROXY", "https_proxy": "127.0.0.1:$CLOSED"},
    },
    "variable and loopback": {"env": {"HTTPS_PROXY": "http://127.0.0.1:$PROXY"}},
    "proxy-url and NO_PROXY": {"cluster": {"proxy-url": "http://127.0.0.1:$PROXY"}, "env": {"NO_PROXY": "*"}},
    "Retry-After": {"failures": [(429, 0), (503, 0)]},
    "--token": {"user": plugin(), "flags": {"token": "flag"}},
    "--user": {"flags": {"user": "other"}},
    "--server": {"cluster": HIDDEN | {"tls-server-name": "wrong"}, "flags": {"server": "https://127.0.0.1:$TLS"}},
    "--insecure": {"cluster": {"tls-server-name": "wrong"}, "flags": {"insecure_skip_tls_verify": True}},
    "--client-key": {"user": ANN, "flags": {"client_certificate": "bob.crt", "client_key": "bob.key"}},
}
FAILS = {
    "wrong name": {"cluster": {"tls-server-name": "wrong"}},
    "wrong name behind a proxy": {"cluster": {"tls-server-name": "wrong", "proxy-url": "http://127.0.0.1:$PROXY"}},
    "unknown CA": {"cluster": {"certificate-authority": "ann.crt"}},
    "insecure with a CA": {"cluster": {"insecure-skip-tls-verify": True}},
    "dead proxy": {"cluster": {"proxy-url": "http://127.0.0.1:$CLOSED"}},
    "unknown type of proxy": {"cluster": {"proxy-url": "ftp://127.0.0.1:$PROXY"}},
    "token and password": {"user": {"token": "t", "username": "u", "password": "p"}},
    "token with a line break": {"user": {"token": "t\r\nA: b"}},
    "no key": {"user": {"client-certificate": "ann.crt"}},
    "wrong key": {"user": ANN | {"client-key": "bob.key"}},
    "plugin that fails": {"user": plugin("missing")},
    "plugin of another version": {"user": plugin(apiVersion=f"{V1}beta1")},
    "plugin without a terminal": {"user": plugin(interactiveMode="Always")},
    "plugin and OIDC": {"user": plugin() | oidc(VALID)},
    "revoked refresh token": {"user": oidc(EXPIRED, "revoked")},
    "removed provider": {"user": {"auth-provider": {"name": "unknown"}}},
    "no Retry-After": {"failures": [(429, None)]},
    "Retry-After on a 403": {"failures": [(403, 0)]},
    "too many retries": {"failures": [(429, 0)] * 11},
    "unknown --user": {"flags": {"user": "nobody"}},
}


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with serving(folder := tmp_path_factory.mktemp("front")) as front:
        yield front, folder


@pytest.fixture
def front(servers, tmp_path, monkeypatch):
    front, folder = servers
    monkeypatch.chdir(shutil.copytree(folder, tmp_path / "home"))
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    Path("token").write_text("of-file\n")
    write_credential("token.json", token="of-plugin")
    Path("token.yaml").write_text(yaml.safe_dump(json.loads(Path("token.json").read_text())))
    Path("marked.json").write_text(Path("token.json").read_text(), "utf-8-sig")
    write_credential("bob.json", **certificate("bob"))
    return front


def certificate(user):
    return {"clientCertificateData": Path(f"{user}.crt").read_text(), "clientKeyData": Path(f"{user}.key").read_text()}


def write_credential(file, **status):
    Path(file).write_text(json.dumps({"apiVersion": V1, "kind": "ExecCredential", "status": status}))


def set_up(front, case):
    """Returns the case with the real ports."""
    cluster = {"server": "https://127.0.0.1:$TLS", "certificate-authority": "ca.crt"} | case.get("cluster", {})
    case = json.loads(Template(json.dumps(case | {"cluster": cluster})).substitute(front.ports))
    document = {
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": case["cluster"]}],
        "users": [{"name": "u", "user": case.get("user", {"token": "t"})}, {"name": "other", "user": ANN}],
    }
    CONFIG.write_text(json.dumps(document))
    Path("runs").write_text("")
    front.seen, front.failures, front.rejected = [], case.get("failures", []), set()
    return case


def plugin_runs():
    return [json.loads(line) for line in Path("runs").read_text().splitlines() if line]


def with_kubectl(flags):
    options = [f"--{name.replace('_', '-')}={value}" for name, value in flags.items()]
    command = [kubectl_path(), "--kubeconfig=config", "--cache-dir=cache", *options, "get", "--raw=/probe"]
    return json.loads(subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True).stdout)


def with_http_client(flags):
    async def run():
        client = HttpClient(read_user_kubeconfig([CONFIG], "", Overrides(**flags)), SystemClock())
        try:
            return json.loads((await client.raw("GET", "/probe"))[2])
        finally:
            await client.close()

    return event_loop.run(run())


def with_blocking_client(flags):
    with closing(BlockingClient(read_user_kubeconfig([CONFIG], "", Overrides(**flags)))) as client:
        return client.request("GET", "/probe")


@pytest.mark.sweep
@pytest.mark.parametrize("reference", [pytest.param(with_kubectl, marks=pytest.mark.slow), with_blocking_client])
@pytest.mark.parametrize("name", [*WORKS, *FAILS])
def test_the_clients_do_what_kubectl_does(front, monkeypatch, name, reference):
    """The slow cases show that the table is kubectl's, and the fast ones that both of our clients follow it."""

    def observe(client):
        case = set_up(front, (WORKS | FAILS)[name])
        for variable, value in case.get("env", {}).items():
            monkeypatch.setenv(variable, value)
        try:
            works = client(case.get("flags", {})) == {"ok": True}
        except subprocess.CalledProcessError, KubeconfigError, Disconnected, ApiFailure, OSError, ValueError:
            works = False
        assert works == (name in WORKS), client.__name__
        if not works:
            return [each for each in front.seen if isinstance(each, dict)]
        users = {each["name"]: each["user"] for each in yaml.safe_load(CONFIG.read_text())["users"]}
        return front.seen, plugin_runs(), users["u"].get("auth-provider")

    expected = observe(reference)
    assert observe(with_http_client) == expected


@asynccontextmanager
async def open_transport():
    transport = UserTransport(read_kubeconfig(CONFIG), SystemClock(), "test", TransportSettings())
    try:
        yield transport
    finally:
        await transport.close()


async def probe(transport):
    return (await transport.request("GET", "/probe", b"", {})).status


async def test_requests_that_are_rejected_together_run_the_plugin_once(front):
    set_up(front, {"user": plugin()})
    async with open_transport() as transport:
        for old, new in (("of-plugin", "second"), ("second", "third")):
            front.rejected.add(f"Bearer {old}")
            write_credential("token.json", token=new)
            assert await asyncio.gather(*(probe(transport) for _ in range(12))) == [200] * 12
        front.rejected.add("Bearer third")
        assert [await probe(transport) for _ in range(3)] == [401] * 3

    assert len(plugin_runs()) == 4


async def test_an_expired_certificate_is_replaced_with_its_connection(front):
    set_up(front, {"user": plugin(), "cluster": {"server": "https://127.0.0.1:$TLS/k8s/c-1/"}})
    write_credential("token.json", expirationTimestamp="2000-01-01T00:00:00Z", **certificate("ann"))
    async with open_transport() as transport:
        with closing(BlockingClient(transport.access)) as blocking:
            for _ in range(2):
                await probe(transport)
                blocking.request("GET", "/probe")
                write_credential("token.json", **certificate("bob"))

    assert [each["certificate"] for each in front.seen] == ["ann", "ann", "bob", "bob"]
    assert {each["path"] for each in front.seen} == {"/k8s/c-1/probe"}


@pytest.mark.parametrize("proxy", ["SOCKS5", "HTTPS proxy"])
async def test_watches_and_upgrades_use_the_proxy_and_watches_are_retried(front, proxy):
    set_up(front, WORKS[proxy] | {"failures": [(429, 0)]})
    async with open_transport() as transport:
        async with transport.stream("/probe") as (status, pieces):
            assert (status, [piece async for piece in pieces]) == (200, [b'{"ok": true}'])
        reader, writer = await transport.upgrade("/probe", {})
        assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
        writer.transport.abort()


async def test_waits_and_responses_are_bounded(front, monkeypatch):
    set_up(front, {"failures": [(429, 3600)]})
    async with open_transport() as transport:
        assert await probe(transport) == 429
    monkeypatch.setattr(responses, "DECOMPRESSED_BYTES_MAX", 5)
    with pytest.raises(Disconnected, match="larger than"):
        async with open_transport() as transport:
            await probe(transport)


async def test_an_error_names_the_proxy_without_its_password_and_a_warning_names_an_unknown_field(front, caplog):
    set_up(front, {"cluster": {"proxy-url": "socks5://u:hunter2@127.0.0.1:$CLOSED", "proxy": "x"}})
    with pytest.raises(Disconnected, match=r"the proxy socks5://127\.0\.0\.1") as raised:
        async with open_transport() as transport:
            await probe(transport)
    assert "hunter2" not in str(raised.value)
    assert "cluster.proxy: unknown field" in caplog.text


async def test_components_neither_retry_nor_ask_for_gzip(front):
    set_up(front, WORKS["Retry-After"])
    client = DirectClient(read_kubeconfig(CONFIG), SystemClock())
    assert (await client.raw("GET", "/probe"))[0] == 429
    await client.close()
    assert "accept-encoding" not in front.seen[0]


@pytest.mark.parametrize(
    ("host", "direct", "proxied"),
    [
        ("a.b.test", ["*", "b.test", ".b.test", "*.b.test", "x, A.B.test:443"], ["", ".a.b.test", "est", "b.test:80"]),
        ("192.0.2.1:6443", ["192.0.2.1", "192.0.2.0/24", "192.0.2.1:6443"], ["2.1", "192.0.2.1:443", "::/0"]),
        ("[2001:db8::1]", ["2001:db8::1", "2001:db8::/32", "[2001:db8::1]:443"], ["[2001:db8::1]:80"]),
    ],
)
def test_no_proxy_has_the_syntax_of_go(host, direct, proxied):
    def is_proxied(entry):
        return proxy_from_environment(f"https://{host}", {"HTTPS_PROXY": "proxy.test", "no_proxy": entry})

    assert list(filter(is_proxied, direct + proxied)) == proxied
