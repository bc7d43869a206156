"""The programs `sh` and `bash`."""

import asyncio
import posixpath
import re

from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.script_writes import RUNNING_SCRIPT
from kajitori.learn.shell.scripts import Interpreter
from kajitori.learn.shell.streams import Keyboard

INTERRUPTED = 130
_OPTIONS = {"e": "errexit", "u": "nounset", "x": "xtrace", "f": "noglob", "a": "allexport"}
_EXIT = re.compile(r"\b(exit|exec)\b")
"""An error also keeps a line from reaching its end, but does not end an interactive shell."""


async def run(call: Call) -> int:
    name = call.process.command[0]
    letters, options, words = _parse(name, list(call.arguments))
    source = None
    if "c" in letters:
        if not words:
            raise Failure(f"{name}: -c requires an argument", 2)
        source = words.pop(0)
    elif words and "s" not in letters:
        source = _read_script(call, name, words[0])
        RUNNING_SCRIPT.set(posixpath.basename(words[0]))
    else:
        words.insert(0, name)
    variables = {str(place): word for place, word in enumerate(words or [name])}
    variables |= {"#": str(len(words[1:])), "@": " ".join(words[1:]), "*": " ".join(words[1:])}
    level = call.env.get("SHLVL", "")
    exported = {**call.env, "PWD": call.cwd, "SHLVL": str(int(level) + 1 if re.fullmatch("[0-9]{1,3}", level) else 1)}
    state = {"cwd": call.cwd, "exported": exported, "variables": variables, "options": options}
    shell = Interpreter(name, state, call.pid)
    if source is None and isinstance(call.stdin, Keyboard):
        return await _converse(call, shell, call.stdin)
    return await shell.run_to_exit(call, source=await call.read() if source is None else source)


def _parse(name: str, words: list[str]) -> tuple[str, list[str], list[str]]:
    """The letters of the flags, the options for `set -o`, and the remaining words."""
    letters, options = "", []
    while words and words[0].startswith("-"):
        if (flag := words.pop(0)) in ("--", "-"):
            break
        if not set(flag[1:]) <= {*_OPTIONS, *"cilos"}:
            raise Failure(Message(t"{name}: the option {flag} is not available here"), 2)
        letters += flag[1:]
        if "o" in flag and words:
            options.append(words.pop(0))
    return letters, options + [_OPTIONS[each] for each in letters if each in _OPTIONS], words


def _read_script(call: Call, name: str, path: str) -> str:
    try:
        return call.machine.files.read(call.path(path))
    except OSError as error:
        if call.name == "bash":
            raise Failure(f"{name}: {path}: {error.strerror}", 127) from None
        raise Failure(f"{name}: can't open '{path}': {error.strerror}", 2) from None


def _prompt(call: Call, cwd: str) -> str:
    is_root = not call.machine.files.user.uid
    sign, place = "#" if is_root else "$", "~" if cwd == call.env.get("HOME") else cwd
    if call.name == "bash":
        return f"{'root' if is_root else 'I have no name!'}@{call.machine.hostname}:{place}{sign} "
    return f"{place} {sign} " if call.machine.is_busybox else f"{sign} "


async def _converse(call: Call, shell: Interpreter, keyboard: Keyboard) -> int:
    shell.is_interactive, code = True, 0
    with keyboard.interrupting(lambda: keyboard.enter("\n")):
        while text := await keyboard.read(_prompt(call, shell.state["cwd"])):
            line = asyncio.create_task(shell.run(call, source=text))
            try:
                with keyboard.interrupting(line.cancel):
                    await asyncio.wait([line])
            finally:
                line.cancel()
                await asyncio.wait([line])
            code = INTERRUPTED if line.cancelled() else line.result()
            shell.state = shell.state | {"status": code}
            if shell.has_exited and not line.cancelled() and _EXIT.search(text):
                break
    return code
