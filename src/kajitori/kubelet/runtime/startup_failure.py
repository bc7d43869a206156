"""Explains from its output why containerd has exited at startup."""

import re

from kajitori.kubelet.runtime.containerd_config import ContainerdConfig

_CRASH = re.compile(r"^(?:panic|fatal error): .*", re.MULTILINE)
_CRASHED_STACK = re.compile(r"^goroutine \d+ [^\n]*\[running.*?(?:\n\n|\Z)", re.MULTILINE | re.DOTALL)
_OF_DATABASE = re.compile(r"go\.etcd\.io/bbolt|invalid database|file size too small|checksum error")


def explain_exit(config: ContainerdConfig, output: str) -> str:
    """`output` is that of one run. After a crash, its last line is only a stack frame."""
    crash, stack = _CRASH.search(output), _CRASHED_STACK.search(output)
    reason = crash[0] if crash else output.strip().rpartition("\n")[2]
    evidence = stack[0] if stack else output
    if not _OF_DATABASE.search(evidence):
        return f"containerd exited at startup: {reason or 'it printed nothing'}; see {config.log_file}"
    name = "metadata.db" if "snapshots/storage" in evidence else "meta.db"
    return (
        f"containerd exited at startup, because its database {name} is damaged: run `kajitori down`, delete "
        f"{config.data}, run `kajitori up` and load your images again; objects and volumes are kept"
    )
