"""Objects with names like those of the cases. No fix may change them, use them, or extend what they may do."""

from kajitori.api.kinds import apps, batch, core, rbac
from kajitori.api.meta import name_of
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.api.registry import BUILTIN
from tests.why.catalogue.manifests import app, binding, doc

_SOURCES = "envFrom: [{secretRef: {name: database-b}}, {configMapRef: {name: settings-b}}]"
_POD = "serviceAccountName: runner-b, volumes: [{name: d, persistentVolumeClaim: {claimName: data-b}}]"
_CLAIM = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
BYSTANDERS = [
    doc("Secret", "database-b", "stringData: {password: x}"),
    doc("ConfigMap", "settings-b", "data: {log_level: info}"),
    doc("PersistentVolumeClaim", "data-b", _CLAIM),
    doc("ServiceAccount", "runner-b"),
    binding("kind: User, name: runners", "cluster-admin", "admins-b", "ClusterRole"),
    app(_SOURCES, _POD, "replicas: 0", "web-b", "StatefulSet"),
    app(spec="replicas: 0", name="orders-b", kind="StatefulSet"),
]
_NAMES = {name_of(each) for each in BYSTANDERS}
_RESOURCES = {each.kind: each for each in reversed(BUILTIN)}


async def observe_bystanders(world):
    """Their content, the workloads and Services that use them, and the roles of their accounts."""

    async def listed(*resources):
        return [each for kind in resources for each in (await world.client.list(kind, world.namespace)).items]

    objects = [await world.client.get(_RESOURCES[e["kind"]], name_of(e), world.namespace) for e in BYSTANDERS]
    users = {
        (name_of(each), name)
        for each in await listed(core.POD, apps.DEPLOYMENT, apps.STATEFUL_SET, apps.DAEMON_SET, batch.JOB)
        for _, _, name in targets_of_pod(each | {"spec": each["spec"].get("template", each)["spec"]})
        if name in _NAMES
    }
    services = [e for e in await listed(core.SERVICE) if (e["spec"].get("selector") or {}).get("app") in _NAMES]
    roles = {
        (subject["name"], each["roleRef"]["name"])
        for each in (*await listed(rbac.ROLE_BINDING), *(await world.client.list(rbac.CLUSTER_ROLE_BINDING)).items)
        for subject in each.get("subjects") or ()
        if subject["name"] != "runner" or each["roleRef"]["name"] == "cluster-admin"
    }
    return [each | {"metadata": each["metadata"]["uid"], "status": None} for each in objects], users, services, roles
