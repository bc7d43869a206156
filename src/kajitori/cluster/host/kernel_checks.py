"""The checks of `kajitori doctor` that concern the kernel: privileges, modules, cgroups and security modules."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from kajitori.cluster.datadir.sandbox import this_sandbox
from kajitori.cluster.reports import Finding
from kajitori.kit.distribution import install_command
from kajitori.kit.kernel_modules import load_module
from kajitori.kit.user_namespace import in_user_namespace
from kajitori.kit.waiting import PROGRAM_S

KERNEL_MIN = (5, 13)
"""kube-proxy requires the same for its nftables mode."""
CGROUPS = Path("/sys/fs/cgroup")
_NET_ADMIN, _SYS_ADMIN = 1 << 12, 1 << 21
_PRIVILEGED = "in a container, use `docker run --privileged`"
LOAD_BR_NETFILTER = "sudo modprobe br_netfilter; to load it at boot, add that name to /etc/modules"
_NEEDS_ROOT = "not checked, because this needs root"
_RULES = """\
table {family} kajitori-doctor {{
  chain probe {{
    type nat hook postrouting priority srcnat;
    fib saddr type local ct state new numgen random mod 2 == 0 masquerade fully-random
  }}
}}
"""
"""A rule with the expressions of the Service proxy that kernels may be built without."""


def privileges(status: Path = Path("/proc/self/status"), sysctls: Path = Path("/proc/sys")) -> Finding:
    if os.geteuid() != 0:
        return Finding("user", f"uid {os.geteuid()}", "run as root: sudo kajitori up (or --nodes 0)", fatal=True)
    effective = int(status.read_text().partition("CapEff:")[2].split()[0], 16)
    if not effective & _NET_ADMIN or not effective & _SYS_ADMIN:
        return Finding("user", "root without CAP_NET_ADMIN or CAP_SYS_ADMIN", _PRIVILEGED, fatal=True)
    if _is_read_only(sysctls):
        return Finding("user", f"root, but {sysctls} is read-only", _PRIVILEGED, fatal=True)
    return Finding("user", "root")


def _is_read_only(path: Path) -> bool:
    return bool(os.statvfs(path).f_flag & os.ST_RDONLY)


def version(release: str) -> Finding:
    match = re.match(r"(\d+)\.(\d+)", release)
    if match and (int(match[1]), int(match[2])) < KERNEL_MIN:
        wanted = ".".join(map(str, KERNEL_MIN))
        return Finding(
            "kernel", f"{release} is older than {wanted}", "install a newer kernel: Services may lose session affinity"
        )
    return Finding("kernel", release)


def bridge_netfilter(sysctls: Path = Path("/proc/sys/net/bridge")) -> Finding:
    if not sysctls.is_dir() and os.geteuid() != 0:
        return Finding("br_netfilter", _NEEDS_ROOT)
    if sysctls.is_dir() or load_module("br_netfilter"):
        return Finding("br_netfilter", "loaded")
    if in_user_namespace():
        return Finding("br_netfilter", "the kernel module is not loaded", LOAD_BR_NETFILTER, fatal=True)
    remedy = "modprobe br_netfilter (for a container, on its host); after a kernel upgrade, reboot first"
    return Finding("br_netfilter", "the kernel module cannot be loaded", remedy, fatal=True)


def nftables() -> Finding:
    """The kernel checks the rule, and loads the modules that it needs, without applying it."""
    if os.geteuid() != 0 or not shutil.which("nft"):
        return Finding("nftables", "not checked, because this needs root and nft")
    remedy = "use a kernel with nft_fib, nft_ct, nft_numgen and nft_masq (on WSL 2: wsl --update, or a custom kernel)"
    for family in ("ip", "ip6"):
        done = subprocess.run(
            ["nft", "--check", "-f", "-"],
            input=_RULES.format(family=family),
            capture_output=True,
            text=True,
            timeout=PROGRAM_S,
        )
        if done.returncode and "Error: " in done.stderr:  # otherwise nft itself is broken, which another check reports
            why = done.stderr.partition("Error: ")[2].partition("\n")[0]
            if family == "ip6":
                return Finding("nftables", f"IPv4 only ({why})", f"for IPv6 and dual-stack clusters, {remedy}")
            remedy = _PRIVILEGED if "not permitted" in why else remedy
            return Finding("nftables", f"the kernel rejects the rules of Services ({why})", remedy, fatal=True)
    return Finding("nftables", "the kernel accepts the rules of Services")


def host_ports() -> Finding:
    """Tries a rule like those of the CNI plugin portmap, in a network namespace that ends with the trial."""
    if os.geteuid() != 0 or not shutil.which("iptables") or not shutil.which("unshare"):
        return Finding("host ports", "not checked, because this needs root and iptables")
    matches = (
        "-m",
        "addrtype",
        "--dst-type",
        "LOCAL",
        "-m",
        "multiport",
        "--dports",
        "1",
        "-m",
        "comment",
        "--comment",
        "x",
    )
    rule = ("-t", "nat", "-A", "OUTPUT", "-p", "tcp", *matches, "-j", "DNAT", "--to-destination", "127.0.0.1")
    done = subprocess.run(("unshare", "--net", "iptables", *rule), capture_output=True, text=True, timeout=PROGRAM_S)
    if done.returncode:
        why = " ".join(done.stderr.split())
        remedy = "for `hostPort`, install the kernel's xt modules (on RHEL 10: dnf install kernel-modules-extra)"
        return Finding("host ports", f"their rules cannot be added ({why})", remedy)
    return Finding("host ports", "the kernel accepts their rules")


def cgroups(root: Path = CGROUPS) -> Finding:
    if (sandbox := this_sandbox()) and sandbox.without_limits:
        return Finding("cgroups", "limits are not enforced", sandbox.without_limits)
    listed = root / "cgroup.controllers"
    unified = listed.exists()
    present = listed.read_text().split() if unified else [path.name for path in root.glob("*")]
    if not present and not unified:
        return Finding("cgroups", f"nothing is mounted at {root}", f"mount -t cgroup2 none {root}", fatal=True)
    if missing := [name for name in ("cpu", "memory") if name not in present]:
        remedy = (
            "boot with cgroup_enable=memory (Raspberry Pi: in cmdline.txt); a container's runtime must delegate them"
        )
        return Finding("cgroups", f"controllers are missing: {', '.join(missing)}", remedy, fatal=True)
    if _is_read_only(root if unified else root / "memory"):
        return Finding("cgroups", f"{root} is read-only", _PRIVILEGED, fatal=True)
    return Finding("cgroups", f"version {2 if unified else 1}")


def security_module(containerd: tuple[int, ...], sys: Path = Path("/sys")) -> Finding:
    """`containerd` is its version, or empty."""
    enforce, enabled = sys / "fs/selinux/enforce", sys / "module/apparmor/parameters/enabled"
    if enforce.exists() and enforce.read_text().strip() == "1":
        remedy = "this is untested: dnf install container-selinux, and if pods fail, see `ausearch -m avc`"
        return Finding("SELinux", "enforcing", remedy)
    if not (sys / "kernel/security/apparmor").is_dir() or not enabled.exists() or enabled.read_text().strip() != "Y":
        return Finding("AppArmor", "not in use")
    if not shutil.which("apparmor_parser"):
        remedy = f"{install_command('apparmor')} (without it containers run unconfined)"
        return Finding("AppArmor", "enabled, but apparmor_parser is not found", remedy)
    if (1, 7) <= containerd < (1, 7, 16) and Path("/etc/apparmor.d/runc").exists():
        remedy = f"{install_command('containerd')}, for version 1.7.16 or newer"
        return Finding("AppArmor", "prevents this containerd from stopping containers: pods stay Terminating", remedy)
    return Finding("AppArmor", "enabled")
