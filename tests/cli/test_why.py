"""The command against a test cluster, over TLS."""

import io
import os
import subprocess
import sys

import orjson
import pytest

from kajitori.api.yaml_documents import dump_yaml
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.http.listener import HttpServer
from kajitori.kit.tables import display_width
from kajitori.testing.pool import ClusterPool
from kajitori.testing.report import sections
from kajitori.testing.simulated import simulated_cluster
from tests.support.command_line import kajitori
from tests.support.why import pod, workload
from tests.why.catalogue.manifests import app, behave, doc, service

PATH = "/spec/template/spec/containers/0/envFrom/0/secretRef/name"
FIX = f"""patch deployment/web -n default --type=json -p '[{{"op":"replace","path":"{PATH}","value":"database"}}]'"""


def misspell_a_secret(cluster):
    cluster.apply([doc("Secret", "database"), app("envFrom: [{secretRef: {name: databse}}]")])
    cluster.until("deployment", "web", lambda found: found["status"].get("replicas"))
    (name,) = (each["metadata"]["name"] for each in cluster.all("pods"))
    cluster.until("pod", name, lambda found: "CreateContainerConfigError" in str(found["status"]))


@pytest.fixture
def cluster():
    with ClusterPool() as pool, pool.cluster() as found:
        yield found


@pytest.mark.unsampled
def test_a_pod_and_a_manifest_are_explained(cluster, capsys, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", f"/absent:{cluster.kubeconfig}")
    cluster.apply(pod("large", cpu="5"))
    cluster.until("pod", "large", lambda found: found["status"].get("conditions"))
    assert kajitori("why", "large") == 0
    assert "lacks 1 CPU" in capsys.readouterr().out
    monkeypatch.setattr(
        "sys.stdin", io.TextIOWrapper(io.BytesIO(dump_yaml(workload("Deployment", "web", 2)).decode().encode("utf-16")))
    )
    assert kajitori("why", "-f", "-", "-o", "json") == 0
    assert orjson.loads(capsys.readouterr().out)["items"][0]["fit"]["fitting"] == 2
    assert kajitori("why", "pod/large", "--as", "nobody") == 1
    assert 'User "nobody" cannot get resource "pods"' in capsys.readouterr().err


@pytest.mark.unsampled
def test_a_scan_fails_with_findings_and_its_command_reaches_the_same_cluster(cluster, capsys, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", "/absent")
    own = ("--kubeconfig", cluster.kubeconfig)
    assert kajitori("why", "-n", "default", *own) == 0
    assert capsys.readouterr().out == "No findings in the namespace default.\n"
    misspell_a_secret(cluster)
    assert kajitori("why", "-A", "-o", "json", *own) == 1
    (finding,) = orjson.loads(capsys.readouterr().out)["findings"]
    assert finding["command"] == f"kubectl --kubeconfig={cluster.kubeconfig} {FIX}"
    assert (kajitori("why", "deploy/web", *own), kajitori("why", "deploy/web", "--exit-code", *own)) == (0, 1)
    assert "[missing-reference]" in dict(sections(cluster, cluster.began_at))["findings of kajitori why"]
    capsys.readouterr()
    assert kajitori("why", "--as", "nobody", *own) == 1
    assert "is unknown" in capsys.readouterr().out
    assert kajitori("why", "can-i", "list", "po", "--as", "nobody", *own) == 0
    assert "User nobody may not list pods in the namespace default." in capsys.readouterr().out


@pytest.mark.unsampled
def test_the_command_of_a_fix_reads_all_files_of_the_kubeconfig(cluster, capsys, monkeypatch, tmp_path):
    (empty := tmp_path / "empty").touch()
    misspell_a_secret(cluster)
    monkeypatch.setenv("KUBECONFIG", f"{empty}:{cluster.kubeconfig}")
    assert kajitori("why", "-o", "json") == 1
    (finding,) = orjson.loads(capsys.readouterr().out)["findings"]
    assert finding["command"] == f"kubectl {FIX}"


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        (("web", "-f", "-"), 2, "give either KIND/NAME or -f FILE"),
        (("web", "-A"), 2, "-A is for a scan"),
        (("can-i", "list"), 2, "give can-i VERB RESOURCE"),
        (('User "a" cannot get resource "pods" in API group ""', "--as", "b"), 2, "leave out --as"),
        (("default/pod/web",), 2, "give one object as KIND/NAME"),
        (("pod/web",), 1, "found no kubeconfig"),
    ],
)
def test_mistakes_are_reported(arguments, code, message, tmp_path, capsys):
    assert kajitori("why", *arguments, "--data-dir", tmp_path) == code
    assert message in capsys.readouterr().err


@pytest.mark.slow
def test_the_plugin_examines_the_cluster_of_kubectl_with_its_flags(cluster, tmp_path):
    def ask(*flags):
        done = subprocess.run(["kubectl", "why", "-ojson", *flags], env=environment, capture_output=True, text=True)
        return done.returncode, done.stdout and orjson.loads(done.stdout)["findings"][0]["command"]

    for folder, text in {".kube/config": cluster.kubeconfig.read_text(), "own/kubeconfig": "another cluster"}.items():
        (tmp_path / folder).parent.mkdir()
        (tmp_path / folder).write_text(text)
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KAJITORI_DATA_DIR": str(tmp_path / "own")}
    misspell_a_secret(cluster)
    flags = ("--as=ann", "--as-group=system:masters", "--insecure-skip-tls-verify=true")
    assert ask(*flags, "--request-timeout=1m") == (
        1,
        f"kubectl {' '.join(flags)} {FIX}",
    )
    assert ask("--token=made-up") == (1, "")
    assert ask("--tls-server-name=another.test") == (3, "")


@pytest.mark.slow
async def test_the_mcp_server_only_reads_and_has_the_same_gate_and_masking(tmp_path):
    mcp = pytest.importorskip("mcp")
    async with simulated_cluster(1, journal=True) as cluster:
        web = app("env: [{name: DB_PASSWORD, value: made-up}]")
        crash = behave("labels: {app: web}, runsFor: 1s, exitCode: 1, logs: 'error: made-up is too short'")
        others = [app(name="db"), service(name="db"), app(pod="nodeSelector: {a: b}", name="far")]
        misspelled = [doc("Secret", "database"), app("envFrom: [{secretRef: {name: databse}}]", name="job")]
        await cluster.apply([crash, app(), *others, *misspelled])
        await cluster.apply(web)
        await cluster.advance(25)
        requests = []
        front = HttpServer(lambda each: requests.append(each) or cluster._server.respond(each, ADMIN), cluster.clock)
        server = {"name": "c", "cluster": {"server": f"http://127.0.0.1:{await front.start('127.0.0.1', 0, None)}"}}
        config = {
            "clusters": [server],
            "contexts": [{"name": "c", "context": {"cluster": "c"}}],
            "current-context": "c",
        }
        (file := tmp_path / "config").write_bytes(orjson.dumps(config))
        started = mcp.StdioServerParameters(
            command=sys.executable, args=["-m", "kajitori", "mcp"], env={"KUBECONFIG": str(file)}
        )
        async with mcp.Client(started) as client:
            tools = (await client.list_tools()).tools
            scan = (await client.call_tool("why", {})).content[0].text
            history = (await client.call_tool("history", {"target": "deploy/web"})).content[0].text
            mistake = await client.call_tool("why", {"target": "a/b/c"})
            unknown = await client.call_tool("why", {"allNamespaces": True})
            denied = await client.call_tool("why", {"target": "can-i list pods --as jane"})
            with pytest.raises(mcp.MCPError, match="unknown tool"):
                await client.call_tool("delete", {})
        await front.drain(0)
    assert unknown.is_error and "no argument allNamespaces" in unknown.content[0].text
    assert "jane may not list pods" in denied.content[0].text
    assert {each.name: each.annotations.read_only_hint for each in tools} == {"why": True, "history": True}
    assert "<redacted> is too short" in scan and "DB_PASSWORD" in history and "made-up" not in scan + history
    assert "Risk: the pod could run" in scan and f"Run: kubectl --kubeconfig={file} patch" in scan
    assert mistake.is_error and "KIND/NAME" in mistake.content[0].text
    others = [each for each in requests if each.method != "GET" or "exec" in each.path]
    assert all(each.path.endswith(("/explanations", "reviews")) or each.query.get("dryRun") == "All" for each in others)


@pytest.mark.unsampled
def test_the_text_follows_the_locale_but_commands_and_json_do_not(cluster, capsys, monkeypatch):
    misspell_a_secret(cluster)

    def printed(*options, **variables):
        with monkeypatch.context() as patch:
            for name, value in {"LC_ALL": "", "LC_MESSAGES": "", "LANGUAGE": "", "COLUMNS": "50", **variables}.items():
                patch.setenv(name, value)
            kajitori("why", "deployment/web", "--kubeconfig", cluster.kubeconfig, *options)
        return capsys.readouterr().out

    japanese = printed(LANG="ja_JP.UTF-8")
    assert "原因" in japanese and FIX in japanese
    sentences = [line for line in japanese.splitlines() if not line.isascii() and FIX not in line and "`" not in line]
    assert 40 < max(map(display_width, sentences)) <= 50
    assert "原因" in printed("--lang", "ja", LANG="C")
    assert printed("--lang", "en", LANG="ja_JP.UTF-8").isascii()
    assert printed(LANG="ja_JP.UTF-8", LC_ALL="C.UTF-8", LANGUAGE="ja").isascii()
    assert printed("-o", "json", LANG="ja_JP.UTF-8").isascii()
