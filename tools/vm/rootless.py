"""The checks of `./run vm --rootless`: the quick start as an ordinary user, in a systemd login session on cgroup v2."""

import shlex
from collections.abc import Callable

from tools.vm.guest import Guest
from tools.vm.images import IMAGE

_USER = "learner"
_PREPARE = f"""\
modprobe br_netfilter
useradd --create-home --shell /bin/bash {_USER}
ssh-keygen -q -t ed25519 -N '' -f /root/{_USER}.key
install -D -m 644 /root/{_USER}.key.pub /home/{_USER}/.ssh/authorized_keys
"""
# The connection stays open, so all commands share one login session.
_LOGIN = (
    f"ssh -i /root/{_USER}.key -oStrictHostKeyChecking=no -oLogLevel=ERROR -oControlMaster=auto "
    f"-oControlPath=/root/{_USER}.ssh -oControlPersist=1h {_USER}@127.0.0.1"
)
_SERVE = "mkdir /www; echo hello > /www/index.html; exec /busybox httpd -f -p 8080 -h /www"
_DEPLOY = f"""\
kajitori image load /mnt/source/images/busybox.tar
kajitori kubectl create deployment web --image={IMAGE} -- /busybox sh -c {shlex.quote(_SERVE)}
kajitori kubectl set resources deployment/web --limits=cpu=500m,memory=64Mi
kajitori kubectl expose deployment web --port=80 --target-port=8080
kajitori kubectl create ingress web --rule='web.example/*=web:80'
kajitori kubectl rollout status deployment/web --timeout=400s
"""
_LIMITS = "kajitori kubectl exec deployment/web -- /busybox cat /sys/fs/cgroup/cpu.max /sys/fs/cgroup/memory.max"


def checks(guest: Guest) -> dict[str, Callable[[], object]]:
    def as_user(script: str) -> str:
        return f"{_LOGIN} {shlex.quote(f'set -eo pipefail; PATH=/opt/kajitori/bin:$PATH; {script}')}"

    def run(script: str) -> Callable[[], object]:
        return lambda: guest.run(as_user(script))

    def until(script: str) -> Callable[[], object]:
        return lambda: guest.until(as_user(script))

    return {
        "Debian 13 boots": guest.boot,
        "an ordinary user exists": lambda: guest.run(_PREPARE),
        "doctor finds a delegated cgroup": run("kajitori doctor | grep -E '^ok +cgroups'"),
        "up --detach --wait": run("kajitori up --detach --wait"),
        "image load and a Deployment": run(_DEPLOY),
        "Ingress": until("curl -fsS -m 10 -H 'Host: web.example' http://127.0.0.1:18080 | grep -x hello"),
        "CPU and memory limits": until(f"{_LIMITS} | xargs | grep -x '50000 100000 {64 << 20}'"),
        "down --purge": run("kajitori down --purge; test ! -e ~/.local/state/kajitori"),
        "no process is left": until(f"! pgrep -u {_USER} 'rootlesskit|slirp4netns|containerd|python'"),
    }
