"""The programs of just-bash, such as grep, sed and jq.

Each takes its whole input at once. So this module decides whether a command reads standard input at all, and runs
filters that treat each line by itself once for each piece that arrives: `kubectl get pods -w | grep web`.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from io import BytesIO
from itertools import pairwise
from typing import override

from kajitori.kit.translations import Message, translate
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import DEVICES, SIZE_MAX, decode, encode
from kajitori.learn.shell.jobs import Job, to_wire

_GREP = "ABCefm"
FILTERS = {
    **{"awk": "Ffv", "base64": "w", "cat": "", "column": "cos", "cut": "bcdf", "egrep": _GREP, "expand": "t"},
    **{"fgrep": _GREP, "fold": "w", "grep": _GREP, "head": "cn", "jq": "f", "md5sum": "", "nl": "binsvw", "od": "ANjt"},
    **{"paste": "d", "rev": "", "sed": "ef", "sha1sum": "", "sha256sum": "", "sort": "kot", "strings": "n"},
    **{"tac": "", "tail": "cn", "tr": "", "uniq": "fsw", "wc": ""},
}
"""Those that read standard input unless they get a file, with their options that take a value."""
OTHERS = (
    *("basename", "chmod", "comm", "cp", "date", "diff", "dirname", "du", "echo", "expr", "false", "find", "join"),
    *(
        "ln",
        "mkdir",
        "mktemp",
        "mv",
        "printf",
        "pwd",
        "readlink",
        "rm",
        "rmdir",
        "seq",
        "stat",
        "touch",
        "tree",
        "true",
    ),
)
_GREPS = ("grep", "egrep", "fgrep")
_LONG_VALUES = {"--arg": 2, "--argjson": 2, "--slurpfile": 2, "--rawfile": 2, "--indent": 1}
_NO_EFFECT = re.compile(r"--line-buffered|--colou?r(=(auto|never))?")
_SUBSTITUTION = re.compile(r"s([/|#,])(\\.|(?!\1)[^\\])*\1(\\.|(?!\1)[^\\])*\1[gip]*")
_PLAIN_AWK = re.compile(r'(/[^/]*/)?\s*\{\s*print(\s|,|\$\d+|\$NF|"[^"]*")*\}')
_UNKNOWN_OPTION = re.compile(r"(?m)^(\w+): (?:invalid|unrecognized) option (?:-- )?'(.*)'$")
_ALL_BUT = re.compile(r"(?:^| )(?P<unit>-[cn]|--lines=) ?-(?P<count>[0-9]{1,9})(?: |$)")
_BUSYBOX = ((r"touch: cannot touch '(.*)'", r"touch: \1"), (r"(\w+): cannot ", r"\1: can't "))


class _Tool(Job):
    @override
    def _reword(self, message: str) -> str:
        if isinstance(self.last_error, PermissionError):  # the library takes any error for a missing file
            message = message.replace("No such file or directory", str(self.last_error.strerror))
        for pattern, words in _BUSYBOX if self.call.machine.is_busybox else ():
            message = re.sub(f"(?m)^{pattern}", words, message)
        return _UNKNOWN_OPTION.sub(self._reject_option, message)

    def _reject_option(self, found: re.Match[str]) -> str:
        problem = Message(t"{found[1]}: the option '{found[2]}' is unknown or not available here")
        return translate(problem, self.call.machine.language())


def _split(name: str, arguments: Sequence[str]) -> tuple[str, str, list[str]]:
    """The letters of the options (`-` for a long one), the pattern or script, and the files."""
    letters, operands, words, valued = "", list[str](), list(arguments), FILTERS.get(name, "")
    while words:
        if (word := words.pop(0)) == "--":
            operands, words = operands + words, []
        elif word.startswith("--"):
            letters += "n" if word == "--null-input" else "-"
            del words[: _LONG_VALUES.get(word, 0)]
        elif word.startswith("-") and word != "-":
            end = next((place for place, each in enumerate(word) if each in valued), len(word))
            letters += word[1 : end + 1]
            del words[: end == len(word) - 1]
        else:
            operands.append(word)
    has_script = name in (*_GREPS, "awk", "sed", "jq") and not set(letters) & set(valued) & set("ef")
    return letters, operands.pop(0) if has_script and operands else "", [] if name == "tr" else operands


def _needs_no_input(name: str, letters: str, script: str) -> bool:
    if name == "awk":
        return script.lstrip().startswith("BEGIN") and not re.search(r"END|\$|getline|\bprint\s*[;}]", script)
    return name not in FILTERS or (name == "jq" and "n" in letters) or (name in _GREPS and "r" in letters.lower())


def _is_by_line(name: str, letters: str, script: str) -> bool:
    if name in _GREPS:
        return set(letters) <= set("EFPeiovwxq")
    if name in ("sed", "awk"):
        return set(letters) <= set("EFnr") and bool((_PLAIN_AWK if name == "awk" else _SUBSTITUTION).fullmatch(script))
    return name in ("cut", "rev") or (name == "tr" and "s" not in letters)


def _write_counts(call: Call, text: str) -> None:
    """The library has narrower columns."""
    numbers, width = (3, 9 if call.machine.is_busybox else 7) if call.name == "wc" else (1, 7)
    call.out(
        re.sub(
            rf"(?m)^( *[0-9]+\b){{1,{numbers}}}",
            lambda found: " ".join(each.rjust(width) for each in found[0].split()),
            text,
        )
    )


async def _run_once(call: Call, text: str = "") -> int:
    state = {"cwd": call.cwd, "exported": {"TZ": "UTC", **call.env}}
    return await _Tool(call).run({"tool": [call.name, *call.arguments], "state": state, "stdin": to_wire(text)})


def _from_macos(name: str, arguments: Sequence[str]) -> Sequence[str]:
    """The arguments for GNU's program, if they can only be meant for that of macOS."""
    words = list(arguments)
    if name == "base64":
        return ["-d" if each == "-D" else each for each in words]
    if name == "sed" and ("-i", "") in pairwise(words[:-2]):
        del words[words.index("-i") + 1]
    return words


async def run(call: Call) -> int:
    if call.machine.terminal:
        call = replace(call, arguments=_from_macos(call.name, call.arguments))
    if (name := call.name) in _GREPS:
        call = replace(call, arguments=[each for each in call.arguments if not _NO_EFFECT.fullmatch(each)])
    letters, script, files = _split(name, call.arguments)
    if (name == "uniq" and "c" in letters) or (
        name == "wc" and len(letters) != 1 and (call.machine.is_busybox or not files)
    ):
        call = replace(call, out=partial(_write_counts, call))
    is_named = "-" in files and (name in FILTERS or name in ("comm", "diff", "join"))
    if name == "head" and (all_but := _ALL_BUT.search(" ".join(call.arguments))):
        return await _print_all_but_end(call, files, int(all_but["count"]), in_bytes=all_but["unit"] == "-c")
    if name == "head" and len(files) == 1 and files[0] in DEVICES:
        call = replace(call, arguments=[each for each in call.arguments if each != files[0]])
        return await _run_once(call, _device_start(files[0], _count(call)))
    if not is_named and (files or "--help" in call.arguments or _needs_no_input(name, letters, script)):
        return await _run_once(call)
    if name == "head":
        return await _run_once(call, await _input_start(call, in_bytes="c" in letters))
    if files or not _is_by_line(name, letters, script):
        return await _run_once(call, await call.read())
    code = await _run_once(call, text := await call.stdin.read_lines())
    while text and code < 2 and (code or "q" not in letters) and (text := await call.stdin.read_lines()):
        code = min(code, await _run_once(call, text))
    return code


async def _print_all_but_end(call: Call, files: Sequence[str], count: int, *, in_bytes: bool) -> int:
    """`head -n -COUNT` and `head -c -COUNT`, which the library lacks."""
    code, separator = 0, ""
    has_headings = "-v" in call.arguments or (len(files) > 1 and "-q" not in call.arguments)
    for name in files or ["-"]:
        try:
            data = encode(await call.read(name))
        except FileNotFoundError:
            call.err(f"head: cannot open '{name}' for reading: No such file or directory\n")
            code = 1
            continue
        if has_headings:
            call.out(f"{separator}==> {'standard input' if name == '-' else name} <==\n")
            separator = "\n"
        end = -count or None
        call.out(decode(data[:end] if in_bytes else b"".join(BytesIO(data).readlines()[:end])))
    return code


def _count(call: Call) -> int:
    """How much `head` needs."""
    found = re.fullmatch(r"(?:-[cn]? ?([0-9]{1,9}))?", " ".join(call.arguments))
    return int(found[1] or 10) if found else SIZE_MAX + 1


def _device_start(path: str, count: int) -> str:
    if count > SIZE_MAX:
        raise Failure(Message(t"head: give a plain number for {path}, at most {SIZE_MAX}"))
    size = len(encode(DEVICES[path]()))
    return "".join(DEVICES[path]() for _ in range(size and count // size + 1))


async def _input_start(call: Call, *, in_bytes: bool) -> str:
    left = _count(call)

    def is_enough(piece: str) -> bool:
        nonlocal left
        left -= len(piece) if in_bytes else piece.count("\n")
        return left <= 0

    return await call.stdin.read_until(is_enough)
