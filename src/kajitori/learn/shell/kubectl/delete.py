"""`kubectl delete`."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.columns.cells import at
from kajitori.api.errors import Forbidden, MethodNotAllowed, NotFound, StatusError
from kajitori.api.meta import Object, uid_of
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error, from_source
from kajitori.learn.shell.kubectl.targets import select, selectors

_CASCADES = {"background": "Background", "foreground": "Foreground", "orphan": "Orphan", "true": "Background"}
_IMMEDIATE = (
    "Immediate deletion does not wait for confirmation that the running resource has been terminated. "
    "The resource may continue to run on the cluster indefinitely."
)


async def delete(k: Kubectl) -> None:
    flags, options, deleted = k.flags, _options(k), []
    targets = await select(k, flags.words, fetch=False)
    if options.get("gracePeriodSeconds") == 0:
        k.warn(_IMMEDIATE)
    ignores = flags.is_on("ignore-not-found", default=flags.is_on("all") or any(selectors(k).values()))
    for target in targets:
        if "namespace" in flags and not k.all_namespaces and not target.kind.namespaced:
            k.warn("deleting cluster-scoped resources, not scoped to the provided namespace")
        try:
            deleted.append(await remove(k, target, options))
        except StatusError as error:
            if not (ignores and isinstance(error, NotFound)):
                k.errors.append(from_source(error, "deleting", target.source) if target.source else error)
    if not targets and not k.errors:
        k.say("No resources found")
    elif flags.is_on("wait", default=True) and not k.dry_run and not k.errors:
        await wait_until_gone(k, deleted)


def _options(k: Kubectl) -> Object:
    flags, grace_s = k.flags, k.flags.number("grace-period", -1)
    if flags.text("output") not in ("", "name"):
        raise Error(f"unexpected -o output mode: {flags.text('output')}. We only support '-o name'")
    if flags.is_on("now") and grace_s != -1:
        raise Error("--now and --grace-period cannot be specified together")
    if flags.is_on("now") or (grace_s == 0 and not flags.is_on("force")):
        grace_s = 1
    if flags.is_on("force") and grace_s > 0:
        raise Error("--force and --grace-period greater than 0 cannot be specified together")
    if (cascade := flags.text("cascade", "background")) not in _CASCADES:
        raise Error(f'invalid cascade value ({cascade}). Must be "background", "foreground", or "orphan"')
    grace = {"gracePeriodSeconds": max(grace_s, 0)} if grace_s >= 0 or flags.is_on("force") else {}
    return {"propagationPolicy": _CASCADES[cascade], **grace}


async def remove(k: Kubectl, target: Target, options: Object) -> Target:
    """Deletes one object and says so. The result has the uid of what was deleted."""
    response: Object = {}
    if k.dry_run != "client":
        response = await k.write("DELETE", target.path(), options | ({"dryRun": ["All"]} if k.dry_run else {}))
    operation = "force deleted" if k.name == "delete" and options.get("gracePeriodSeconds") == 0 else "deleted"
    place = f" from {target.namespace} namespace" if target.namespace else ""
    is_brief = k.flags.text("output") == "name"
    k.say(str(target) if is_brief else f'{target.kind_name} "{target.name}" {operation}{place}{k.suffix}')
    return replace(target, obj={"metadata": {"uid": at(response, "details.uid") or at(response, "metadata.uid")}})


async def until_gone(k: Kubectl, target: Target) -> None:
    """A new object of the same name does not count."""
    await k.until(target, lambda obj: obj is None or uid_of(obj) != uid_of(target.obj))


async def wait_until_gone(k: Kubectl, targets: Sequence[Target]) -> None:
    pending = list(targets)

    async def wait() -> None:
        while pending:
            with suppress(Forbidden, MethodNotAllowed):
                await until_gone(k, pending[0])
            pending.pop(0)

    try:
        await k.in_time(wait())
    except TimeoutError:
        raise timed_out(pending[0]) from None


def timed_out(target: Target) -> Error:
    return Error(f"timed out waiting for the condition on {target.kind.plural}/{target.name}")
