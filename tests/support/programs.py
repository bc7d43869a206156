"""Stand-ins for the host's programs, of which any one call can fail."""

import inspect
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import product
from pathlib import Path
from typing import Any

import pytest

FAILURES = ("exit 1", "exit 2", "exit 32", "kill -KILL $$")
_SCRIPT = """#!/bin/sh
read -r count < "$0.count"; echo $((count += 1)) > "$0.count"
echo "{name} $*" >> "${{0%/*}}/calls"
if [ $count = {failing} ]; then echo broken >&2; {failure}; fi
{body}
"""


@contextmanager
def fake_programs(
    directory: Path, bodies: Mapping[str, str], failing: tuple[str, int] = ("", 0), failure: str = ":"
) -> Iterator[Callable[[], list[str]]]:
    """PATH has only these shell scripts. `failing` is a program and the number of its call. Yields a function that
    lists the command lines so far, with paths relative to the directory."""
    programs = directory / "bin"
    programs.mkdir(parents=True, exist_ok=True)
    (programs / "calls").write_text("")
    for name, body in bodies.items():
        number = failing[1] if name == failing[0] else 0
        (programs / name).write_text(_SCRIPT.format(name=shlex.quote(name), failing=number, failure=failure, body=body))
        (programs / name).chmod(0o755)
        (programs / f"{name}.count").write_text("0\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(programs))
        yield lambda: (programs / "calls").read_text().replace(f"{directory}/", "").splitlines()


@dataclass(frozen=True)
class Operation:
    """`act` takes an empty directory. `bodies` are the scripts of programs that must do more than succeed, and
    `accepted` the failures that are none, such as `tar exit 1`."""

    act: Callable[[Path], Any]
    error: type[Exception] | tuple[type[Exception], ...]
    programs: str
    bodies: Mapping[str, str] = field(default_factory=dict)
    accepted: tuple[str, ...] = ()

    async def run(self, directory: Path, *failure: Any) -> list[str]:
        bodies = {name: self.bodies.get(name, "") for name in self.programs.split()}
        with fake_programs(directory, bodies, *failure) as list_calls:
            if inspect.isawaitable(result := self.act(directory)):
                await result
            return list_calls()

    async def assert_failures_are_reported(self, directory: Path) -> None:
        """The calls come from a run without a failure, so a new one is covered without being named."""
        names = [call.split()[0] for call in await self.run(directory / "plain")]
        assert set(names) == set(self.programs.split())
        calls = [(name, names[:end].count(name)) for end, name in enumerate(names, 1)]
        for index, (call, failure) in enumerate(product(calls, FAILURES)):
            if f"{call[0]} {failure}" not in self.accepted:
                with pytest.raises(self.error, match=r"\w+\W\w+|broken"):
                    await self.run(directory / str(index), call, failure)
                    pytest.fail(f"`{failure}` in call {call} was taken for a success")
