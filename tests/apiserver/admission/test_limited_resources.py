"""`limitedResources` of the ResourceQuota plugin: no use without a quota."""

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core
from kajitori.api.registry import BUILTIN, Registry
from kajitori.apiserver.admission.plugin_settings import read_plugin_settings
from kajitori.apiserver.admission.quotas import QuotaLedger, ResourceQuota
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

SCOPE = {"scopeName": "PriorityClass", "operator": "In", "values": ["urgent"]}
CONFIGURATION = f"""
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: ResourceQuota
  configuration:
    apiVersion: apiserver.config.k8s.io/v1
    kind: ResourceQuotaConfiguration
    limitedResources: [{{resource: pods, matchContains: [requests.cpu], matchScopes: [{SCOPE}]}}]
"""
WITH_CPU = {"containers": [{"name": "c", "resources": {"requests": {"cpu": "1"}}}]}


@pytest.mark.parametrize(
    ("spec", "quota", "message"),
    [
        (WITH_CPU, {"hard": {"requests.cpu": "9"}}, r"to consume: requests\.cpu$"),
        (
            {"priorityClassName": "urgent"},
            {"hard": {"pods": "9"}, "scopeSelector": {"matchExpressions": [SCOPE]}},
            r"these scopes: \[\{PriorityClass In \[urgent\]\}\]",
        ),
    ],
)
async def test_a_limited_resource_needs_a_quota_in_its_own_namespace(tmp_path, spec, quota, message):
    async def create(namespace, spec):
        pod = {"metadata": {"name": "p", "namespace": namespace, "uid": "u"}, "spec": {"containers": [], **spec}}
        await plugin.validate(AdmissionRequest(ADMIN, Operation.CREATE, core.POD, namespace, "p", pod))

    (file := tmp_path / "admission.yaml").write_text(CONFIGURATION)
    objects = FakeObjects()
    ledger = QuotaLedger(objects, Registry(BUILTIN), VirtualClock())
    plugin = ResourceQuota(objects, ledger, read_plugin_settings(file).limited_resources)
    objects.put(core.RESOURCE_QUOTA, {"metadata": {"name": "q", "namespace": "granted"}, "spec": quota})
    await create("granted", spec)
    await create("other", {"priorityClassName": "low"})
    with pytest.raises(Forbidden, match=message):
        await create("other", spec)
