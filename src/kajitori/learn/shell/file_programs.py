"""Programs for files that just-bash cannot replace: they stream, or know about owners."""

import re
import stat
import time
from dataclasses import replace

from kajitori.learn.shell import tools
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import DEVICES, DIRECTORY, FILE, LINK, FileSystem
from kajitori.learn.shell.streams import Screen
from kajitori.learn.shell.utilities import options

POLL_S = 1.0
_WIDTH = 80


def account_names(files: FileSystem, table: str) -> dict[int, str]:
    """`table` is `passwd` or `group`."""
    text = files.read(f"/etc/{table}") if files.kind(f"/etc/{table}") == FILE else ""
    return {int(number): name for name, number in re.findall(r"(?m)^([^:\n]+):[^:\n]*:([0-9]{1,10}):", text)}


async def cat(call: Call) -> int:
    if any(re.match("-.", each) for each in call.arguments):
        return await tools.run(call)
    code = 0
    for name in call.arguments or ["-"]:
        if name in ("-", "/dev/stdin"):
            while piece := await call.stdin.read():
                call.out(piece)
            continue
        try:
            call.out(piece := call.machine.files.read(call.path(name)))
        except OSError as error:
            subject = "read error" if isinstance(error, IsADirectoryError) else f"can't open '{name}'"
            call.err(f"cat: {subject if call.machine.is_busybox else name}: {error.strerror}\n")
            code = 1
            continue
        while piece and name in DEVICES:
            await call.machine.pace.burn(POLL_S)
            call.out(DEVICES[name]())
    return code


async def page(call: Call) -> int:
    """The terminal scrolls by itself, so a pager prints everything."""
    return await cat(replace(call, arguments=options(call.name, "R r S X F", call.arguments).words))


async def tee(call: Call) -> int:
    flags, files = options("tee", "a,append", call.arguments), call.machine.files
    streams = {"/dev/stdout": call.out, "/dev/stderr": call.err, **call.machine.logs}
    paths = [call.path(name) for name in flags.words if name not in streams]
    for path in paths:
        files.write(path, "", appends="append" in flags)
    while piece := await call.stdin.read():
        for write in (call.out, *(streams[name] for name in flags.words if name in streams)):
            write(piece)
        for path in paths:
            files.write(path, piece, appends=True)
    return 0


async def tail(call: Call) -> int:
    if not any(re.match(r"-[a-z]*[fF]|--follow", each) for each in call.arguments):
        return await tools.run(call)
    flags = options("tail", "f,follow F n,lines=", [re.sub(r"^-(\d+)$", r"-n\1", each) for each in call.arguments], 1)
    if not flags.words:
        return await cat(replace(call, arguments=[]))
    files, path, seen = call.machine.files, call.path(flags.words[0]), 0
    if path == "/dev/null":
        await call.machine.pace.sleep(float("inf"))
    if files.kind(path):
        seen = len(files.read(path))
        await tools.run(replace(call, arguments=["-n", flags.text("lines", "10"), path]))
    else:
        words = "can't open '{}'" if call.machine.is_busybox else "cannot open '{}' for reading"
        call.err(f"tail: {words.format(flags.words[0])}: No such file or directory\n")
        if "F" not in flags:
            raise Failure("tail: no files" if call.machine.is_busybox else "tail: no files remaining")
    while True:
        await call.machine.pace.sleep(POLL_S)
        text = files.read(path) if files.kind(path) else ""
        if len(text) != seen:
            call.out(text[seen:] if len(text) > seen else text)
        seen = len(text)


async def chown(call: Call) -> int:
    flags, files = options("chown", "R,recursive", call.arguments), call.machine.files
    if len(flags.words) < 2:
        raise Failure("chown: missing operand")
    user, _, group = flags.words[0].partition(":")
    for top in map(call.path, flags.words[1:]):
        below = files.walk(top) if "recursive" in flags and files.kind(top) == DIRECTORY else ()
        for path in [top, *(f"{top}/{name}" for name, each in below if each.kind != LINK)]:
            old = files.stat(path)
            files.set_owner(path, _number(files, "passwd", user, old.uid), _number(files, "group", group, old.gid))
    return 0


def _number(files: FileSystem, table: str, name: str, default: int) -> int:
    if re.fullmatch("[0-9]{0,10}", name):
        return int(name or default)
    for number, each in account_names(files, table).items():
        if each == name:
            return number
    raise Failure(f"chown: unknown user/group {name}")


async def ls(call: Call) -> int:
    letters = "".join(each[1:] for each in call.arguments if each.startswith("-"))
    if not set(letters) <= set("1AadhLlnRrt"):
        return await tools.run(call)
    files, code = call.machine.files, 0
    names = sorted(each for each in call.arguments if not each.startswith("-")) or ["."]
    plain, folders = list[str](), list[str]()
    for name in names:
        try:
            is_folder = files.stat(call.path(name), "l" not in letters).kind == DIRECTORY and "d" not in letters
            (folders if is_folder else plain).append(name)
        except OSError as error:
            subject, code = (name, 1) if call.machine.is_busybox else (f"cannot access '{name}'", 2)
            call.err(f"ls: {subject}: {error.strerror}\n")
    for top in list(folders) if "R" in letters else ():
        below = (name for name, each in files.walk(call.path(top)) if each.kind == DIRECTORY)
        folders += [f"{top.rstrip('/')}/{name}" for name in below if "a" in letters or "/." not in f"/{name}"]
    blocks = [_listing(call, letters, plain)] if plain else []
    for name in sorted(folders):
        title = f"{name}:\n" if names[1:] or "R" in letters else ""
        blocks.append(title + _folder(replace(call, cwd=call.path(name)), letters))
    call.out("\n".join(blocks))
    return code


def _folder(call: Call, letters: str) -> str:
    files = call.machine.files
    names = [each for each in files.names(call.cwd) if "a" in letters.lower() or not each.startswith(".")]
    names = [".", "..", *names] if "a" in letters else names
    if not set(letters) & set("ln"):
        return _listing(call, letters, names)
    stored = (path for path in map(call.path, names) if files.stat(path, follows=False).kind != LINK)
    return f"total {sum(-(-files.size(path) // 4096) * 4 for path in stored)}\n" + _listing(call, letters, names)


def _listing(call: Call, letters: str, names: list[str]) -> str:
    if "t" in letters:
        names = sorted(names, key=lambda name: -call.machine.files.stat(call.path(name), follows=False).modified_s)
    names = names[::-1] if "r" in letters else names
    if set(letters) & set("ln"):
        return "".join(_details(call, letters, name) for name in names)
    if "1" in letters or not isinstance(call.out, Screen) or not names:
        return "".join(f"{name}\n" for name in names)
    width = max(map(len, names)) + 2
    rows = -(-len(names) // max(1, _WIDTH // width))
    return "".join("".join(name.ljust(width) for name in names[row::rows]).rstrip() + "\n" for row in range(rows))


def _details(call: Call, letters: str, name: str) -> str:
    files = call.machine.files
    inode, count = files.stat(call.path(name), "L" in letters), files.size(call.path(name), "L" in letters)
    user, group = (
        str(number if "n" in letters else account_names(files, table).get(number, number))
        for table, number in (("passwd", inode.uid), ("group", inode.gid))
    )
    size = f"{count / 1024:.1f}K" if "h" in letters and count >= 1024 else str(count)
    links = 1 + (inode.kind == DIRECTORY)
    middle = (
        f"{links:4} {user:8} {group:8} {size:>9}" if call.machine.is_busybox else f"{links} {user} {group} {size:>4}"
    )
    when = time.asctime(time.gmtime(inode.modified_s or files.now()))[4:16]
    return (
        f"{inode.kind}{stat.filemode(inode.mode)[1:]} {middle} {when} {name}{inode.target and ' -> '}{inode.target}\n"
    )
