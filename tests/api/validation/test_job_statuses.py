"""The status of a Job becomes only what upstream's server lets it become."""

import pytest

from kajitori.api.validation.job_statuses import validate_job_status

BEGAN, ENDED = "2026-01-01T00:00:00Z", "2026-01-01T00:01:00Z"
RUNNING = {"startTime": BEGAN, "active": 1, "ready": 1}
INDEXED = {"completionMode": "Indexed", "completions": 5, "parallelism": 2, "backoffLimitPerIndex": 1}


def ended(*conditions, **more):
    listed = [{"type": kind, "status": "True"} for kind in conditions]
    return {"startTime": BEGAN, "conditions": listed, **more}


COMPLETE = ended("SuccessCriteriaMet", "Complete", completionTime=ENDED, succeeded=1)
FAILED = ended("FailureTarget", "Failed", failed=1)


def errors(new, old, **spec):
    return [str(error) for error in validate_job_status({"spec": spec, "status": new}, {"spec": spec, "status": old})]


@pytest.mark.parametrize(
    ("new", "old"),
    [
        (RUNNING, {}),
        (COMPLETE, RUNNING),
        (FAILED, RUNNING),
        (ended("FailureTarget", active=1), RUNNING),
        ({**RUNNING, "active": 2}, RUNNING),
        # An earlier server took this one; other changes of it pass.
        (ended("Complete", completionTime=ENDED, observedGeneration=2), ended("Complete", completionTime=ENDED)),
    ],
)
def test_job_status_accepts_normal_transitions(new, old):
    assert errors(new, old) == []


@pytest.mark.parametrize(
    ("new", "old", "said"),
    [
        (RUNNING, COMPLETE, "status.conditions: Invalid value: cannot disable the terminal Complete=True condition"),
        (RUNNING, FAILED, "status.failed: Invalid value: 0: cannot decrease the failed counter"),
        ({**RUNNING, "active": -1}, RUNNING, "status.active: Invalid value: -1: must be greater than or equal to 0"),
        ({**RUNNING, "ready": 2}, RUNNING, "status.ready: Invalid value: 2: cannot set more ready pods than active"),
        (
            {**RUNNING, "startTime": ENDED},
            RUNNING,
            f'status.startTime: Invalid value: "{ENDED}": field is immutable for unsuspended job once set',
        ),
        (
            ended("Complete", completionTime=ENDED),
            RUNNING,
            "status.conditions: Invalid value: cannot set Complete=True condition without the SuccessCriteriaMet=true "
            "condition",
        ),
        (
            ended("SuccessCriteriaMet", "Complete"),
            RUNNING,
            "status.completionTime: Required value: completionTime is required for Complete jobs",
        ),
        ({**FAILED, "active": 1}, RUNNING, "status.active: Invalid value: 1: active>0 is invalid for finished job"),
        (
            {**FAILED, "uncountedTerminatedPods": {"failed": ["a"]}},
            RUNNING,
            'status.uncountedTerminatedPods: Invalid value: {"Succeeded":null,"Failed":["a"]}: must be empty for '
            "finished job",
        ),
        (
            {**RUNNING, "completedIndexes": "0"},
            RUNNING,
            'status.completedIndexes: Invalid value: "0": cannot set non-empty completedIndexes when non-indexed '
            "completion mode",
        ),
    ],
)
def test_job_status_rejects_regressions_and_contradictions(new, old, said):
    assert said in errors(new, old)


@pytest.mark.parametrize(
    ("done", "failed", "said"),
    [
        ("0,2-3", "1,4", None),
        ("0-1999999999", None, 'completedIndexes: Invalid value: "0-1999999999": error parsing completedIndexes: too '),
        ("0-2", "2-3", 'failedIndexes: Invalid value: "2-3": failedIndexes and completedIndexes overlap at index: 2'),
        ("0", "a", 'failedIndexes: Invalid value: "a": error parsing failedIndexes: cannot convert string to integer'),
    ],
)
def test_job_status_indexes_must_be_in_range(done, failed, said):
    status = {**RUNNING, "completedIndexes": done} | ({"failedIndexes": failed} if failed else {})
    found = errors(status, RUNNING, **INDEXED)
    assert found == [] if said is None else found[0].startswith(f"status.{said}")
    assert len(found) <= 1
