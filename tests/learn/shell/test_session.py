"""The shell's syntax and small programs, beside bash and GNU's."""

import asyncio
import os
import subprocess
import sys
from contextlib import aclosing
from pathlib import Path

import pytest

from kajitori.app.playground.virtual import driven
from kajitori.kit.clock import VirtualClock
from kajitori.learn.shell.call import Output, Program
from kajitori.learn.shell.programs import PROGRAMS
from kajitori.learn.shell.session import Exit, Shell
from kajitori.learn.shell.streams import Keyboard
from tests.support.shell import Result, run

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
    *(Path(__file__).with_name("as_in_bash.txt").read_text("utf-8").splitlines()),
]


def shell(**options) -> Shell:
    return Shell(None, VirtualClock(), dict(FILES), **options)


@pytest.mark.sweep
@pytest.mark.skipif(sys.platform != "linux", reason="needs bash and GNU's programs")
@pytest.mark.parametrize("text", AS_IN_BASH)
async def test_output_and_exit_code_are_those_of_bash(text, tmp_path):
    for name, content in FILES.items():
        (tmp_path / name).write_text(content)
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}
    real = subprocess.run(
        ["bash", "-c", text], cwd=tmp_path, env=environment, input=b"", capture_output=True, check=False
    )
    terminal = shell()
    found = await driven(terminal.context.clock, run(terminal, text))
    await terminal.close()
    assert (found.out, found.code) == (real.stdout.decode(), real.returncode), found.err


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("ls | tee >(cat)", ">(...)"),
        ("a=([$((1+1))]=x)", "NAME[KEY]="),
        ('a=(["$i"]=x)', "NAME[KEY]="),
        ("declare -A a=([$(echo k)]=x)", "within declare"),
        ("declare -a a=(${b:-x})", "within declare"),
        ("echo ${a[i++]:-x}", "a[i++]"),
        ("echo ${a[$((i++))]}", "i++"),
        ("a[$(cat b.yaml)]=x", "a[$(cat b.yaml)]"),
        ("unset 'a[$(cat b.yaml)]'", "a[$(cat b.yaml)]"),
        ('f() { local a=("$(echo x)"); }', "within declare"),
        ("a=3000000000; echo $(($a * $a % 7))", "53 bits"),
        ("echo $((1 << 32 | 1))", "31 bits"),
        ("let 'a = 1 << 40'", "bitwise"),
        ("a=1+2; echo $(($a * 3))", "omit the $"),
        ("a=08; echo $(($a + 1))", "10#$a"),
        ("a=08; echo $((a + 1))", "10#$a"),
        ("a=4; echo $((a >> 40))", "a / 2**n"),
        ("a=(4); echo $((a[0] /= 2))", "NAME[KEY] = NAME[KEY] /"),
        ("sort --parallel=2 a.yaml", "--parallel"),
        ("xargs --open-tty", "--open-tty"),
        ("helm list", "helm: this command"),
    ],
)
async def test_what_is_not_implemented_is_rejected_by_name(text, named):
    found = await run(shell(), text)
    assert named in found.err and "not available here" in found.err
    assert found.code and not found.out


async def test_a_familiar_program_that_is_missing_names_its_substitute():
    assert "not available here; enter the command without it" in (await run(shell(), "sudo ls")).err


async def test_a_terminal_keeps_its_state_between_lines_and_shares_none():
    terminal = shell()
    await run(terminal, "a=1; export b=2; c=(3 4); f() { echo f$1; }; alias g='f 5'; mkdir d; cd d; false")
    found = await run(terminal, "echo $? $a ${c[1]}; sh -c 'echo $a$b'; g; echo x > e")
    assert found == Result("1 1 4\n2\nf5\n")
    assert terminal.context.files["d/e"] == "x\n"
    assert await run(shell(), "echo $a$b") == Result("\n")


async def test_the_files_and_the_environment_of_the_host_are_out_of_reach(tmp_path, monkeypatch):
    monkeypatch.setenv("OF_THE_HOST", "private")
    (tmp_path / "own").write_text("private")
    found = await run(shell(), f"env; cat {tmp_path}/own; grep . ../..{tmp_path}/own; mkdir -p {tmp_path}/new")
    assert "private" not in found.out and found.err.count("No such file") == 2
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize("text", ["while :; do :; done", "yes > /dev/null", "sleep 100 | cat", "a=$(sleep 100)", "cat"])
async def test_ctrl_c_ends_the_whole_line(text, monkeypatch):
    monkeypatch.setattr("kajitori.learn.shell.pace.BURST_STEPS", 5)
    terminal, keyboard = shell(), Keyboard()
    terminal.context.clock.call_later(0.01, keyboard.interrupt)
    async with aclosing(terminal.run(f"{text}; echo after", keyboard)) as events:
        assert await driven(terminal.context.clock, anext(events)) == Exit(130)
    assert await driven(terminal.context.clock, run(terminal, "echo $?")) == Result("130\n")


@pytest.mark.parametrize(
    ("command", "shown"),
    [
        ('read -p "Go, $who? " x', ["Go, 舵? "]),
        ("set -e; false || IFS= read -rp'>'$who x", [">舵"]),
        ("read -p 'One: ' x; read y", ["One: ", ""]),
        ("read -p 'One: ' x <<< yes; read y", [""]),
    ],
)
async def test_read_shows_its_prompt_only_while_it_waits_for_the_keyboard(command, shown):
    prompts = []

    def respond(prompt):
        if prompt is not None:
            prompts.append(prompt)
            keyboard.enter("yes\n")

    terminal, keyboard = shell(), Keyboard(respond)
    events = [each async for each in terminal.run(f"who=舵; {command}; echo $x", keyboard)]
    assert (prompts, events) == (shown, [Output("yes\n"), Exit(0)])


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
    assert await run(terminal, "flood > a") == Result("", "flood: /root/a: No space left on device\n", 1)


@pytest.mark.parametrize(
    "text",
    [
        "echo $((2**62+1))",
        "echo $((9223372036854775807%10))",
        "x=1; echo $((x/=0))",
        "echo {1..200000}",
        "seq 200000",
        "awk 'BEGIN { for (i = 0; i < 200000; i++) n++; print n }'",
    ],
)
async def test_a_limit_of_the_interpreter_is_an_error_and_no_wrong_result(text):
    terminal = shell()
    found = await driven(terminal.context.clock, run(terminal, text))
    await terminal.close()
    assert found.code and found.err and not found.out
