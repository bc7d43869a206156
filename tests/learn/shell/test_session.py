"""The shell's syntax and small programs, beside bash and GNU's."""

import asyncio
import os
import shutil
import subprocess
import sys
from contextlib import aclosing

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.learn.shell.call import Output, Program
from kajitori.learn.shell.programs import PROGRAMS
from kajitori.learn.shell.session import Exit, Shell
from kajitori.learn.shell.syntax import is_complete
from tests.support.shell import Result, run

pytestmark = pytest.mark.anyio
FILES = {"a.yaml": "one\ntwo\nThree (3)\nfour\nfive\nsix\ntwo\n", "b.yaml": "no newline"}
AS_IN_BASH = [
    "echo a  'b  c' \"d \\\" \\$e \\f\" g\\ h '' i#j # comment",
    "echo a \\\n  b\\\nc",
    "echo -n a; echo {.items[*].name} $ a$",
    "cat <<EOF\n a \\$b \\n 'c'\nEOF\necho after",
    "cat <<'EOF' | grep b\n$a\n$(b)\nEOF",
    "cat <<-X\n\ta\n\tX",
    "cat <<< 'a b' > new; echo c >> new; cat new; wc -l new; ls",
    "echo *.yaml '*.yaml' *.json; cat ./b.yaml; rm b.yaml; ls",
    "grep -q x 2>/dev/null < missing || echo failed && echo next",
    "cat missing 2>&1 | wc -l",
    "grep x a.yaml && echo found",
    "cat a.yaml |\n grep -in t | head -2",
    r"grep 'one\|(3)' a.yaml; grep -E 'one|f(our)' a.yaml; grep -F '(' a.yaml; grep -vc o a.yaml",
    "grep -A1 two a.yaml; grep -n -B 2 six a.yaml; grep -C1 -e one -e six a.yaml; grep -ow 't..' a.yaml",
    "head -n 1 a.yaml; tail -2 a.yaml; tail -n +6 a.yaml; head b.yaml; grep no b.yaml",
    "sort a.yaml | uniq -c; sort -ru a.yaml; cat a.yaml | wc",
    "echo -n 日本語 | base64; echo c2VjcmV0 | base64 --decode",
]


def shell(**options) -> Shell:
    return Shell(None, VirtualClock(), dict(FILES), **options)


@pytest.mark.skipif(not shutil.which("bash") or sys.platform != "linux", reason="needs bash and GNU's programs")
@pytest.mark.parametrize("text", AS_IN_BASH)
async def test_output_and_exit_code_are_those_of_bash(text, tmp_path):
    for name, content in FILES.items():
        (tmp_path / name).write_text(content)
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}
    real = subprocess.run(["bash", "-c", text], cwd=tmp_path, env=environment, capture_output=True, check=False)
    found = await run(shell(), text)
    assert (found.out, found.code) == (real.stdout.decode(), real.returncode)


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("echo $HOME", "variable expansion"),
        ('echo "${a}"', "variable expansion"),
        ("cat <<EOF\n$(NAME)\nEOF", "command substitution"),
        ("echo `ls`", "command substitution"),
        ("sleep 1 &", "background job"),
        ("(ls)", "subshell"),
        ("for a in b; do ls; done", "keyword `for`"),
        ("A=b ls", "assigning a variable"),
        ("echo {a,b}", "brace expansion"),
        ("echo a > /tmp/b", "directories"),
        ("grep -P a", "option -P"),
        ("vi a.yaml", "vi: this command"),
    ],
)
async def test_what_is_not_implemented_is_rejected_by_name(text, named):
    found = await run(shell(), text)
    assert named in found.err and "not available here" in found.err
    assert found.code and not found.out


async def test_a_familiar_program_that_is_missing_names_its_substitute():
    assert "not available here; press Editor" in (await run(shell(), "vim a.yaml")).err


def test_open_constructs_ask_for_another_line():
    assert not any(map(is_complete, ("echo 'a", 'echo "a', "echo a \\", "ls |", "ls &&\n", "cat <<E", "cat <<E\na")))
    assert all(map(is_complete, ("", "ls", "cat <<E\na\nE", "echo $a")))


async def test_arguments_are_not_interpreted():
    assert [each async for each in shell().run_arguments(["echo", "$a", "*", "|"])] == [Output("$a * |\n"), Exit(0)]
    assert [each async for each in shell().run_arguments(["cat"], "$a")] == [Output("$a"), Exit(0)]


async def test_output_streams_through_a_pipe_until_the_generator_is_closed():
    ended = []

    async def endless(call):
        call.out("a\nb\n")
        try:
            await asyncio.Event().wait()
        finally:
            ended.append(True)

    async with aclosing(
        shell(programs={**PROGRAMS, "endless": Program(endless, "")}).run("endless | grep b")
    ) as events:
        assert await anext(events) == Output("b\n")
    assert ended


async def test_a_program_that_writes_without_end_fails():
    async def flood(call):
        while True:
            call.out("a" * (1 << 20))

    terminal = shell(programs={"flood": Program(flood, "")})
    assert "exceeds 16 MiB" in (await run(terminal, "flood")).err
    assert await run(terminal, "flood > a") == Result(
        "", "sh: a: the files would exceed 16 MiB: remove one with rm\n", 1
    )
