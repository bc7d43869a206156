"""`kajitori certificates` shows the certificates of this machine and what renews them."""

import json
import time
from pathlib import Path

import click

from kajitori.api.times import timestamp
from kajitori.app.certificates.inventory import Certificate, certificates_of
from kajitori.app.state.layout import Layout
from kajitori.app.state.locks import is_running
from kajitori.app.state.record import require_record

_TITLES = ("CERTIFICATE", "OF", "SIGNED BY", "ENDS", "RENEWED")


def show_certificates(data_dir: Path, output: str) -> int:
    """Returns the exit code: 1 if one has ended, or ends soon and nothing renews it. Raises CommandError."""
    layout, now_s = Layout(data_dir), time.time()
    found = certificates_of(layout, require_record(layout))
    running = is_running(layout)
    faults = [_fault(each, now_s, running=running) for each in found]
    if output == "json":
        entries = [_entry(each, why, running=running) for each, why in zip(found, faults, strict=True)]
        click.echo(json.dumps({"certificates": entries, "healthy": not any(faults)}, indent=2))
    else:
        _print(layout, found, faults, running=running)
    return 1 if any(faults) else 0


def _fault(found: Certificate, now_s: float, *, running: bool) -> str:
    """A stopped cluster renews its certificates when it starts."""
    return "" if found.renewal_s is not None and not running else found.fault(now_s)


def _renewed(found: Certificate, *, running: bool) -> str:
    """The person, the command or the process that renews a certificate."""
    if found.renewal_s is None:
        return found.renewed_by
    return f"by itself on {_day(found.renewal_s)}" if running else "by the next `kajitori up`"


def _entry(found: Certificate, fault: str, *, running: bool) -> dict[str, object]:
    return {
        "file": str(found.file),
        "option": found.option,
        "owner": found.owner,
        "signer": found.signer,
        "isAuthority": found.is_authority,
        "begins": timestamp(found.begins_s),
        "ends": timestamp(found.ends_s),
        "renewal": timestamp(found.renewal_s) if found.renewal_s is not None else None,
        "renewed": _renewed(found, running=running),
        "fault": fault,
    }


def _print(layout: Layout, found: list[Certificate], faults: list[str], *, running: bool) -> None:
    rows = [_TITLES]
    for each, fault in zip(found, faults, strict=True):
        name = f"{each.option} {each.file}" if each.option else str(each.file.relative_to(layout.root))
        ends = f"{_day(each.ends_s)}{f' ({fault})' if fault else ''}"
        rows.append((name, each.owner, each.signer, ends, _renewed(each, running=running)))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        click.echo("  ".join(f"{text:{width}}" for text, width in zip(row, widths, strict=True)).rstrip())


def _day(time_s: float) -> str:
    return time.strftime("%Y-%m-%d", time.localtime(time_s))
