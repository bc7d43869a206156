"""Programs that describe the container."""

import math

from kajitori.kit.translations import Message
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.file_programs import account_names
from kajitori.learn.shell.filesystem import FileSystem
from kajitori.learn.shell.processes import become
from kajitori.learn.shell.utilities import leading_options, options


async def hostname(call: Call) -> int:
    flags, machine = options("hostname", "i I f,fqdn s d", call.arguments, 0), machine_of(call)
    lines = (line.split() for line in machine.files.read("/etc/hosts").splitlines())
    full = next((words[1] for words in lines if machine.hostname in words[1:]), machine.hostname)
    short, _, domain = full.partition(".")
    texts = {"i": machine.network.address, "I": machine.network.address, "fqdn": full, "s": short, "d": domain}
    call.out(next((texts[name] for name in flags.given), machine.hostname) + "\n")
    return 0


async def uname(call: Call) -> int:
    flags = options("uname", "a s n r m", call.arguments, 0)
    facts = {"s": "Linux", "n": call.machine.hostname, "r": "simulated", "m": "x86_64"}
    call.out((" ".join(text for name, text in facts.items() if name in flags or "a" in flags) or "Linux") + "\n")
    return 0


async def identify(call: Call) -> int:
    flags, files = options("id", "u g G n", call.arguments, 0), call.machine.files
    (uid, gid, others), groups = files.user, account_names(files, "group")
    rows = {
        "u": ("uid", [uid], account_names(files, "passwd")),
        "g": ("gid", [gid], groups),
        "G": ("groups", sorted({gid, *others}), groups),
    }
    parts = []
    for flag, (title, numbers, names) in rows.items():
        if flag in flags:
            parts += [str(names.get(each, each) if "n" in flags else each) for each in numbers]
        elif not flags.given:
            parts.append(
                f"{title}=" + ",".join(f"{each}({names[each]})" if each in names else str(each) for each in numbers)
            )
    call.out(" ".join(parts) + "\n")
    return 0


async def clear(_call: Call) -> int:
    """The page clears the terminal when this is typed. In a script, the output stays."""
    return 0


async def sudo(call: Call) -> int:
    """Only for root, so it changes nothing."""
    if call.machine.files.user.uid:
        raise not_simulated(call, Message("sudo for other users than root"))
    words = leading_options(call, "E i s").words
    return await become(call, ["bash"] if words in ([], ["su"], ["su", "-"]) else words)


async def whoami(call: Call) -> int:
    files = call.machine.files
    if (name := account_names(files, "passwd").get(files.user.uid)) is None:
        problem = "unknown uid" if call.machine.is_busybox else "cannot find name for user ID"
        raise Failure(f"whoami: {problem} {files.user.uid}")
    call.out(f"{name}\n")
    return 0


async def ps(call: Call) -> int:
    if not set("".join(call.arguments)) <= set("-Aaefuwx"):
        raise not_simulated(call, f"ps {' '.join(call.arguments)}")
    files = call.machine.files
    user = account_names(files, "passwd").get(files.user.uid, str(files.user.uid))
    rows = (f"{pid:5} {user:8}  0:00 {' '.join(each.command)}\n" for pid, each in call.machine.processes.items())
    call.out("PID   USER     TIME  COMMAND\n" + "".join(rows))
    return 0


async def mount(call: Call) -> int:
    if call.arguments:
        raise not_simulated(call, f"mount {' '.join(call.arguments)}")
    for point, each in call.machine.files.mounts.items():
        call.out(f"simulated on {point} type tmpfs ({'ro' if each.read_only else 'rw'},relatime)\n")
    return 0


async def df(call: Call) -> int:
    """The sizes are the playground's own limits."""
    flags, files = options("df", "h k", call.arguments), call.machine.files
    points = [_mount_point(files, call.path(word)) for word in flags.words] or list(files.mounts)
    call.machine.report_gap(Message("df: the sizes of disks and volumes"))
    call.out(f"Filesystem {'Size' if 'h' in flags else '1K-blocks':>10}       Used  Available Use% Mounted on\n")
    for point in points:
        total, used = (volume := files.mounts[point].volume).size_max >> 10, volume.size >> 10
        sizes = (f"{each / 1024:.1f}M" if "h" in flags else each for each in (total, used, total - used))
        call.out(f"simulated {''.join(f'{each:>11}' for each in sizes)} {100 * used // total:3}% {point}\n")
    return 0


def _mount_point(files: FileSystem, path: str) -> str:
    files.stat(path)
    path = files.resolve(path)
    return max((point for point in files.mounts if f"{path}/".startswith(f"{point.rstrip('/')}/")), key=len)


async def nproc(call: Call) -> int:
    """A CPU limit does not change it."""
    options("nproc", "all", call.arguments, 0)
    call.out(f"{math.ceil(machine_of(call).node_cores)}\n")
    return 0


async def sync(call: Call) -> int:
    """All files are in memory."""
    return 0
