"""Runs the text that is entered in the page's terminal."""

import shlex
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import aclosing
from dataclasses import replace
from functools import partial

from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params
from kajitori.learn.shell.call import Call, Program
from kajitori.learn.shell.engine import Engine
from kajitori.learn.shell.filesystem import Volume
from kajitori.learn.shell.programs import PROGRAMS
from kajitori.learn.shell.session import Exit, Shell
from kajitori.learn.shell.streams import Output


class Workspace:
    """A shell, and what the page knows of its namespace and its folder."""

    def __init__(self, cluster: Cluster, home: Volume, *, read_only: bool, engine: Engine | None = None) -> None:
        self.shell = Shell(
            cluster.connection,
            cluster.clock,
            home,
            read_only=read_only,
            programs=accept_own_cluster(PROGRAMS, cluster),
            cache=cluster.shell_cache,
            engine=engine,
            containers=cluster.containers,
        )
        self._namespace = self.shell.context.namespace
        self._lesson: Object = {}
        """The `run` and `folder` of the running lesson, if it has a folder."""
        self._entered = ""

    def update(self, params: Params) -> None:
        """Takes what the page has changed. Raises BadRequest."""
        context = self.shell.context
        context.namespace = self._namespace = params.segment("namespace") or "default"
        context.language = params.text("language") or "en"
        context.is_exam = params.flag("isExam")
        # Only a change counts, so that the learner's own `cd` lasts.
        if (lesson := params.document("lesson")) != self._lesson:
            self._lesson = lesson
            self._entered = self.shell.enter_folder(Params(lesson).segment("folder"))

    def take_changes(self) -> Iterator[Object]:
        """Another `namespace`, and a `note` on a lesson's folder."""
        context = self.shell.context
        if self._entered:
            yield {"note": f"[cd {self._entered}]\n"}
            self._entered = ""
        if context.namespace != self._namespace:
            self._namespace = context.namespace
            yield {"namespace": context.namespace}


def message_of(event: Output | Exit) -> Object:
    return {"exit": event.code} if isinstance(event, Exit) else {"stderr" if event.is_error else "stdout": event.text}


async def run_action(cluster: Cluster, params: Params) -> AsyncGenerator[Object]:
    """Like `kubectl.run`, with the terminal's kubectl, for where no process can start."""
    shell = Shell(cluster.connection, cluster.clock)
    rest = ""
    async with aclosing(shell.run_arguments(["kubectl", *params.texts("arguments")], params.text("stdin"))) as events:
        async for event in events:
            *lines, rest = (rest + (rest and "\n") if isinstance(event, Exit) else rest + event.text).split("\n")
            for line in lines:
                yield {"line": line}
            if isinstance(event, Exit):
                yield {"exit": event.code}


def accept_own_cluster(programs: Mapping[str, Program], cluster: Cluster) -> Mapping[str, Program]:
    """Return the programs, of which `kubectl` and `kajitori` skip the words that select this cluster.

    The page shows commands for a shell of the user's machine: `env KUBECONFIG=FILE kubectl ... --context=NAME`. Its
    terminal is already connected to that cluster, and knows neither the file nor the context."""
    changed = {
        name: programs[name]._replace(run=partial(_run, programs[name], cluster, option))
        for name, option in (("kubectl", []), ("kajitori", shlex.split(cluster.option)))
    }
    return {**programs, **changed}


async def _run(program: Program, cluster: Cluster, option: list[str], call: Call) -> int:
    arguments, env = list(call.arguments), dict(call.env)
    if option and arguments[-len(option) :] == option:
        del arguments[-len(option) :]
    if cluster.kubeconfig and env.get("KUBECONFIG") == cluster.kubeconfig:
        del env["KUBECONFIG"]
        end = arguments.index("--") if "--" in arguments else len(arguments)
        arguments[:end] = [each for each in arguments[:end] if each not in cluster.flags]
    return await program.run(replace(call, arguments=arguments, env=env))
