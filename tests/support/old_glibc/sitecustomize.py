"""On PYTHONPATH, this gives any Python the gaps of conda's and uv's builds, which are made for glibc 2.17."""

import importlib
import os

LACKING = {
    "fcntl": "F_ADD_SEALS F_GET_SEALS F_SEAL_SEAL F_SEAL_SHRINK F_SEAL_GROW F_SEAL_WRITE",
    "mmap": "MADV_FREE",
    "os": "pidfd_open memfd_create copy_file_range getrandom P_PIDFD MFD_CLOEXEC RWF_NOWAIT POSIX_SPAWN_CLOSEFROM",
    "select": "EPOLLEXCLUSIVE",
    "signal": "pidfd_send_signal",
    "socket": "TCP_NOTSENT_LOWAT SO_INCOMING_CPU",
}


def _without_setsid(spawn):
    def call(*arguments, **options):
        if options.get("setsid"):
            raise NotImplementedError("posix_spawn: setsid unavailable on this platform")
        return spawn(*arguments, **options)

    return call


if __name__ == "sitecustomize":
    for module, names in LACKING.items():
        for name in names.split():
            vars(importlib.import_module(module)).pop(name, None)
    os.posix_spawn, os.posix_spawnp = map(_without_setsid, (os.posix_spawn, os.posix_spawnp))
