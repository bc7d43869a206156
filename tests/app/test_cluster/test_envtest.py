"""The programs for controller-runtime's envtest, started as it starts them."""

import io
import json
import os
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.app.flags.apiserver import APISERVER
from kajitori.app.settings.runtime_config import read_runtime_config
from kajitori.app.test_cluster.envtest import _store_of
from kajitori.app.test_cluster.server_flags import checked, flags_of
from kajitori.client.blocking import BlockingClient
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.kit.errors import CommandError
from tools.harness.ports import free_port

pytestmark = pytest.mark.sweep

KAJITORI = str(Path(sys.executable).parent / "kajitori")


@pytest.fixture
def assets(tmp_path):
    environment = os.environ | {"XDG_CACHE_HOME": str(tmp_path)}
    found = subprocess.run([KAJITORI, "envtest"], env=environment, capture_output=True, text=True, check=True)
    return Path(found.stdout.strip())


def respond(url, data=None, token=""):
    """The response, asked for until the server is there."""
    context = ssl._create_unverified_context() if url.startswith("https") else None
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"} if token else {}
    request = urllib.request.Request(url, data, headers)
    deadline = time.monotonic() + 60
    while True:
        try:
            return urllib.request.urlopen(request, context=context, timeout=10).read().decode()
        except urllib.error.HTTPError:
            raise
        except OSError:
            if time.monotonic() > deadline:
                raise


@pytest.mark.unsampled
def test_an_api_server_that_starts_again_with_the_same_etcd_has_its_objects(assets, tmp_path):
    etcd_port, port = free_port(), free_port()
    (tmp_path / "etcd").mkdir()
    (tmp_path / "tokens").write_text("secret,admin,1,system:masters\n")
    etcd = f"http://127.0.0.1:{etcd_port}"
    # The proxy for the internet has no part in this.
    environment = os.environ | {"http_proxy": f"http://127.0.0.1:{free_port()}"}
    store = subprocess.Popen([assets / "etcd", f"--listen-client-urls={etcd}", f"--data-dir={tmp_path / 'etcd'}"])
    try:
        assert json.loads(respond(f"{etcd}/health")) == {"health": "true"}
        for attempt in range(2):
            certificates = tmp_path / f"certificates-{attempt}"
            certificates.mkdir()
            flags = (
                f"--cert-dir={certificates}",
                f"--token-auth-file={tmp_path / 'tokens'}",
                "--allow-privileged=true",
                "--runtime-config=batch/v1=false,resource.k8s.io/v1beta2",
                "--goaway-chance=0.001",
                "--advertise-address=192.0.2.9",
                "--strict-transport-security-directives=max-age=60,preload",
                "--min-request-timeout=1",
                f"--service-cluster-ip-range=10.0.0.0/29{',fd00::/112' * attempt}",
            )
            where = (f"--secure-port={port}", "--bind-address=127.0.0.1", f"--etcd-servers={etcd}")
            server = subprocess.Popen(
                [assets / "kube-apiserver", *flags, *where, "--authorization-mode=RBAC"], env=environment
            )
            try:
                assert respond(f"https://127.0.0.1:{port}/healthz") == "ok"
                maps = f"https://127.0.0.1:{port}/api/v1/namespaces/default/configmaps"
                if attempt == 0:
                    access = ClusterAccess(
                        server=f"https://127.0.0.1:{port}", insecure_skip_tls_verify=True, token="secret"
                    )
                    with closing(BlockingClient(access)) as client:
                        created = client._transport.request("POST", maps, b'{"metadata": {"name": "kept"}}', {})
                        assert "--goaway-chance is ignored" in created.headers["warning"]
                        assert [each["metadata"]["name"] for each in client.all("services")] == ["kubernetes"]
                        versions = {kind.api_version for kind in client.kinds()}
                        assert "resource.k8s.io/v1beta2" in versions and "batch/v1" not in versions
                        assert "metrics.k8s.io/v1beta1" not in versions
                        assert created.headers["strict-transport-security"] == "max-age=60; preload"
                        assert client.get("endpoints", "kubernetes")["subsets"][0]["addresses"] == [{"ip": "192.0.2.9"}]
                    assert "ADDED" in respond(f"{maps}?watch=true", token="secret")  # the server ends the watch
                assert json.loads(respond(f"{maps}/kept", token="secret"))["metadata"]["name"] == "kept"
            finally:
                server.terminate()
                server.wait()
    finally:
        store.terminate()
        store.wait()


def test_the_help_names_flags_as_envtest_looks_for_them(assets):
    shown = subprocess.run([assets / "kube-apiserver", "--help"], capture_output=True, text=True, check=True).stdout
    assert "\n  --authorization-mode\n" in shown
    assert "--insecure-port" not in shown


def test_the_programs_start_from_an_installation_whose_path_needs_quotes(tmp_path):
    (prefix := tmp_path / "it's my $venv").symlink_to(sys.prefix)
    environment = os.environ | {"XDG_CACHE_HOME": str(tmp_path)}
    written = subprocess.check_output(
        [prefix / "bin" / "python", "-m", "kajitori", "envtest"], env=environment, text=True
    )
    for program in ("kube-apiserver", "kubectl"):
        assert "--" in subprocess.check_output([Path(written.strip(), program), "--help"], text=True)


def test_a_flag_without_a_value_means_true():
    assert flags_of(["--a", "--b=1", "--b=2", "--c="]) == {"a": ["true"], "b": ["1", "2"], "c": [""]}
    assert flags_of(["-v", "4", "--a"]) == {"v": ["4"], "a": ["true"]}


def test_every_flag_is_passed_on_or_named_as_ignored_and_invalid_values_are_rejected():
    names = [option.name for option in APISERVER.options]
    passed, ignored = checked({name: ["1"] for name in (*names, "profiling")})
    assert ([text[2:].partition("=")[0] for text in passed], ignored) == (names, ["profiling"])
    assert checked({"allow-privileged": ["True"]})[0] == ("--allow-privileged=true",)
    with pytest.raises(CommandError, match="--allow-privileged"):
        checked({"allow-privileged": ["perhaps"]})


def test_runtime_config_reports_what_it_does_not_implement():
    found = read_runtime_config(["api/all=false", "apps/v1/deployments=true", "example.com/v1alpha1=true"])
    assert [each.plural for each in found.resources if each.group in ("apps", "batch")] == ["deployments"]
    assert "ignored for v1: the server needs it" in "\n".join(found.ignored)
    assert "example.com/v1alpha1 is ignored" in found.ignored[-1]


@pytest.mark.parametrize(
    ("flags", "count"), [((), 2), (("--apiserver-arg=runtime-config=metrics.k8s.io/v1beta1=false",), 0)]
)
def test_the_metrics_api_can_be_turned_off(flags, count):
    command = [KAJITORI, "test", *flags, "--", KAJITORI, "kubectl", "api-resources", "--output=name"]
    names = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()
    assert "pods" in names
    assert sum(name.endswith(".metrics.k8s.io") for name in names) == count


@pytest.mark.unsampled
def test_the_programs_of_a_version_serve_it_with_the_gates_of_their_flags(assets, tmp_path):
    environment = os.environ | {"XDG_CACHE_HOME": str(tmp_path)}
    folder = subprocess.check_output([KAJITORI, "envtest", "--kubernetes-version=1.34"], env=environment, text=True)
    assert Path(folder.strip()) != assets
    (tmp_path / "tokens").write_text("secret,admin,1,system:masters\n")
    flags = [f"--secure-port={(port := free_port())}", f"--token-auth-file={tmp_path / 'tokens'}"]
    flags += [f"--cert-dir={tmp_path}", "--feature-gates=MutatingAdmissionPolicy=true"]
    with subprocess.Popen([Path(folder.strip(), "kube-apiserver"), *flags]) as server:
        try:
            assert json.loads(respond(f"https://127.0.0.1:{port}/version", token="secret"))["minor"] == "34"
            policies = "apis/admissionregistration.k8s.io/v1beta1/mutatingadmissionpolicies"
            assert json.loads(respond(f"https://127.0.0.1:{port}/{policies}", token="secret"))["items"] == []
        finally:
            server.terminate()


def test_the_api_server_prints_its_version_instead_of_starting(assets):
    command = (assets / "kube-apiserver", "--kubernetes-version=1.34", "--version")
    assert subprocess.check_output(command, text=True, timeout=60).startswith("Kubernetes v1.34.3+")


@pytest.mark.parametrize("value", ["false", "raw"])
def test_another_value_of_version_is_reported_as_ignored(value, assets, tmp_path):
    command = (assets / "kube-apiserver", f"--version={value}", f"--cert-dir={tmp_path}", "--secure-port=0")
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert (done.stdout, done.stderr.splitlines()[0]) == ("", "ignored: --version")


def test_the_api_server_waits_for_a_stand_in_that_does_not_listen_yet(monkeypatch):
    closed = urllib.error.URLError(ConnectionRefusedError())
    opener = Mock(open=Mock(side_effect=[closed, closed, io.BytesIO(b"/data")]))
    monkeypatch.setattr(urllib.request, "build_opener", lambda _: opener)
    monkeypatch.setattr(time, "sleep", Mock())
    assert _store_of("http://127.0.0.1:1") == "sqlite:/data/store.db"
