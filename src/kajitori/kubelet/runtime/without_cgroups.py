"""Runs containers on a node without cgroups. containerd 2 has removed the setting for that, `disable_cgroup`.

A rootless runc does without a cgroup if the container's specification names none and sets no limits. So a script in
front of runc removes both.
"""

import shlex
import sys

_EDIT = """\
import json, sys
with open(sys.argv[1] + "/config.json", "r+", encoding="utf-8") as file:
    spec = json.load(file)
    spec["linux"]["cgroupsPath"] = ""
    spec["linux"]["resources"] = {"devices": spec["linux"].get("resources", {}).get("devices")}
    file.seek(0)
    json.dump(spec, file)
    file.truncate()
"""


def runtime_script(runtime: str) -> bytes:
    """`runc update` only changes limits, so it has nothing to do."""
    return f"""#!/bin/sh
previous=
for word; do
    case "$previous $word" in
        "update --resources"*) exit 0 ;;
        "--bundle "*) {shlex.join((sys.executable, "-IS", "-c", _EDIT))} "$word" || exit ;;
    esac
    previous=$word
done
exec {shlex.quote(runtime)} "$@"
""".encode()
