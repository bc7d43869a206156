"""The systemd service that starts a cluster with its machine: `up --service` installs it, `up --no-service` and
`down --purge` remove it.

The service runs `kajitori up`, whose supervisor then reports to systemd. Containers outlive a restart of the service.
"""

import hashlib
import os
import re
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from kajitori.cluster.datadir.failure import about_file, last_words
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.processes import POD_STOP_LIMIT_S
from kajitori.kit import shortcuts
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.interpreter import module_command
from kajitori.kit.system.users import is_root
from kajitori.kit.waiting import waiting_for

UNITS = Path("/etc/systemd/system")
BOOTED = Path("/run/systemd/system")
"""This directory exists while systemd runs the machine (sd_booted(3))."""
WITHIN_SERVICE = "KAJITORI_SERVICE"
"""The unit sets this variable for its own command, which therefore starts the cluster itself."""
USUAL = Path("/var/lib/kajitori")
_JOB_S = 600.0
"""The limit for a stop and a start of the components. The service stops pods only when the machine shuts down."""
_PROXIES = ("http_proxy", "https_proxy", "no_proxy")
_INHERITED = (
    "PATH",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "KAJITORI_CLUSTERS_DIR",
    "KAJITORI_ENVOY",
    shortcuts.VARIABLE,
    *_PROXIES,
    *map(str.upper, _PROXIES),
)
"""The variables of `up --service` that the service gets: systemd passes on none by itself."""

_TEXT = """\
[Unit]
Description=Kajitori, the Kubernetes cluster in {where}
Wants=network-online.target
After=network-online.target time-sync.target
RequiresMountsFor={mount}

[Service]
Type=notify
Environment={variable}=1
EnvironmentFile=-{environment}
ExecStart={command}
# Containers go on while the cluster's own processes start again; `kajitori down` ends them too.
KillMode=process
Delegate=yes
Restart=on-failure
RestartSec=5
TimeoutStartSec=infinity
TimeoutStopSec={stop_limit_s}
LimitNOFILE=1048576
TasksMax=infinity

[Install]
WantedBy=multi-user.target
"""


def _systemctl(*arguments: str) -> None:
    """Raises CommandError with systemd's reason."""
    with waiting_for(f"`systemctl {' '.join(arguments)}`", "see `systemctl list-jobs`"):
        done = subprocess.run(("systemctl", *arguments), capture_output=True, text=True, timeout=_JOB_S)
    if done.returncode:
        reason = " ".join(done.stderr.split()) or f"exit code {done.returncode}"
        raise CommandError(f"systemctl {' '.join(arguments)}: {reason}")


class Service:
    """The service of one data directory."""

    def __init__(
        self, layout: Layout, units: Path = UNITS, systemctl: Callable[..., None] = _systemctl, booted: Path = BOOTED
    ) -> None:
        self._layout = layout
        self._systemctl = systemctl
        self._booted = booted
        own = "" if layout.root == USUAL else f"-{hashlib.sha256(str(layout.root).encode()).hexdigest()[:8]}"
        self.name = f"kajitori{own}.service"
        self._path = units / self.name

    @property
    def installed(self) -> bool:
        return self._path.exists()

    def reject_impossible(self) -> None:
        """Raises CommandError where no service can be installed."""
        if not self._booted.is_dir():
            raise CommandError(
                "--service: this machine does not use systemd: configure your service manager to run `kajitori up "
                f"--data-dir {self._layout.root}`, or start the cluster with `kajitori up --detach`"
            )
        if not is_root():
            raise CommandError("--service: only root may install a service: run `sudo kajitori up --service`")

    def remember_environment(self) -> None:
        """Save this process's `_INHERITED` variables for the service. Proxy URLs may hold passwords, so they are not in
        the unit, which all users can read. Raises CommandError."""
        try:
            replace_file(self._layout.service_environment, environment_text(os.environ).encode())
        except OSError as error:
            raise CommandError(about_file(error, self._layout.service_environment)) from error

    def start(self) -> None:
        """Install the service, let systemd start it now and with the machine, and wait until the cluster responds.
        Raises CommandError."""
        try:
            replace_file(self._path, unit_text(self._layout).encode(), 0o644)
        except OSError as error:
            raise CommandError(about_file(error, self._path)) from error
        self._systemctl("daemon-reload")
        self._systemctl("enable", self.name)
        try:
            self._systemctl("restart", self.name)
        except CommandError as error:
            said = last_words(self._layout.log("supervisor")) or str(error)
            raise CommandError(f"{self.name} did not start ({said}): see `journalctl -u {self.name}`") from error

    def remove(self) -> None:
        """Stop and remove the service; containers continue. Raises CommandError."""
        if not self.installed:
            return
        if self._booted.is_dir():
            self._systemctl("disable", "--now", self.name)
        self._path.unlink(missing_ok=True)
        if self._booted.is_dir():
            self._systemctl("daemon-reload")


def unit_text(layout: Layout) -> str:
    command = module_command("kajitori", "up", "--data-dir", str(layout.root))
    where = _escaped(str(layout.root))
    environment = re.sub(r"[][*?\\]", r"\\\g<0>", str(layout.service_environment)).replace("%", "%%")  # it is a glob
    return _TEXT.format(
        where=where,
        environment=environment,
        mount=_quoted(str(layout.root)),
        variable=WITHIN_SERVICE,
        stop_limit_s=POD_STOP_LIMIT_S,
        command=_line(command),
    )


def environment_text(variables: Mapping[str, str]) -> str:
    """The content of an `EnvironmentFile` (systemd.exec(5))."""
    values = {name: re.sub(r'["\\`$]', r"\\\g<0>", variables[name]) for name in _INHERITED if name in variables}
    return "".join(f'{name}="{value}"\n' for name, value in values.items())


def _line(command: Sequence[str]) -> str:
    return " ".join(_quoted(word).replace("$", "$$") for word in command)


def _quoted(word: str) -> str:
    """A word as systemd.syntax(7) has it, in quotation marks where necessary."""
    escaped = _escaped(word)
    return f'"{escaped}"' if set(word) & set(" \t'\"\\;") else escaped


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
