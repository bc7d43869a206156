"""The programs and files that an image gets from its base."""

import re
from functools import cache
from importlib import import_module
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.api.yaml_documents import load_yaml
from kajitori.learn.containers.images import OF_ENGINES, Image, expand
from kajitori.learn.containers.volumes import VOLUME_MAX
from kajitori.learn.shell.call import Call, Failure, Program
from kajitori.learn.shell.filesystem import DIRECTORY, FILE, LINK, FileSystem, Inode, User, Volume
from kajitori.learn.shell.processes import PATH, new_root
from kajitori.learn.shell.programs import COMMON, lazy


def _lazy(module: str, function: str, package: str = "programs") -> Program:
    async def run(call: Call) -> int:
        code: int = await getattr(import_module(f"{__package__}.{package}.{module}"), function)(call)
        return code

    return Program(run)


PROGRAMS = {
    **COMMON,
    **dict.fromkeys(("nano", "vi", "vim"), lazy("editor", "run")),
    "ash": COMMON["sh"],
    **{
        name: _lazy("system", name)
        for name in ("clear", "df", "hostname", "mount", "nproc", "ps", "sync", "uname", "whoami")
    },
    **{name: _lazy("interfaces", name) for name in ("ifconfig", "ip", "netstat", "ss")},
    **{name: _lazy("load", name) for name in ("dd", "perl", "stress")},
    **{name: _lazy("clients", name) for name in ("dig", "getent", "nc", "nslookup", "ping")},
    **dict.fromkeys(("apk", "apt", "apt-get", "dnf", "yum"), _lazy("packages", "run")),
    "id": _lazy("system", "identify"),
    "httpd": _lazy("servers", "httpd"),
    "nginx": _lazy("nginx", "run"),
    "redis-server": _lazy("redis", "server"),
    "redis-cli": _lazy("redis", "client"),
    "placeholder": _lazy("placeholder", "run"),
    "ingress-relay": _lazy("ingress_relay", "run"),
    "sudo": _lazy("system", "sudo"),
    "node": _lazy("program", "run", "node"),
    **dict.fromkeys(("npm", "yarn"), _lazy("npm", "run", "node")),
    "postgres": _lazy("server", "run", "postgres"),
    "psql": _lazy("psql", "run", "postgres"),
    "pg_isready": _lazy("client", "pg_isready", "postgres"),
    **dict.fromkeys(("createdb", "dropdb"), _lazy("client", "manage_database", "postgres")),
    **dict.fromkeys(("adduser", "useradd"), _lazy("accounts", "add_user")),
    **dict.fromkeys(("addgroup", "groupadd"), _lazy("accounts", "add_group")),
}
_OPTIONAL = {"column", "curl", "dig", "envsubst", "jq", "nginx", "perl", "redis-cli", "redis-server", "stress", "tree"}
_OPTIONAL |= {*OF_ENGINES, "ingress-relay", "nano", "placeholder", "ss", "sudo", "vim"}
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
    "vi",
    "watch",
    "wget",
}
_APT, _DNF = {"apt", "apt-get"}, {"dnf", "yum"}
_LACKED = {
    "busybox": _OPTIONAL | _APT | _DNF | {"apk", "bash", "getent", "groupadd", "useradd"},
    "alpine": _OPTIONAL | _APT | _DNF | {"bash", "groupadd", "httpd", "useradd"},
    "debian": _OPTIONAL | _OF_BUSYBOX | _DNF | {"apk"},
    "redhat": _OPTIONAL | _OF_BUSYBOX | _APT | {"addgroup", "apk"},
    "scratch": set(PROGRAMS),
}
_RELEASES = {
    "alpine": 'NAME="Alpine Linux"\nID=alpine\nVERSION="simulated"\n',
    "debian": 'NAME="Debian GNU/Linux"\nID=debian\nVERSION="simulated"\n',
    "redhat": 'NAME="Red Hat Enterprise Linux"\nID=rhel\nVERSION="simulated"\n',
}
_ACCOUNTS = {"daemon": 1, "bin": 2, "sys": 3, "mail": 8, "www-data": 33, "nobody": 65534}
_SERVER_ACCOUNTS = {
    "nginx": (101, "var/lib/nginx"),
    "node": (1000, "home/node"),
    "postgres": (999, "var/lib/postgresql/data"),
}
"""The ID of a program's user, and the directory that it owns."""
DIRECTORIES = Path(__file__).with_name("directories.yaml")
"""Those of real root file systems: Debian 12, as `mmdebstrap --variant=minbase` builds it, Alpine 3.20, and the
official image of BusyBox 1.38."""
_ONLY_IN_DEBIAN = re.compile(r"\b(apt|debconf|dpkg)\b")


def programs_of(image: Image) -> dict[str, Program]:
    """All that can run in it, including those that a package manager adds."""
    name = image.server.name
    return PROGRAMS if not name or name in image.programs else PROGRAMS | {name: _lazy("servers", "described")}


def version_of(image: Image) -> str:
    found = re.match(r"v?([0-9.]*)", image.tag)
    return found[1] if found else ""


def environment_of(image: Image, hostname: str) -> dict[str, str]:
    own = {name: expand(text, {"version": version_of(image)}) for name, text in image.env.items()}
    return {"PATH": PATH, "HOSTNAME": hostname, **(image.env if image.root else own)}


def config_of(image: Image) -> Object:
    """In the form of the OCI."""
    env = [f"{name}={text}" for name, text in environment_of(image, "").items() if name != "HOSTNAME"]
    command = {"Entrypoint": list(image.entrypoint), "Cmd": list(image.cmd), "WorkingDir": image.working_dir}
    return image.config or {"Env": env, "User": str(image.user), **command}


def read_accounts(files: FileSystem, table: str) -> list[list[str]]:
    """The valid lines of /etc/passwd or /etc/group."""
    text = files.read(f"/etc/{table}") if files.kind(f"/etc/{table}") else ""
    return [line.split(":") for line in text.splitlines() if re.match("[^:]+:[^:]*:[0-9]{1,10}:", line)]


def user_named(files: FileSystem, written: str) -> User:
    """For `USER[:GROUP]`, by names or numbers. Raises Failure."""

    def find(word: str, table: str) -> list[str]:
        row = next((each for each in read_accounts(files, table) if word in (each[0], each[2])), None)
        if not (row or word.isdecimal()):
            raise Failure(f"unable to find {word}: no matching entries in {table} file")
        return row[2:4] if row else [word, "0"]

    user, _, group = written.partition(":")
    uid, gid = find(user or "0", "passwd")
    return User(int(uid), int(find(group or gid, "group")[0]))


def user_of(image: Image, files: FileSystem) -> User:
    """Raises Failure."""
    return user_named(files, image.config["User"]) if image.config else User(image.user)


@cache
def _directories_of(base: str) -> dict[str, Inode]:
    """The directories of a base image, and its links to them."""
    if base == "redhat":
        return {path: inode for path, inode in _directories_of("debian").items() if not _ONLY_IN_DEBIAN.search(path)}
    directory = Inode(DIRECTORY, 0o755)
    inodes = {"proc": directory, "sys": directory}  # a container runtime adds these mount points
    if base == "busybox":
        inodes["usr/sbin"] = directory
    else:
        inodes |= {"sbin": directory, "usr/sbin": Inode(LINK, 0o777, target="/bin")}
    for line in load_yaml(DIRECTORIES.read_text("utf-8"))[base]:
        match line.split():
            case [path, "->", target]:
                inodes[path] = Inode(LINK, 0o777, target=target)
            case [path, mode]:
                inodes[path] = Inode(DIRECTORY, int(mode, 8))
    return inodes


def root_of(image: Image) -> Volume:
    if image.root:
        return Volume(dict(image.root.texts), dict(image.root.inodes), size_max=VOLUME_MAX)
    own = *image.programs, image.server.name, "placeholder" * image.is_placeholder
    root = new_root({*(PROGRAMS.keys() - _LACKED[image.base]), *own} - {""})
    root.size_max, directory = VOLUME_MAX, Inode(DIRECTORY, 0o755)
    if image.base != "scratch":
        users = (f"{name}:x:{uid}:{uid}:{name}:/home:/bin/false\n" for name, uid in _ACCOUNTS.items())
        root.texts["etc/passwd"] = "root:x:0:0:root:/root:/bin/sh\n" + "".join(users)
        root.texts["etc/group"] = "root:x:0:\n" + "".join(f"{name}:x:{gid}:\n" for name, gid in _ACCOUNTS.items())
        root.inodes |= _directories_of(image.base)
    if release := _RELEASES.get(image.base):
        root.texts["etc/os-release"] = release
    for path, text in image.files.items():
        name = re.sub("^usr/s?bin/", "bin/", path.strip("/"))
        if path.endswith("/"):
            root.inodes[name] = directory
        else:
            root.texts[name] = text
            root.inodes[name] = Inode(FILE, 0o755 if text.startswith("#!") else 0o644)
    for name, (uid, owned) in _SERVER_ACCOUNTS.items():
        if name in image.programs and image.base != "scratch":
            root.texts["etc/passwd"] += f"{name}:x:{uid}:{uid}::/{owned}:/bin/sh\n"
            root.texts["etc/group"] += f"{name}:x:{uid}:\n"
            root.inodes[owned] = Inode(DIRECTORY, 0o777 if name == "postgres" else 0o755, uid, uid)
            if name in OF_ENGINES:
                root.inodes[f"usr/local/bin/{name}"] = Inode(LINK, 0o777, target=f"/bin/{name}")
    return root
