"""Runs a command of the terminal to its end."""

from typing import NamedTuple

from kajitori.shell.session import Exit, Shell


class Result(NamedTuple):
    out: str
    err: str = ""
    code: int = 0


async def run(shell: Shell, text: str) -> Result:
    *outputs, last = [event async for event in shell.run(text)]
    assert isinstance(last, Exit)
    out, err = ("".join(each.text for each in outputs if each.is_error == wanted) for wanted in (False, True))
    return Result(out, err, last.code)
