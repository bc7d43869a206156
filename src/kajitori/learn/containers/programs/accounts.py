"""The programs with which a Dockerfile adds a user or a group."""

from itertools import count

from kajitori.learn.containers.bases import read_accounts, user_named
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.utilities import options

_USER_OPTIONS = {
    "adduser": "u,uid# G,ingroup= gid= S,system D,disabled-password H,no-create-home h,home= s,shell= g,gecos=",
    "useradd": "u,uid# g,gid= r,system m,create-home M,no-create-home d,home= s,shell= U,user-group",
}


def _choose_id(call: Call, flags: Flags, table: str, wanted: int) -> int:
    if not flags.words:
        raise Failure(f"Usage: {call.name} [OPTIONS] NAME")
    taken = {word for row in read_accounts(call.machine.files, table) for word in (row[0], row[2])}
    number = wanted or next(each for each in count(100 if "system" in flags else 1000) if str(each) not in taken)
    for word in taken & {flags.words[0], str(number)}:
        raise Failure(f"{call.name}: '{word}' in use")
    return number


def _append_group(call: Call, flags: Flags, wanted: int) -> int:
    gid = _choose_id(call, flags, "group", wanted)
    call.machine.files.write("/etc/group", f"{flags.words[0]}:x:{gid}:\n", appends=True)
    return gid


async def add_group(call: Call) -> int:
    flags = options(call.name, "g,gid# S,system r,system", call.arguments, 1)
    _append_group(call, flags, flags.number("gid"))
    return 0


async def add_user(call: Call) -> int:
    flags, files = options(call.name, _USER_OPTIONS[call.name], call.arguments, 1), call.machine.files
    uid, name = _choose_id(call, flags, "passwd", flags.number("uid")), flags.words[0]
    is_system_user = "system" in flags and call.name == "adduser"
    default_group = "nobody" if is_system_user else ""
    group = flags.text("ingroup", flags.text("gid", default_group))
    gid = user_named(files, f":{group}").gid if group else _append_group(call, flags, uid)
    home = flags.text("home", f"/home/{name}")
    files.write("/etc/passwd", f"{name}:x:{uid}:{gid}::{home}:{flags.text('shell', '/bin/sh')}\n", appends=True)
    if "create-home" in flags or (call.name == "adduser" and "no-create-home" not in flags):
        files.make_directories(home)
        files.set_owner(home, uid, gid)
    return 0
