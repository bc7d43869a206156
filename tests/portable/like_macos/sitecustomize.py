"""On PYTHONPATH, this makes Linux look like macOS to Kajitori: another `sys.platform`, and no Linux-only calls."""

import builtins
import errno
import os
import socket
import sys

_LINUX_CALLS = ("prctl", "syscall", "memfd_create", "inotify_init1", "syncfs", "mount", "umount2")
_import = builtins.__import__


class _Sys:
    """Libraries keep the real name, because they choose their binary modules by it."""

    platform = "darwin"

    def __getattr__(self, name):
        return getattr(sys, name)

    def __setattr__(self, name, value):
        setattr(sys, name, value)


def _import_for_macos(name, scope=None, *more, **named):
    if name == "sys" and (scope or {}).get("__name__", "").startswith("kajitori."):
        return _Sys()
    return _import(name, scope, *more, **named)


def _audit(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(("/proc/", "/sys/")):
        if sys._getframe(1).f_globals.get("__name__", "").startswith("psutil"):
            return  # it stands for its own code for macOS
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(arguments[0]))
    if event == "ctypes.dlsym" and arguments[1] in _LINUX_CALLS:
        raise AttributeError(arguments[1])


socket.TCP_KEEPALIVE = socket.TCP_KEEPIDLE
os.process_cpu_count = os.cpu_count
for module, names in {
    os: "sched_getaffinity pidfd_open memfd_create eventfd fdatasync pipe2 O_PATH",
    socket: "TCP_KEEPIDLE TCP_USER_TIMEOUT AF_NETLINK SO_PEERCRED SOCK_CLOEXEC SOCK_NONBLOCK",
}.items():
    for name in names.split():
        vars(module).pop(name, None)
sys.modules["setproctitle"] = None
builtins.__import__ = _import_for_macos
sys.addaudithook(_audit)
