"""A PersistentVolumeClaim has not reached the size that it requests. One that waits for its first pod gets a note."""

from kajitori.api.kinds import core, storage
from kajitori.api.meta import Object, condition_is, status_of
from kajitori.api.values import quantity
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.facts.claims import users_of
from kajitori.why.facts.containers import RECENT_S
from kajitori.why.facts.status import last_written, quoted, state_since
from kajitori.why.view import View

_SIZE = "it requests {wanted}, but has {actual}"


@check(
    "volume",
    core.PERSISTENT_VOLUME_CLAIM,
    rank=Rank.GENERAL,
    file_system=Text(
        "FileSystemResizePending", _SIZE + ": its file system grows when it is mounted", "start or restart its pod"
    ),
    resize=Text("Resizing", _SIZE, "correct what its event reports, or check that its driver can expand volumes"),
)
async def find(claim: Object, view: View) -> Findings:
    spec, status = claim["spec"], status_of(claim)
    wanted, actual = spec["resources"]["requests"]["storage"], (status.get("capacity") or {}).get("storage")
    if status.get("phase") == "Pending" and not view.is_scan:
        classes = {each["metadata"]["name"]: each for each in await view.some(storage.STORAGE_CLASS)}
        mode = classes.get(spec.get("storageClassName"), {}).get("volumeBindingMode")
        if mode == "WaitForFirstConsumer" and not await users_of(claim, view):
            view.note("its class binds a volume only for a scheduled pod (WaitForFirstConsumer), and no pod uses it")
    elif actual and quantity.compare(actual, wanted) < 0:
        events = [each for each in await view.warnings(claim) if each.get("reason") == "VolumeResizeFailed"][:1]
        state = "broken" if events else state_since(last_written(claim), view.now_s, RECENT_S / 5)
        case = "file_system" if condition_is(claim, "FileSystemResizePending") and not events else "resize"
        yield Finding(case, {"wanted": wanted, "actual": actual}, list(map(quoted, events)), state=state)
