"""Reads the scheduler's configuration file: its pods, its plugins, and its leader election."""

import logging
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_text, go_duration
from kajitori.api.yaml_documents import dump_yaml
from kajitori.app.flags.scheduler import WITHOUT_EFFECT
from kajitori.app.settings.component import lease_of, port_of, warn_of_ignored_flags
from kajitori.app.wiring.leader_election import LeaseSettings, has_equals, scheduler_lease
from kajitori.app.wiring.status_port import PortSettings
from kajitori.client.leader import LeaseTiming
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, read_record
from kajitori.cluster.host.component_ports import SCHEDULER_PORT
from kajitori.configuration.section import BadConfiguration, Section
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.scheduler.configuration.arguments import GATED
from kajitori.scheduler.configuration.document import SchedulerConfiguration, read_document
from kajitori.scheduler.configuration.fields import ignored_fields
from kajitori.scheduler.configuration.whole import whole
from kajitori.scheduler.results.decision_log import DecisionLog

logger = logging.getLogger(__name__)


def load_document(path: Path | None, *, in_use: bool = False) -> Section:
    """The document; an empty one without a file. `in_use` is that of `Section`. Raises CommandError."""
    if path is None:
        return Section(Path("configuration"), "", {})
    try:
        document = Section.load(path, "KubeSchedulerConfiguration", "kubescheduler.config.k8s.io", ("v1",))
    except BadConfiguration as error:
        raise CommandError(str(error)) from error
    return replace(document, in_use=in_use)


def document_of(options: ComponentOptions) -> Section:
    """The document of a scheduler's process. Raises CommandError."""
    path = options.scheduler_config
    try:
        record = read_record(Layout(options.data_dir)) if path else None
    except CommandError:  # a scheduler that runs alone needs no data directory
        record = None
    return load_document(path, in_use=record is not None and Path(record.scheduler_config) == path)


def _record_of(options: ComponentOptions) -> ClusterRecord | None:
    """The record of the cluster, unless the scheduler runs for another one."""
    return None if options.elsewhere else read_record(Layout(options.data_dir))


def decision_log_of(options: ComponentOptions, clock: Clock) -> DecisionLog | None:
    """Raises CommandError."""
    record = _record_of(options)
    path = Flags(options.scheduler).text("decision-log") or (record.decision_log if record else "")
    return open_decision_log(Path(path), clock) if path else None


def open_decision_log(path: Path, clock: Clock) -> DecisionLog:
    try:
        return DecisionLog(path, clock)
    except OSError as error:
        raise CommandError(f"--decision-log {path}: {error.strerror}: name a file that can be written") from error


def check_configuration(path: Path, *, in_use: bool, gates: Collection[str] = ()) -> None:
    """Raises CommandError, and warns about fields without effect."""
    document = load_document(path, in_use=in_use)
    configuration_of(document, gates)
    warn_about_ignored(document)


def warn_about_ignored(document: Section) -> None:
    if fields := ", ".join(ignored_fields(document)):
        logger.warning("warning: %s: ignored fields: %s", document.file, fields)


def configuration_of(document: Section, gates: Collection[str] = ()) -> SchedulerConfiguration:
    """A configuration with its own plugin instances and upstream's defaults. Raises CommandError."""
    try:
        return read_document(document, gates)
    except BadConfiguration as error:
        raise CommandError(str(error)) from error


def read_serving(arguments: Sequence[str], settings: SchedulerConfiguration) -> tuple[PortSettings, LeaseSettings]:
    """The port for health and metrics, and the lease shared by schedulers of the same pods. Raises CommandError.

    `arguments` are texts `--name=value`; they take precedence over the file.
    """
    warn_of_ignored_flags(arguments, WITHOUT_EFFECT)
    wanted, flags = settings.leader_election, Flags(arguments)
    timing = LeaseTiming(round(wanted.duration_s), wanted.renew_s, wanted.retry_s)
    usual = LeaseSettings(wanted.name or scheduler_lease(settings.name).name, wanted.namespace, timing)
    try:
        return port_of(flags, SCHEDULER_PORT), lease_of(flags, usual)
    except BadConfiguration as error:
        raise CommandError(str(error)) from error


def reaching(options: ComponentOptions) -> ComponentOptions:
    """The options of a scheduler that runs alone: without a kubeconfig in them, the one named in the file is used."""
    kubeconfig = configuration_of(document_of(options), GATED).kubeconfig
    return replace(options, kubeconfig=Path(kubeconfig)) if kubeconfig and not options.kubeconfig else options


def whole_configuration(options: ComponentOptions, document: Section) -> Object:
    """The configuration with upstream's defaults and the settings from the command line. Raises CommandError."""
    settings = configuration_of(document, GATED)
    _, lease = read_serving(options.scheduler, settings)
    election = {
        "leaderElect": has_equals(leading_options(options, settings)),
        "leaseDuration": duration_text(lease.timing.duration_s * 10**9),
        "renewDeadline": go_duration(lease.timing.renew_s),
        "retryPeriod": go_duration(lease.timing.retry_s),
        "resourceName": lease.name,
        "resourceNamespace": lease.namespace,
    }
    return whole(document, election, str(options.kubeconfig or ""))


def write_configuration(options: ComponentOptions) -> bool:
    """Write the configuration if `--write-config-to` asks for it. Returns whether it did. Raises CommandError."""
    path = Flags(options.scheduler).path("write-config-to")
    if path is None:
        return False
    text = dump_yaml(whole_configuration(options, load_document(options.scheduler_config)))
    try:
        path.write_bytes(text)
    except OSError as error:
        raise CommandError(f"--write-config-to {path}: {error.strerror}: choose a writable file") from error
    return True


def leading_options(options: ComponentOptions, settings: SchedulerConfiguration) -> ComponentOptions:
    """The command line decides whether to use leader election, otherwise the file."""
    if options.leader_elect is not None or settings.leader_election.elect is None:
        return options
    return replace(options, leader_elect=settings.leader_election.elect)
