"""The programs and files that an image gets from its base."""

import re
from importlib import import_module

from kajitori.learn.containers.images import Image, expand
from kajitori.learn.containers.volumes import VOLUME_MAX
from kajitori.learn.shell.call import Call, Program
from kajitori.learn.shell.filesystem import DIRECTORY, FILE, LINK, Inode, Volume
from kajitori.learn.shell.processes import PATH, new_root
from kajitori.learn.shell.programs import COMMON


def _lazy(module: str, function: str) -> Program:
    async def run(call: Call) -> int:
        code: int = await getattr(import_module(f"{__package__}.programs.{module}"), function)(call)
        return code

    return Program(run)


PROGRAMS = {
    **COMMON,
    "ash": COMMON["sh"],
    **{name: _lazy("system", name) for name in ("df", "hostname", "mount", "nproc", "ps", "sync", "uname", "whoami")},
    **{name: _lazy("interfaces", name) for name in ("ifconfig", "ip", "netstat")},
    **{name: _lazy("load", name) for name in ("dd", "perl", "stress")},
    **{name: _lazy("clients", name) for name in ("dig", "nc", "nslookup", "ping")},
    **dict.fromkeys(("apk", "apt", "apt-get"), _lazy("packages", "run")),
    "id": _lazy("system", "identify"),
    "httpd": _lazy("servers", "httpd"),
    "nginx": _lazy("nginx", "run"),
    "redis-server": _lazy("redis", "server"),
    "redis-cli": _lazy("redis", "client"),
}
_OPTIONAL = {"column", "curl", "dig", "envsubst", "jq", "nginx", "perl", "redis-cli", "redis-server", "stress", "tree"}
_OF_BUSYBOX = {
    "ash",
    "httpd",
    "ifconfig",
    "ip",
    "killall",
    "less",
    "nc",
    "netstat",
    "nslookup",
    "ping",
    "pkill",
    "ps",
    "watch",
    "wget",
}
_LACKED = {
    "busybox": _OPTIONAL | {"apk", "apt", "apt-get", "bash"},
    "alpine": _OPTIONAL | {"apt", "apt-get", "bash", "httpd"},
    "debian": _OPTIONAL | _OF_BUSYBOX | {"apk"},
    "scratch": set(PROGRAMS),
}
_RELEASES = {"alpine": 'NAME="Alpine Linux"\nID=alpine\n', "debian": 'NAME="Debian GNU/Linux"\nID=debian\n'}
_ACCOUNTS = {"daemon": 1, "bin": 2, "sys": 3, "mail": 8, "www-data": 33, "nobody": 65534}
_DIRECTORIES = ("home", "lib", "proc", "root", "sys", "usr/sbin", "var/www")
_OF_DISTRIBUTIONS = ("media", "mnt", "opt", "run", "sbin", "srv", "usr/local/bin", "usr/share", "var/log", "var/tmp")


def programs_of(image: Image) -> dict[str, Program]:
    """All that can run in it, including those that a package manager adds."""
    name = image.server.name
    return PROGRAMS if not name or name in image.programs else PROGRAMS | {name: _lazy("servers", "described")}


def version_of(image: Image) -> str:
    found = re.match(r"v?([0-9.]*)", image.tag)
    return found[1] if found else ""


def environment_of(image: Image, hostname: str) -> dict[str, str]:
    own = {name: expand(text, {"version": version_of(image)}) for name, text in image.env.items()}
    return {"PATH": PATH, "HOSTNAME": hostname, **own}


def root_of(image: Image) -> Volume:
    root = new_root({*(PROGRAMS.keys() - _LACKED[image.base]), *image.programs, image.server.name} - {""})
    root.size_max, directory = VOLUME_MAX, Inode(DIRECTORY, 0o755)
    if image.base != "scratch":
        users = (f"{name}:x:{uid}:{uid}:{name}:/home:/bin/false\n" for name, uid in _ACCOUNTS.items())
        root.texts["etc/passwd"] = "root:x:0:0:root:/root:/bin/sh\n" + "".join(users)
        root.texts["etc/group"] = "root:x:0:\n" + "".join(f"{name}:x:{gid}:\n" for name, gid in _ACCOUNTS.items())
        root.inodes |= dict.fromkeys(_DIRECTORIES, directory)
    if release := _RELEASES.get(image.base):
        root.texts["etc/os-release"] = release
        root.inodes |= dict.fromkeys(_OF_DISTRIBUTIONS, directory) | {"var/run": Inode(LINK, 0o777, target="/run")}
        root.inodes["usr/sbin"] = root.inodes["usr/bin"]
    for path, text in image.files.items():
        name = re.sub("^usr/s?bin/", "bin/", path.strip("/"))
        if path.endswith("/"):
            root.inodes[name] = directory
        else:
            root.texts[name] = text
            root.inodes[name] = Inode(FILE, 0o755 if text.startswith("#!") else 0o644)
    return root
