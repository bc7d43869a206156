"""Turns the commands of a fix into a command line, or into the reason for withholding it."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.why.explanation import Ref
from kajitori.why.facts.managers import manager_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.rbac import Request
from kajitori.why.gate.bystanders import judge_creation, judge_deletion, judge_update
from kajitori.why.gate.fields import judge_fields
from kajitori.why.gate.risks import Risk
from kajitori.why.masking import Mask
from kajitori.why.repairs import Command, command_line
from kajitori.why.view import Unreadable, View


@dataclass(frozen=True, slots=True)
class Proposal:
    """`subject` is the topmost owner of the object that has the finding. `risk` is one that the check knows of.
    With `is_undo`, the new values are earlier ones, and so are no guess."""

    commands: Sequence[Command]
    subject: Object | None
    is_certain: bool
    risk: Risk | None = None
    denied: Request | None = None
    is_undo: bool = False


@dataclass(frozen=True, slots=True)
class Verdict:
    command: str = ""
    risk: str = ""
    owner: str = ""


async def review_fix(proposal: Proposal, mask: Mask, view: View) -> Verdict:
    owner = _describe_owner(proposal)
    if proposal.risk or not proposal.commands:
        return Verdict(risk=str(proposal.risk or ""), owner=owner)
    try:
        risks = [each async for each in _find_risks(proposal, mask, view) if each]
    except Unreadable:
        risks = [Risk.UNVERIFIED]
    risks = [each for each in risks if not (proposal.is_undo and each is Risk.GUESS)]
    if risks or owner:
        return Verdict(risk=str(risks[0] if risks else Risk.MANAGED), owner=owner)
    return Verdict(command_line(proposal.commands, view.kubectl))


async def _find_risks(proposal: Proposal, mask: Mask, view: View) -> AsyncIterator[Risk | None]:
    if not proposal.is_certain:
        yield Risk.UNCONFIRMED
        return
    if not view.kubectl:
        yield Risk.OTHER_CLUSTER
        return
    for each in proposal.commands:
        if each.verb in ("patch", "recreate") and each.before and each.after:
            async for risk in judge_update(each.before, each.after, proposal.subject, view):
                yield risk
            for verdict in judge_fields(each.before, each.after).values():
                yield verdict
            yield judge_deletion(each.before) if each.verb == "recreate" else None
        elif each.verb == "delete" and each.before:
            yield judge_deletion(each.before)
        elif each.verb == "create" and each.after:
            yield await judge_creation(each.after, proposal.subject, proposal.denied, view)
        elif each.verb != "restart":
            yield Risk.UNVERIFIED
        if mask.with_values_of(each.after).finds_credential(each.shown):
            yield Risk.CREDENTIAL


def _describe_owner(proposal: Proposal) -> str:
    """Empty if nothing manages what the fix changes. A restart changes nothing that is managed."""
    for each in proposal.commands:
        if each.before and each.after and (manager := manager_of(each.before)):
            fields = listed(judge_fields(each.before, each.after))
            return f"{manager} manages {Ref.of(each.before)}: change {fields} there"
    created = [each.after for each in proposal.commands if each.verb == "create"]
    for obj in (*created, proposal.subject) if created or not proposal.commands else ():
        if obj and (manager := manager_of(obj)):
            return f"{manager} manages {Ref.of(obj)}: make any change to it there"
    return ""
