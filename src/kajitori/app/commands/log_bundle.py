"""`kajitori logs --bundle` collects logs and reports for a bug report.

The bundle contains only what is listed here: no file of `pki/` or `settings/`, no kubeconfig, no API object, and no
audit, access, DNS query or pod log. Kajitori logs no credentials; `scrubbed` removes those that other programs or
error messages may have quoted.
"""

import io
import json
import re
import tarfile
import time
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import asdict
from pathlib import Path

from kajitori.api.redaction import HIDDEN
from kajitori.app.commands.certificates import list_certificates
from kajitori.app.commands.logs import component_logs, program_logs
from kajitori.app.commands.status import cluster_status
from kajitori.cluster.backup.save import as_command_error
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.host.doctor import node_findings
from kajitori.cluster.host.log_reader import LogReader
from kajitori.kit.console import progress
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.kit.files import draft_of
from kajitori.kit.version import program_versions

LINES_MAX = 50_000
"""The bundle has the newest lines of each log, up to this number."""

_AUDIT_EVENT = re.compile(r'"auditID"| AUDIT: id=')
"""Audit events are in a component's log with `--audit-log-path -`, and may contain request bodies."""
_VALUE = r"""(?:\\?"[^"\n]*"|'[^'\n]*'|[^\s"',;&]+)"""
_CREDENTIALS = tuple(
    re.compile(pattern, re.ASCII)
    for pattern in (
        # Each match is replaced, except for its first group.
        r"(?s)()-----BEGIN [A-Z ]*PRIVATE KEY-----(?:.{0,16384}?-----END [A-Z ]*PRIVATE KEY-----|[\w+/=\s\\]*)",
        r"()LS0tLS1CRUdJTi[\w+/=]+",  # PEM in base64, as in a kubeconfig
        r"()\beyJ[\w-]+\.[\w-]+\.[\w-]*",  # JWT
        r"\b([a-z0-9]{6}\.)[a-z0-9]{16}\b(?!\.\w)",  # bootstrap token
        r"(?i)\b((?:bearer|basic) )[\w.~+/=-]{8,}",
        r"(://)[^/\s\"]+(?=@)",  # user and password in a URL
        r"(https?://[^\s\"?]{1,2000}\?)[^\s\"]+",  # a query, such as the signature of a registry's redirect
        r"(--(?:key|token)[ =])[^\s\"]+",
        r"(?i)((?:password|passwd|secret|token|api[_-]?key|_key|key-data|\bauth)(?:=|\\?[\"']: ?))" + _VALUE,
        r"(?i)((?:password|passwd|key-data): )" + _VALUE,
        r"""(\b(?:data|stringData)\\?["']: ?\{)[^}\n]*""",  # a Secret that an error message quotes
    )
)


def scrubbed(text: str) -> str:
    """The text without anything that looks like a credential."""
    for pattern in _CREDENTIALS:
        text = pattern.sub(rf"\1{HIDDEN}", text)
    return text


def write_bundle(root: Path, archive: Path) -> None:
    """Write a .tar.gz that only its owner can read. The cluster may be stopped or broken. Raises CommandError."""
    layout = Layout(root)
    files = component_logs(layout) | program_logs(layout)
    if archive.exists():
        raise CommandError(f"{archive} already exists: choose another name, or remove it")
    progress(f"collecting the status and {len(files)} logs")
    with as_command_error(archive), draft_of(archive) as draft:
        with tarfile.open(draft, "w:gz", compresslevel=6) as bundle:
            for name, text in _reports(layout):
                _add(bundle, name, text)
            for name, path in files.items():
                lines = (line for line in LogReader(path).existing() if not _AUDIT_EVENT.search(line))
                _add(bundle, f"logs/{name}.log", "".join(deque(lines, LINES_MAX)))
        draft.replace(archive)


def _reports(layout: Layout) -> Iterator[tuple[str, str]]:
    reports: dict[str, Callable[[], object]] = {
        "version": program_versions,
        "cluster": lambda: asdict(require_record(layout)),
        "status": lambda: asdict(cluster_status(layout.root)),
        "doctor": lambda: [asdict(each) for each in node_findings(layout.root)],
        "certificates": lambda: [asdict(each) for each in list_certificates(layout.root)],
    }
    for name, read in reports.items():
        try:
            document = read()
        except Exception as error:  # the fault to be reported may be the reason
            document = {"error": one_line(error)}
        yield f"{name}.json", json.dumps(document, indent=2, default=str) + "\n"


def _add(bundle: tarfile.TarFile, name: str, text: str) -> None:
    content = scrubbed(text).encode()
    member = tarfile.TarInfo(f"kajitori-bundle/{name}")
    member.size, member.mtime, member.mode = len(content), int(time.time()), 0o600
    bundle.addfile(member, io.BytesIO(content))
