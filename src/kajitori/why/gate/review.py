"""Turns the commands of a fix into a command line, or into the reason for withholding it."""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.kit.translations import Message
from kajitori.why.explanation import Ref
from kajitori.why.facts.managers import manager_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.rbac import Request
from kajitori.why.gate.bystanders import judge_grant, judge_references
from kajitori.why.gate.harmless import changed_fields, judge_change, judge_undo
from kajitori.why.gate.risks import Risk
from kajitori.why.gate.rollout import is_return_to_ready_pods, judge_rollout
from kajitori.why.kinds import workload_kind
from kajitori.why.masking import Mask
from kajitori.why.repairs import Command, command_line
from kajitori.why.view import Unreadable, View


@dataclass(frozen=True, slots=True)
class Proposal:
    """`subject` is the topmost owner of the object that has the finding. `risk` is one that the check knows of."""

    commands: Sequence[Command]
    subject: Object | None
    is_certain: bool
    risk: Risk | None = None
    denied: Request | None = None
    is_undo: bool = False
    """The commands restore a state that the journal has recorded."""


@dataclass(frozen=True, slots=True)
class Advice:
    command: str = ""
    risk: str = ""
    owner: str = ""


async def review_fix(proposal: Proposal, mask: Mask, view: View) -> Advice:
    owner = _describe_owner(proposal)
    if proposal.risk or not proposal.commands:
        return Advice(risk=Message(proposal.risk or ""), owner=owner)
    try:
        risk = await _judge_nature(proposal, mask, view) or (Risk.MANAGED if owner else None)
        if not risk and not view.is_offline:
            risk = await _judge_effect(proposal, view) if view.kubectl else Risk.OTHER_CLUSTER
    except Unreadable:
        risk = Risk.UNVERIFIED
    if risk or view.is_offline:
        return Advice(risk=Message(risk or ""), owner=owner)
    return Advice(command_line(proposal.commands, view.kubectl))


async def _judge_nature(proposal: Proposal, mask: Mask, view: View) -> Risk | None:
    if not proposal.is_certain:
        return Risk.UNCONFIRMED
    for each in proposal.commands:
        risk = judge_undo(each) if proposal.is_undo else judge_change(each, proposal.denied)
        if each.verb == "patch" and each.before and each.after:
            is_return = await is_return_to_ready_pods(each.before, each.after, view)
            risk = None if is_return else risk
            if not (risk or is_return or proposal.is_undo):
                risk = await judge_references(each.before, each.after, view)
        if risk:
            return risk
        if mask.with_values_of(each.after).finds_credential(each.shown):
            return Risk.CREDENTIAL
    return await judge_grant(proposal.denied, proposal.subject, view) if proposal.denied else None


async def _judge_effect(proposal: Proposal, view: View) -> Risk | None:
    for each in proposal.commands:
        if (
            each.before
            and each.after
            and workload_kind(each.before)
            and (risk := await judge_rollout(each.before, each.after, view))
        ):
            return risk
    return None


def _describe_owner(proposal: Proposal) -> str:
    """Empty if nothing manages what the fix changes. A restart changes nothing that is managed."""
    for each in proposal.commands:
        if each.before and each.after and (manager := manager_of(each.before)):
            fields = listed(field.path for field in changed_fields(each.before, each.after))
            return Message(t"{manager} manages {Ref.of(each.before)}: change {fields} there")
    created = [each.after for each in proposal.commands if each.verb == "create"]
    for obj in (*created, proposal.subject) if created or not proposal.commands else ():
        if obj and (manager := manager_of(obj)):
            return Message(t"{manager} manages {Ref.of(obj)}: make any change to it there")
    return ""
