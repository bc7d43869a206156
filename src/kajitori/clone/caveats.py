"""Notes the objects for which the copy will behave differently from its source, although they are unchanged."""

from kajitori.api.kinds.apps import DAEMON_SET, REPLICA_SET, STATEFUL_SET
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD, REPLICATION_CONTROLLER
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.kinds.storage import STORAGE_CLASS
from kajitori.api.meta import controller_of, namespace_of, status_of, uid_of
from kajitori.api.objects import local_path
from kajitori.api.objects.pod_claims import claims_of
from kajitori.api.objects.pods import is_active
from kajitori.api.well_known import NO_PROVISIONER
from kajitori.clone.inventory import Inventory
from kajitori.clone.report import Action
from kajitori.clone.revisions import by_controller
from kajitori.controllers.replicas import replicas_of

_CONTROLLERS = (DAEMON_SET, JOB, NODE, REPLICA_SET, REPLICATION_CONTROLLER, STATEFUL_SET)
_PROVISIONERS = (local_path.PROVISIONER, NO_PROVISIONER)


def note_caveats(inventory: Inventory) -> None:
    report = inventory.report
    _note_pods(inventory)
    pods = by_controller(inventory, POD)
    for owner in (*inventory.of(REPLICA_SET), *inventory.of(STATEFUL_SET), *inventory.of(REPLICATION_CONTROLLER)):
        if sum(map(is_active, pods.get(uid_of(owner), ()))) != replicas_of(owner):
            report.add(Action.NOTE, "workloads with too few or too many pods go on scaling", owner)
    for autoscaler in inventory.of(HORIZONTAL_POD_AUTOSCALER):
        report.add(Action.NOTE, "autoscalers do not act, because there is no load to measure", autoscaler)
    for storage_class in inventory.of(STORAGE_CLASS):
        if storage_class.get("provisioner") not in _PROVISIONERS:
            report.add(Action.NOTE, "new claims stay Pending, because their provisioner does not run", storage_class)
    for node in inventory.of(NODE):
        if not status_of(node).keys() & {"allocatable", "capacity"}:
            report.add(Action.NOTE, "nodes without a status get the default size of simulated nodes", node)
    if not inventory.was_read(POD):
        report.add(Action.NOTE, "none were read, so the nodes are empty until workloads create new ones", POD.plural)
    if not inventory.was_read(POD_DISRUPTION_BUDGET):
        report.add(Action.NOTE, "none were read, so nothing limits a drain", POD_DISRUPTION_BUDGET.qualified_name)


def _note_pods(inventory: Inventory) -> None:
    report, running = inventory.report, {uid_of(obj) for kind in _CONTROLLERS for obj in inventory.of(kind)}
    has_volumes = inventory.was_read(PERSISTENT_VOLUME)
    for pod in filter(is_active, inventory.of(POD)):
        if (owner := controller_of(pod)) and owner["uid"] not in running:
            reason = "pods whose controller does not run here are not replaced"
            report.add(Action.NOTE, reason, pod, f"{owner['kind']} {owner['name']}")
        if (scheduler := pod["spec"]["schedulerName"]) != "default-scheduler":
            report.add(Action.NOTE, "replacements of pods with another scheduler stay Pending", pod, scheduler)
        claims = (inventory.get(PERSISTENT_VOLUME_CLAIM, name, namespace_of(pod)) for _, name in claims_of(pod))
        if any(claim is None or (claim["spec"].get("volumeName") and not has_volumes) for claim in claims):
            report.add(Action.NOTE, "replacements of pods without their claims or volumes stay Pending", pod)
