"""The host's registry settings reach a node's containerd, after containerd's docs/hosts.md."""

import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.kubelet.runtime.registries.host_settings import read_host_settings
from kajitori.kubelet.runtime.registries.hosts_files import hosts_files, write_hosts_files
from kajitori.kubelet.runtime.registries.model import BadRegistry, Registries, is_loopback, logins_for
from tests.support.doubles import write_files

TABLE = 'version = 2\n[plugins."io.containerd.grpc.v1.cri".registry]\n'
PULLS = {"capabilities": ["pull", "resolve"]}


@pytest.fixture
def read(tmp_path):
    def locate(path):
        return tmp_path / path.relative_to("/")

    def run(files):
        write_files(tmp_path / "etc/containerd", files)
        return read_host_settings(
            SimpleNamespace(
                locate=locate, entries=lambda path: {each.name: each for each in sorted(locate(path).glob("*"))}
            )
        )

    return run


def written(registries, root="none"):
    return {name: tomllib.loads(text.replace(str(root), "")) for name, text in hosts_files(registries).items()}


def test_a_hosts_file_keeps_its_meaning_in_another_directory(read, tmp_path):
    text = 'server = "s.test"\nca = "ca.pem"\nclient = "/both"\n[host."https://m.test/p"]\n'
    text += 'capabilities = ["pull", "resolve"]\nskip_verify = true\noverride_path = true\nclient = [["/c", "/k"]]'
    mirror = PULLS | {"skip_verify": True, "override_path": True, "client": [["/c", "/k"]]}
    assert written(read({"certs.d/a/hosts.toml": text}), tmp_path)["a"] == {
        "server": "https://s.test",
        "ca": ["/etc/containerd/certs.d/a/ca.pem"],
        "client": [["/both", "/both"]],
        "host": {"https://m.test/p": mirror},
    }


def test_dockers_layout_pairs_certificates_with_keys(read, tmp_path):
    found = read({f"certs.d/a/{name}": "" for name in ("ca.crt", "x.cert", "x.key", "y.cert", "hosts.toml")})
    assert written(found, tmp_path / "etc/containerd/certs.d/a")["a"] == {
        "ca": ["/ca.crt"],
        "client": [["/x.cert", "/x.key"], ["/y.cert", "/y.cert"]],
        "host": {},
    }


def test_earlier_roots_win_and_a_default_hides_later_ones(read):
    names = ("1/a_5000_", "1/a:5000", "2/a_5000_", "2/_default", "3/b")
    files = {f"{name}/hosts.toml": f'server = "s{number}"' for number, name in enumerate(names)}
    found = read(
        files | {"config.toml": TABLE + 'config_path = "/etc/containerd/1:/etc/containerd/2:/etc/containerd/3"'}
    )
    assert {name: each["server"] for name, each in written(found).items()} == {
        "a:5000": "https://s0",
        "_default": "https://s3",
    }


def test_deprecated_tables_become_hosts_files(read, tmp_path):
    text = """mirrors.a.endpoint = ["m/p", "localhost:5000"]
    configs.m.tls = {ca_file = "/ca", cert_file = "/c", key_file = "/k", insecure_skip_verify = true}
    configs.m.auth = {username = "of-mirror", password = "p"}
    auths.a = {username = "of-registry", password = "p"}"""
    found = read({"config.toml": TABLE + text})
    tls = {"ca": ["/ca"], "client": [["/c", "/k"]], "skip_verify": True}
    assert written(found, tmp_path) == {
        "a": {"host": {"https://m/p": PULLS | tls | {"override_path": True}, "http://localhost:5000": PULLS}},
        "m": tls | {"server": "https://m", "host": {}},
    }
    logins = [
        [(each.username, each.server) for each in logins_for(host, "a/web", (), found.logins)]
        for host in found.endpoints("a")
    ]
    assert logins == [[("of-mirror", "m")], [], [("of-registry", "a")]]
    assert found.loopback_candidates() == {("m", 80), ("m", 443), ("localhost", 5000)}


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("certs.d/a/hosts.toml", "["),
        ("certs.d/a/hosts.toml", 'server = "https://"'),
        ("config.toml", TABLE + "mirrors = 1"),
    ],
)
def test_unreadable_settings_stop_pulls_instead_of_bypassing_a_mirror(read, file, text):
    with pytest.raises(BadRegistry, match=rf"{file} cannot be read \((?!None)"):
        (found := read({file: text})).endpoints("a")
    assert written(found) == {}


def test_only_an_insecure_registry_may_fall_back_to_http():
    found = Registries(insecure=frozenset(["a", "..", "x/y"]), trusted=(Path("/ca"),))
    assert written(found) == {
        "a": {"server": "http://a", "host": {"https://a": {"skip_verify": True, "ca": ["/ca"]}}},
        "_default": {"ca": ["/ca"], "host": {}},
    }
    assert list(filter(is_loopback, ("[::1]:1", "127.0.0.2", "localhost.test", "10.0.0.1", ""))) == [
        "[::1]:1",
        "127.0.0.2",
    ]


def test_the_nodes_files_are_replaced(tmp_path):
    write_files(tmp_path, {f"{name}/hosts.toml": "old" for name in ("own/b", "own/gone")})
    write_hosts_files(tmp_path / "own", Registries(insecure=frozenset("ab")))
    assert {path.parent.name: path.read_text() == "old" for path in tmp_path.rglob("*.toml")} == {
        "a": False,
        "b": False,
    }


def test_a_mirror_keeps_its_scheme_and_comes_before_those_of_its_hosts_file(read):
    text = f'{TABLE}[plugins."io.containerd.grpc.v1.cri".registry.mirrors.a]\n'
    text += 'endpoint = ["http://m.test", "n.test", "localhost:5000"]'
    found = read({"config.toml": text, "certs.d/a/hosts.toml": '[host."https://last.test"]'})
    assert [each.url for each in found.mirrors["a"]] == [
        "http://m.test",
        "https://n.test",
        "http://localhost:5000",
        "https://last.test",
    ]
