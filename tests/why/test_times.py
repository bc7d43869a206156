"""How long a pod has waited, and whether an error belongs to the time of a failure. It is 04:00:00."""

import pytest

from tests.why.snapshots import EARLIER, ask, event, pod, served


def at(minute_and_second, line):
    return f"2026-12-29T03:{minute_and_second}.000000000Z {line}\n"


def causes(objects):
    return ask(objects, "web").result.root_causes()


@pytest.mark.parametrize(
    ("reasons", "time", "state", "says"),
    [
        (["Pulling"], "59:30", "progressing", "waiting for the pull of busybox:test for 30s"),
        (["Pulling"], "56:00", "unknown", "waiting for the pull of busybox:test for 4m"),
        (["Pulling", "Pulled"], "59:30", "progressing", "its latest event is 30s old"),
        (["Pulling", "Pulled", "Started"], "59:50", "progressing", "postStart hook ends, which has run for 10s"),
        (["Started"], "56:00", "unknown", "postStart hook ends, which has run for 4m"),
    ],
)
def test_a_starting_pod_says_for_what_it_waits_and_how_long(reasons, time, state, says):
    web = pod("web", "lifecycle: {postStart: {sleep: {seconds: 900}}}")
    web["metadata"]["creationTimestamp"] = f"2026-12-29T03:{time}Z"
    waiting = {"name": "app", "state": {"waiting": {"reason": "ContainerCreating"}}}
    web["status"] = {"phase": "Pending", "containerStatuses": [waiting]}
    events = [event(web, each, each, "Normal") | {"lastTimestamp": f"2026-12-29T03:{time}Z"} for each in reasons]
    (cause,) = causes([web, *events])
    assert says in cause.message and cause.state == state


@pytest.mark.parametrize(
    ("end", "says"), [("04:00:20", "hook, has been stopping for 40s"), ("03:50:00", "not stopped yet")]
)
def test_a_stop_hook_is_named_during_the_grace_period(end, says):
    web = pod("web", "lifecycle: {preStop: {sleep: {seconds: 55}}}")
    web["metadata"] |= {"deletionTimestamp": f"2026-12-29T{end}Z", "deletionGracePeriodSeconds": 60}
    assert says in causes([web])[0].message


@pytest.mark.parametrize(("time", "is_cause"), [("55:00", False), ("58:59", True)])
def test_an_error_explains_only_a_response_of_its_time(time, is_cause):
    log = at(time, "Could not determine the name") + at("59:00", '10.0.0.1 "GET / HTTP/1.1" 500 25')
    (cause,) = causes([pod("web", log=log)])
    assert ("determine" in cause.message) == is_cause
    assert ("500" in cause.message) != is_cause


@pytest.mark.parametrize(("time", "case"), [("10:00", "logged"), ("59:50", "permission")])
def test_an_error_explains_only_an_exit_of_its_time(time, case):
    log = at(time, "error: permission denied") + at("59:59", "stopping")
    assert causes([pod("web", log=log, exit_code=1)])[0].case == case


@pytest.mark.parametrize(
    ("ready_since", "findings"), [(EARLIER, 1), ("2026-12-29T03:58:00Z", 0), ("2026-12-29T03:56:55Z", 0)]
)
def test_errors_from_before_the_repair_of_a_server_are_a_note(ready_since, findings):
    web = pod("web", "env: [{name: URL, value: 'http://api'}]", log=at("57:00", "api:80: connection refused") * 3)
    server = served("api")
    for each in server:
        each["metadata"]["creationTimestamp"] = EARLIER
    server[0]["status"]["conditions"][0]["lastTransitionTime"] = ready_since
    response = ask([web, *server])
    assert len(response.result.findings) == findings
    assert "connection refused" in response.text()
    assert ("may have ended" in response.text()) == (not findings)


@pytest.mark.parametrize(
    ("log", "state"),
    [
        (at("59:55", "creating the files of the database"), "unknown"),
        (at("10:00", "creating the files of the database"), "broken"),
        (at("59:55", "ERROR: the disk is gone"), "broken"),
    ],
)
def test_a_failing_probe_is_no_certain_cause_while_the_start_goes_on(log, state):
    web = pod("web", "readinessProbe: {exec: {command: [is-ready]}}", log=log)
    web["status"]["containerStatuses"][0]["ready"] = False
    web["status"]["conditions"][0]["status"] = "False"
    failed = event(web, "Unhealthy", "Readiness probe failed: no response")
    failed["involvedObject"]["fieldPath"] = "spec.containers{app}"
    assert [each.state for each in causes([web, failed]) if each.check == "probe-failure"] == [state]


@pytest.mark.parametrize(
    ("log", "case"),
    [
        ("2026-12-29T03:59:00Z starting\nx509: certificate has expired: 2025-01-01T00:00:00Z", "expired_certificate"),
        ("2026-12-29T03:59:00Z starting\n2026-12-28 19:59:01 ERROR permission denied", "permission"),
        ("2026-12-29T03:10:00Z starting\nerror: permission denied\n2026-12-29T03:59:00Z stopping", "permission"),
    ],
)
def test_an_error_in_a_dump_is_old_only_if_the_lines_around_it_agree(log, case):
    assert causes([pod("web", log=log, exit_code=1)])[0].case == case
