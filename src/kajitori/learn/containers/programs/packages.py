"""`apt-get`, `apk` and `dnf`, which can install the programs that the playground has."""

from kajitori.kit.translations import Message
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.processes import STUB

_PACKAGES = {
    **{name: (name,) for name in ("bash", "curl", "jq", "less", "nano", "stress", "sudo", "tree", "wget")},
    **dict.fromkeys(("dnsutils", "bind9-dnsutils", "bind-tools", "bind-utils"), ("dig", "nslookup")),
    **dict.fromkeys(("netcat", "netcat-openbsd", "nmap-ncat"), ("nc",)),
    **dict.fromkeys(("iputils", "iputils-ping"), ("ping",)),
    **dict.fromkeys(("gettext", "gettext-base"), ("envsubst",)),
    "vim": ("vi", "vim"),
    **dict.fromkeys(("iproute", "iproute2"), ("ip", "ss")),
    "net-tools": ("ifconfig", "netstat"),
    **dict.fromkeys(("procps", "procps-ng"), ("pkill", "ps", "watch")),
    "postgresql-client": ("createdb", "dropdb", "pg_isready", "psql"),
    "nodejs": ("node",),
    "npm": ("node", "npm"),
    "redis-tools": ("redis-cli",),
}
_WITHOUT_EFFECT = ("autoclean", "autoremove", "clean", "upgrade")


async def run(call: Call) -> int:
    verb, *names = [each for each in call.arguments if not each.startswith("-")] or [""]
    if verb not in ("update", "install", "add", *_WITHOUT_EFFECT):
        raise not_simulated(call, f"{call.name} {verb}")
    if verb == "update":
        call.out(f"Nothing is downloaded. The simulated packages are: {' '.join(sorted(_PACKAGES))}\n")
    for name in () if verb == "clean" else names:
        if name not in _PACKAGES:
            call.err(Message(t"W: skipped {name}: it is not available in the playground") + "\n")
            machine_of(call).report_gap(f"{call.name} {verb} {name}")
            continue
        for program in _PACKAGES[name]:
            call.machine.files.write(f"/bin/{program}", STUB + program)
            call.machine.files.set_mode(f"/bin/{program}", 0o755)
        call.out(f"Setting up {name} (simulated) ...\n")
    return 0
