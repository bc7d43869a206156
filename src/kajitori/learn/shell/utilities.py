"""The small programs that learners expect beside kubectl, with the output of GNU's."""

import binascii
import re
from base64 import b64decode, encodebytes
from collections import deque
from collections.abc import AsyncIterator, Sequence
from itertools import groupby
from typing import Any

from kajitori.api.values import regexes
from kajitori.kit.tables import aligned
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.flags import FlagError, Flags, parse_flags

_SYNTAX = "Quotes, |, &&, ||, ;, >, >>, < and <<EOF work as in bash. Files exist only in this terminal."


def options(name: str, declared: str, arguments: Sequence[str], words_max: int | None = None) -> Flags:
    """The options of a program, declared as for `parse_flags`. Raises Failure."""
    try:
        flags = parse_flags(declared, arguments)
    except FlagError as error:
        known = ", ".join(
            f"-{each[0]}" if each[1:2] in ",=#" else f"--{each.rstrip('=#')}" for each in declared.split()
        )
        unavailable = f"the option {error.unknown} is not available here; it takes {known or 'no options'}"
        raise Failure(f"{name}: {unavailable if error.unknown else error}", 2) from None
    flags.words += flags.rest
    if words_max is not None and len(flags.words) > words_max:
        raise Failure(f"{name}: the further argument {flags.words[words_max]!r} is not available here", 2)
    return flags


async def _text(call: Call, program: str, names: Sequence[str]) -> str:
    try:
        return "".join([await call.read(name) for name in names or ["-"]])
    except FileNotFoundError as error:
        raise Failure(f"{program}: {error}: No such file or directory") from None


def _split(text: str) -> list[str]:
    return re.findall(r"[^\n]*\n|[^\n]+", text)


async def _lines(call: Call, program: str, names: Sequence[str]) -> AsyncIterator[str]:
    """With their newlines. Those of a pipe come as they are written."""
    rest = await _text(call, program, names) if names else ""
    if not names:
        async for piece in call.stdin:
            whole, newline, rest = (rest + piece).rpartition("\n")
            for line in _split(whole + newline):
                yield line
    for line in _split(rest):
        yield line


async def help_(call: Call) -> int:
    options("help", "", call.arguments, 0)
    rows = aligned((name, program.summary) for name, program in call.context.programs.items())
    call.out("\n".join((*rows, "", _SYNTAX, "")))
    return 0


async def ls(call: Call) -> int:
    flags, files = options("ls", "l a 1", call.arguments), call.context.files
    for name in sorted(files if flags.words in ([], ["."]) else flags.words):
        if name not in files:
            raise Failure(f"ls: cannot access '{name}': No such file or directory", 2)
        call.out(f"{len(files[name].encode()):>8} {name}\n" if "l" in flags else f"{name}\n")
    return 0


async def cat(call: Call) -> int:
    async for line in _lines(call, "cat", options("cat", "", call.arguments).words):
        call.out(line)
    return 0


async def rm(call: Call) -> int:
    flags = options("rm", "f,force", call.arguments)
    if not flags.words:
        raise Failure("rm: missing operand")
    for name in flags.words:
        if call.context.files.pop(name.removeprefix("./"), None) is None and "force" not in flags:
            raise Failure(f"rm: cannot remove '{name}': No such file or directory")
    return 0


async def echo(call: Call) -> int:
    words = list(call.arguments)
    is_option = bool(words and re.fullmatch("-[neE]+", words[0]))
    if is_option:
        options("echo", "n", [words.pop(0)])
    call.out(" ".join(words) + ("" if is_option else "\n"))
    return 0


async def grep(call: Call) -> int:
    declared = "i,ignore-case v,invert-match c,count n,line-number o,only-matching w,word-regexp E F e,regexp= A# B# C#"
    flags = options("grep", declared, call.arguments)
    patterns, names = (flags.every("regexp"), flags.words) if "regexp" in flags else (flags.words[:1], flags.words[1:])
    if not patterns or len(names) > 1:
        raise Failure("Usage: grep [OPTION]... PATTERN [FILE]", 2)
    pattern, count, number, printed, after = _pattern(patterns, flags), 0, 0, 0, 0
    before: deque[tuple[int, str, str]] = deque(maxlen=max(0, flags.number("B", flags.number("C"))) + 1)
    async for line in _lines(call, "grep", names):
        number, text = number + 1, line.removesuffix("\n")
        is_match = (pattern.search(text) is None) == ("invert-match" in flags)
        count += is_match
        before.append((number, ":" if is_match else "-", text))
        after = flags.number("A", flags.number("C")) + 1 if is_match else after - 1
        while after > 0 and before and "count" not in flags:
            at, mark, shown = before.popleft()
            if printed and at > printed + 1 and any(each in flags for each in "ABC"):
                call.out("--\n")
            printed, prefix = at, f"{at}{mark}" if "line-number" in flags else ""
            parts = [each[0] for each in pattern.finditer(shown) if each[0]] if "only-matching" in flags else [shown]
            call.out("".join(f"{prefix}{part}\n" for part in parts))
    if "count" in flags:
        call.out(f"{count}\n")
    return 0 if count else 1


def _pattern(patterns: Sequence[str], flags: Flags) -> Any:
    def extended(found: re.Match[str]) -> str:
        return found[0] if found[0][0] == "[" or found[0][-1] not in "|+?(){}" else found[0][1:] or f"\\{found[0]}"

    if "F" in flags:
        patterns = [re.escape(each) for each in patterns]
    elif "E" not in flags:  # in a basic expression, the backslash has the opposite meaning
        patterns = [re.sub(r"\[[^\]]*\]|\\.|[|+?(){}]", extended, each) for each in patterns]
    whole = "|".join(patterns)
    whole = rf"\b(?:{whole})\b" if "word-regexp" in flags else whole
    try:
        return regexes.compiled(f"(?i){whole}" if "ignore-case" in flags else whole)
    except ValueError as error:
        raise Failure(f"grep: {error}", 2) from None


def _count(program: str, call: Call) -> Flags:
    flags = options(program, "n,lines=", [re.sub(r"^-(\d+)$", r"-n\1", each) for each in call.arguments], 1)
    if not re.fullmatch(r"\+?[0-9]{1,9}", flags.text("lines", "10")):
        raise Failure(f"{program}: invalid number of lines: '{flags.text('lines')}'")
    return flags


async def head(call: Call) -> int:
    flags = _count("head", call)
    if left := flags.number("lines", 10):
        async for line in _lines(call, "head", flags.words):
            call.out(line)
            if not (left := left - 1):
                break
    return 0


async def tail(call: Call) -> int:
    flags = _count("tail", call)
    lines, count = _split(await _text(call, "tail", flags.words)), flags.number("lines", 10)
    first = count - 1 if flags.text("lines").startswith("+") else len(lines) - count
    call.out("".join(lines[max(0, first) :]))
    return 0


async def sort(call: Call) -> int:
    flags = options("sort", "r,reverse u,unique", call.arguments)
    lines = [line.removesuffix("\n") for line in _split(await _text(call, "sort", flags.words))]
    ordered = sorted(set(lines) if "unique" in flags else lines, reverse="reverse" in flags)
    call.out("".join(f"{line}\n" for line in ordered))
    return 0


async def uniq(call: Call) -> int:
    flags = options("uniq", "c,count", call.arguments, 1)
    for line, equal in groupby(line.removesuffix("\n") for line in _split(await _text(call, "uniq", flags.words))):
        call.out(f"{len(list(equal)):>7} {line}\n" if "count" in flags else f"{line}\n")
    return 0


async def wc(call: Call) -> int:
    flags = options("wc", "l,lines w,words c,bytes", call.arguments, 1)
    text = await _text(call, "wc", flags.words)
    counts = {"lines": text.count("\n"), "words": len(text.split()), "bytes": len(text.encode())}
    chosen = [count for name, count in counts.items() if name in flags or not flags.given]
    call.out(" ".join((*(f"{each:>{7 if len(chosen) > 1 else 1}}" for each in chosen), *flags.words)) + "\n")
    return 0


async def base64(call: Call) -> int:
    flags = options("base64", "d,decode", call.arguments, 1)
    text = await _text(call, "base64", flags.words)
    try:
        data = b64decode(text.replace("\n", ""), validate=True) if "decode" in flags else encodebytes(text.encode())
    except (binascii.Error, ValueError):
        raise Failure("base64: invalid input") from None
    call.out(data.decode(errors="replace"))
    return 0


async def sleep(call: Call) -> int:
    if not (found := re.fullmatch(r"([0-9]{1,6}(?:\.[0-9]+)?)(s|m|)", " ".join(call.arguments))):
        raise Failure("sleep: give a number of seconds")
    await call.context.clock.sleep(float(found[1]) * (60 if found[2] == "m" else 1))
    return 0
