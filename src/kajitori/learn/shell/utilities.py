"""Programs that start, end or wait for processes."""

import asyncio
import re
import shlex
from collections.abc import Sequence
from dataclasses import replace

from kajitori.kit.translations import Message
from kajitori.learn.shell.call import TERM, Call, Failure
from kajitori.learn.shell.flags import FlagError, Flags, parse_flags, takes_value
from kajitori.learn.shell.processes import become, execute, find_program, signal_number, spawn, wait_for
from kajitori.learn.shell.scripts import Interpreter
from kajitori.learn.shell.streams import Input

_UNITS_S = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400}


def options(name: str, declared: str, arguments: Sequence[str], words_max: int | None = None) -> Flags:
    """The options of a program, declared as for `parse_flags`. Raises Failure."""
    try:
        flags = parse_flags(declared, arguments)
    except FlagError as error:
        known = ", ".join(
            f"-{each[0]}" if each[1:2] in ",=#" else f"--{each.rstrip('=#')}" for each in declared.split()
        )
        problem = str(error)
        if error.unknown:
            offer = Message(t"it takes {known}") if known else Message("it takes no options")
            problem = Message(t"the option {error.unknown} is not available here; {offer}")
        raise Failure(f"{name}: " + problem, 2) from None
    flags.words += flags.rest
    if words_max is not None and len(flags.words) > words_max:
        raise Failure(
            Message(t"{name}: the further argument {flags.words[words_max]!r} is not available here"),
            2,
        )
    return flags


def leading_options(call: Call, declared: str) -> Flags:
    """For a program whose words are another command."""
    words, end = list(call.arguments), 0
    while end < len(words) and words[end].startswith("-") and words[end] != "--":
        switches = re.match("-[a-zA-Z]+$", words[end]) and not any(
            takes_value(declared, f"-{c}") for c in words[end][1:-1]
        )
        end += 1 + takes_value(declared, f"-{words[end][-1]}" if switches else words[end])
    words[end:end] = [] if words[end : end + 1] == ["--"] else ["--"]
    return options(call.name, declared, words)


def parse_seconds(call: Call, word: str) -> float:
    if not (found := re.fullmatch(r"([0-9]+\.?[0-9]*|\.[0-9]+|inf|infinity)([smhd]?)", word)):
        raise Failure(f"{call.name}: invalid {'number' if call.machine.is_busybox else 'time interval'} '{word}'")
    return float(found[1]) * _UNITS_S[found[2]]


async def sleep(call: Call) -> int:
    if not call.arguments:
        raise Failure("sleep: missing operand")
    await call.machine.pace.sleep(sum(parse_seconds(call, word) for word in call.arguments))
    return 0


async def yes(call: Call) -> int:
    line = (" ".join(call.arguments) or "y") + "\n"
    while True:
        call.out(line * (1 + 1000 // len(line)))
        await call.machine.pace.burn(0.1)


async def env(call: Call) -> int:
    flags = leading_options(call, "i u=")
    variables = {name: text for name, text in call.env.items() if "i" not in flags and name not in flags.every("u")}
    while flags.words and "=" in flags.words[0]:
        name, _, text = flags.words.pop(0).partition("=")
        variables[name] = text
    if flags.words:
        return await become(replace(call, env=variables), flags.words)
    call.out("".join(f"{name}={text}\n" for name, text in variables.items()))
    return 0


async def printenv(call: Call) -> int:
    if not call.arguments:
        return await env(call)
    call.out("".join(f"{call.env[name]}\n" for name in call.arguments if name in call.env))
    return int(not call.env.keys() >= set(call.arguments))


async def envsubst(call: Call) -> int:
    variable = re.compile(r"\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)\})", re.ASCII)
    chosen = {
        "".join(each) for word in options("envsubst", "", call.arguments, 1).words for each in variable.findall(word)
    }

    def substitute(found: re.Match[str]) -> str:
        name = found[1] or found[2]
        return call.env.get(name, "") if name in chosen or not call.arguments else found[0]

    call.out(variable.sub(substitute, await call.read()))
    return 0


async def test(call: Call) -> int:
    """The builtin, for a probe without a shell."""
    shell = Interpreter(call.name, {"cwd": call.cwd, "exported": {}}, call.pid)
    return await shell.run(call, source=f"{'[' if call.name == '[' else 'test'} {shlex.join(call.arguments)}")


async def which(call: Call) -> int:
    paths = [find_program(call, name) for name in options("which", "", call.arguments).words]
    call.out("".join(f"{path}\n" for path in paths if path))
    return int(not all(paths))


async def nohup(call: Call) -> int:
    if not call.arguments:
        raise Failure(f"{call.name}: missing operand")
    return await become(call, call.arguments)


async def timeout(call: Call) -> int:
    flags = leading_options(call, "s,signal=")
    if len(flags.words) < 2:
        raise Failure("Usage: timeout [-s SIGNAL] DURATION COMMAND...", 125)
    number, limit_s = signal_number(flags.text("signal", "TERM")), parse_seconds(call, flags.words[0])

    async def expire() -> None:
        await call.machine.pace.sleep(limit_s or float("inf"))
        child.signal(number)

    child, timer = spawn(call, flags.words[1:]), asyncio.create_task(expire())
    try:
        code = await wait_for(child)
        return 124 if timer.done() and not call.machine.is_busybox else code
    finally:
        timer.cancel()


async def watch(call: Call) -> int:
    """The terminal cannot redraw its screen, so the output is printed whenever it changes."""
    flags, shown = leading_options(call, "n,interval= d,differences t,no-title"), None
    interval_s, line = max(0.1, parse_seconds(call, flags.text("interval", "2"))), " ".join(flags.words)
    if not line:
        raise Failure("Usage: watch [-n SECONDS] COMMAND...")
    while True:
        output = Input()
        await execute(replace(call, stdin=Input.of(), out=output.write, err=output.write), ["sh", "-c", line])
        output.close()
        if (text := await output.read_until()) != shown:
            call.out(f"Every {interval_s:.1f}s: {line}\n\n" * ("no-title" not in flags) + f"{text}\n")
        shown = text
        await call.machine.pace.sleep(interval_s)


async def xargs(call: Call) -> int:
    flags = leading_options(call, "I= L# n,max-args# P# d,delimiter= 0,null r,no-run-if-empty t,verbose")
    words, code = flags.words or ["echo"], 0
    try:
        batches = _batches(flags, await call.read())
    except ValueError:
        raise Failure("xargs: unmatched quote") from None
    for batch in batches or ([] if "I" in flags or "no-run-if-empty" in flags else [[]]):
        command = [each.replace(flags.text("I"), " ".join(batch)) for each in words] if "I" in flags else words + batch
        if "verbose" in flags:
            call.err(" ".join(command) + "\n")
        if (result := await execute(replace(call, stdin=Input.of()), command)) in (126, 127):
            return result
        code = 123 if result else code
    return code


def _batches(flags: Flags, text: str) -> list[list[str]]:
    if delimiter := "\0" if "null" in flags else flags.text("delimiter").replace("\\n", "\n"):
        items = [[each] for each in text.removesuffix(delimiter).split(delimiter) if text]
    elif "I" in flags or "L" in flags:
        items = [shlex.split(line) for line in text.splitlines() if line.strip()]
    else:
        items = [[each] for each in shlex.split(text)]
    size = 1 if "I" in flags else max(1, flags.number("L", flags.number("max-args", len(items))))
    return [[word for item in items[start : start + size] for word in item] for start in range(0, len(items), size)]


async def kill(call: Call) -> int:
    """Also `killall` and `pkill`."""
    words, number = [each for each in call.arguments if each != "-f"], TERM
    if words[1:] and words[0].startswith("-"):
        flag = words.pop(0)
        number = signal_number(words.pop(0) if flag == "-s" else flag[1:])
    if not words:
        raise Failure(f"Usage: {call.name} [-SIGNAL] PROCESS...", 2)
    for word in words:
        found = [each for each in call.machine.processes.values() if _is_named(call, word, each.pid, each.command)]
        if not found:
            raise Failure(f"{call.name}: ({word}) - No such process")
        for process in found:
            if number and (process.pid != 1 or number in process.handlers):
                process.signal(number)
    return 0


def _is_named(call: Call, word: str, pid: int, command: Sequence[str]) -> bool:
    if call.name == "kill":
        return word == str(pid)
    name = " ".join(command) if "-f" in call.arguments else command[0].rpartition("/")[2]
    return pid != call.pid and (word in name if call.name == "pkill" else word == name)
