"""A Job ends once, and its pods stay until it has counted them."""

from types import SimpleNamespace

import pytest

from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import POD
from kajitori.api.meta import owner_reference
from kajitori.controllers.job.orphans import FINALIZER, OrphanedJobPodController
from kajitori.controllers.job.plan import End, _end


@pytest.mark.parametrize(
    ("decided", "expected"),
    [
        ("SuccessCriteriaMet", End(False, "R", "m")),
        ("FailureTarget", End(True, "R", "m")),
        (
            "Suspended",
            End(True, "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes"),
        ),
    ],
)
def test_failed_indexes_end_a_job_unless_its_end_is_decided(decided, expected):
    job = {"spec": {"maxFailedIndexes": 1, "template": {"spec": {}}}}
    status = {"conditions": [{"type": decided, "status": "True", "reason": "R", "message": "m"}]}
    assert _end(job, status, SimpleNamespace(fatal="", failed=2, failed_indexes={0, 1}), [], 0) == expected


async def test_pod_keeps_its_finalizer_while_the_cache_lacks_its_job(loops):
    async with loops.started([OrphanedJobPodController]):
        loops.api.hold(JOB)
        owner = owner_reference(loops.api.put(JOB, {"metadata": {"name": "j", "namespace": "default"}, "spec": {}}))
        for name, each in {"own": owner, "earlier": owner | {"uid": "earlier"}}.items():
            metadata = {"name": name, "namespace": "default", "ownerReferences": [each], "finalizers": [FINALIZER]}
            loops.api.put(POD, {"metadata": metadata, "spec": {}})
        await loops.settle()
        assert [pod["metadata"]["name"] for pod in loops.api.all(POD) if pod["metadata"].get("finalizers")] == ["own"]
