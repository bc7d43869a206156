"""`kajitori why` and `kajitori history` in the terminal, beside the real commands."""

import asyncio
import json
import shlex

import pytest
from click.testing import CliRunner

from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.http.listener import HttpServer
from kajitori.cli.commands.history import history
from kajitori.cli.commands.why import why
from tests.support.shell import run, terminal
from tests.why.catalogue.manifests import app, doc

pytestmark = pytest.mark.sweep

POD = "{apiVersion: v1, kind: Pod, metadata: {name: new}, spec: {containers: [{name: a, image: a}]}}"
BROKEN = "kubectl create deployment web --image=a; kubectl set resources deploy/web --requests=cpu=900"
LINES = (
    "why",
    "why deploy/web --exit-code",
    "why -A -o json",
    "why http://web.default",
    "why can-i list pods --as jane",
    "history",
    "history deploy/web",
    "history -n default --limit 3 --content configmaps",
    "history deploy/web --actor user -o json",
)


async def test_output_and_exit_code_are_those_of_the_real_commands(tmp_path, monkeypatch):
    async with terminal({"pod": POD}, journal=True) as (shell, cluster):
        await run(shell, BROKEN)
        await cluster.advance(60)
        front = HttpServer(lambda request: cluster._server.respond(request, ADMIN), cluster.clock)
        server = f"http://127.0.0.1:{await front.start('127.0.0.1', 0, None)}"
        config = {"clusters": [{"name": "c", "cluster": {"server": server}}], "current-context": "c"}
        (tmp_path / "config").write_text(
            json.dumps(config | {"contexts": [{"name": "c", "context": {"cluster": "c"}}]})
        )
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
        monkeypatch.setattr("kajitori.why.view.SystemClock", lambda: cluster.clock)
        try:
            for line in LINES:
                name, *arguments = shlex.split(line)
                command = {"why": why, "history": history}[name]
                real = await asyncio.to_thread(CliRunner().invoke, command, arguments, POD)
                own = await run(shell, f"kajitori {line} < pod")
                assert real.stdout and (own.out, own.code) == (real.stdout, real.exit_code), line
        finally:
            await front.drain(0)


async def test_a_manifest_is_only_tried_for_its_fit():
    async with terminal({"pod": POD}) as (shell, _):
        text = (await run(shell, "kajitori why -f - -n default < pod")).out
        assert "would fit" in text and "only admission and placement were checked" in text


async def test_the_fix_that_why_prints_runs_in_the_terminal():
    async with terminal() as (shell, cluster):
        await cluster.apply([doc("Secret", "database"), app("envFrom: [{secretRef: {name: databse}}]")])
        await cluster.advance(60)
        (cause,) = json.loads((await run(shell, "kajitori why -o json")).out)["findings"]
        assert (await run(shell, cause["command"])).out == "deployment.apps/web patched\n"


async def test_other_commands_and_options_are_rejected_by_name():
    async with terminal() as (shell, _):
        for line in ("up", "why --kubeconfig a", "why --as jane", "history --erase cm/a", "history --since 5"):
            found = await run(shell, f"kajitori {line}")
            assert "not available here" in found.err and found.code == 2
