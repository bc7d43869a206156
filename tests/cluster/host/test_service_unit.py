"""The systemd unit of a cluster, and what is asked of systemd."""

import subprocess
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host import service_unit
from kajitori.cluster.host.service_unit import Service, environment_text, unit_text
from kajitori.cluster.supervisor.progress import Event, ServiceReporter
from kajitori.kit.errors import CommandError
from tests.support.programs import fake_programs


@pytest.mark.slow
@pytest.mark.needs("systemd-analyze")
@pytest.mark.parametrize("folder", ["/var/lib/kajitori", '/srv/a "strange" $folder of 100 %'])
def test_systemd_accepts_the_unit(tmp_path: Path, folder: str) -> None:
    unit = tmp_path / "kajitori.service"
    unit.write_text(unit_text(Layout(Path(folder))))
    done = subprocess.run(("systemd-analyze", "verify", unit), capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


def _service(folder: Path, rejected: str = "") -> tuple[Service, list[str]]:
    asked: list[str] = []

    def systemctl(*arguments: str) -> None:
        asked.append(" ".join(arguments))
        if arguments[0] == rejected:
            raise CommandError("systemctl: no")

    return Service(Layout(folder / "data"), folder / "units", systemctl, booted=folder), asked


def test_service_starts_now_and_at_boot_until_removed(tmp_path: Path) -> None:
    service, asked = _service(tmp_path)
    assert not service.installed
    service.start()
    assert service.installed
    assert asked == ["daemon-reload", f"enable {service.name}", f"restart {service.name}"]
    asked.clear()
    service.remove()
    service.remove()
    assert not service.installed
    assert asked == [f"disable --now {service.name}", "daemon-reload"]


def test_failed_service_start_is_reported_with_its_log(tmp_path: Path) -> None:
    service, _ = _service(tmp_path, rejected="restart")
    log = Layout(tmp_path / "data").log("supervisor")
    log.parent.mkdir(parents=True)
    log.write_text("E supervisor: apiserver did not become ready\n")
    with pytest.raises(CommandError, match=r"apiserver did not become ready.*journalctl -u kajitori-"):
        service.start()


def test_the_service_gets_the_proxy_of_the_shell_from_a_private_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("https_proxy", "http://user:secret@proxy.example")
    service, _ = _service(tmp_path)
    service.remember_environment()
    layout = Layout(tmp_path / "data")
    assert 'https_proxy="http://user:secret@proxy.example"\n' in layout.service_environment.read_text()
    assert not layout.service_environment.stat().st_mode & 0o077
    assert f"EnvironmentFile=-{layout.service_environment}\n" in unit_text(layout)
    assert layout.owns(layout.service_environment.name)


def test_only_known_variables_are_passed_on_and_they_stay_text() -> None:
    assert environment_text({"PATH": '/a"$b', "TOKEN": "secret"}) == 'PATH="/a\\"\\$b"\n'


def test_only_the_usual_data_directory_has_the_plain_name(tmp_path: Path) -> None:
    assert Service(Layout(service_unit.USUAL)).name == "kajitori.service"
    assert Service(Layout(tmp_path)).name != Service(Layout(tmp_path / "other")).name


def test_missing_systemd_is_reported_with_the_fix(tmp_path: Path) -> None:
    with pytest.raises(CommandError, match="kajitori up --detach"):
        Service(Layout(tmp_path), booted=tmp_path / "absent").reject_impossible()


def test_systemd_is_notified_once_when_the_api_server_responds(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    import socket

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as said:
        said.bind(str(tmp_path / "notify"))
        report = ServiceReporter(str(tmp_path / "notify"))
        report(Event.READY, "node-1")
        report(Event.READY, "apiserver")
        report(Event.FAILED, "no\nport")
        assert [said.recv(100) for _ in range(3)] == [
            b"STATUS=node-1 is ready",
            b"READY=1\nSTATUS=the cluster is running",
            b"STATUS=no port",
        ]
    assert capsys.readouterr().err == "kajitori: no port\n"
    ServiceReporter("")(Event.DONE)


@pytest.mark.parametrize(("script", "reason"), [("echo 'no  bus' >&2; exit 1", "no bus"), ("exit 4", "exit code 4")])
def test_a_failure_of_systemctl_is_passed_on(tmp_path, script, reason):
    with (
        fake_programs(tmp_path, {"systemctl": script}),
        pytest.raises(CommandError, match=f"^systemctl daemon-reload: {reason}$"),
    ):
        Service(Layout(tmp_path), tmp_path).start()


def test_only_root_may_install_a_service(tmp_path, monkeypatch):
    service, _ = _service(tmp_path)
    monkeypatch.setattr(service_unit, "is_root", lambda: True)
    service.reject_impossible()
    monkeypatch.setattr(service_unit, "is_root", lambda: False)
    with pytest.raises(CommandError, match="only root"):
        service.reject_impossible()


@pytest.mark.parametrize(("action", "directory"), [("start", "units"), ("remember_environment", "data")])
def test_a_file_that_cannot_be_written_is_named_before_systemd_is_called(tmp_path, action, directory):
    (tmp_path / directory).touch()
    service, asked = _service(tmp_path)
    with pytest.raises(CommandError, match=str(tmp_path / directory)):
        getattr(service, action)()
    assert asked == []


def test_systemd_waits_for_the_pods_as_long_as_it_lets_a_shutdown_take(tmp_path):
    assert "\nTimeoutStopSec=1800\n" in service_unit.unit_text(Layout(tmp_path))
