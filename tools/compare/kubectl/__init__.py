"""Runs scripts with bash and the real kubectl on one cluster, and with the terminal's shell on another.

Both clusters run in virtual time from the same seed, so names, uids and timestamps are equal too. After each command,
the output, the exit code and all objects are compared. Exits with 1 if anything differs.
"""

import argparse
import asyncio
import difflib
import json
import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

from tools.compare.kubectl.sides import Result, both_sides
from tools.harness.commands import split_commands

SCRIPTS = Path(__file__).parent
_AGE = re.compile(r"<invalid>|(?<= )(\d+[smhdy])+(?=[ )\n])|^(\d+[smhdy])+(?= )", re.MULTILINE)
_LOG_PREFIX = re.compile(r"^[IWE]\d{4} [\d:.]+ +\d+ (reflector.*\n|\w+\.go:\d+\] )", re.MULTILINE)


def commands_of(script: Path) -> Iterator[str]:
    return split_commands(script.read_text("utf-8"))


def _lines(command: str, result: Result) -> list[str]:
    """kubectl computes some ages from the machine's clock, and does some things concurrently."""
    text = f"{result.out}\n--- standard error\n{_LOG_PREFIX.sub('', result.err)}\n--- exit code {result.code}\n"
    text = re.sub(r"(?m)^Did you mean `.*\n", "", text)  # only the terminal suggests resource types
    if re.search(r"kubectl (describe|events)", command):
        head, mark, events = _AGE.sub("AGE", text).partition("Events:\n" if "describe" in command else "LAST SEEN")
        text = head + mark + re.sub(" +", " ", events)
    if command.endswith("# in any order"):
        return sorted(re.split(r"\n|(?<=.)(?=\[pod/)", text))  # a log need not end with a newline
    return text.split("\n")


def _difference(real: list[str], own: list[str]) -> list[str]:
    return list(difflib.unified_diff(real, own, "kubectl", "terminal", lineterm="", n=1))


async def differences(script: Path) -> AsyncIterator[tuple[str, list[str]]]:
    """Each command, with the lines of a diff. An object that differs is reported once."""
    reported: set[str] = set()
    async with both_sides() as (real, own):
        for command in commands_of(script):
            found = _difference(_lines(command, await real.run(command)), _lines(command, await own.run(command)))
            left, right = await real.objects(), await own.objects()
            differing = {key for key in left | right if left.get(key) != right.get(key)} - reported
            reported |= differing
            for key in sorted(differing & left.keys() & right.keys(), reverse=True):
                texts = (json.dumps(each[key], indent=1, sort_keys=True).split("\n") for each in (left, right))
                found += key, *_difference(*texts)
            found += (f"only on one side: {key}" for key in sorted(differing & (left.keys() ^ right.keys())))
            yield command, found


async def _report(scripts: list[Path]) -> int:
    count = failed = 0
    for script in scripts:
        async for command, found in differences(script):
            count, failed = count + 1, failed + bool(found)
            if found:
                print(f"$ {command}", *found[:40], "", sep="\n", flush=True)
    print(f"{count - failed} of {count} commands agree")
    return int(failed > 0)


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./run compare kubectl", description=__doc__)
    parser.add_argument("scripts", nargs="*", type=Path, help="default: all scripts of this package")
    return asyncio.run(_report(parser.parse_args(argv).scripts or sorted(SCRIPTS.glob("*.sh"))))
