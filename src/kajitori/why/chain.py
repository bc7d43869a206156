"""The result of `kajitori why` for traffic: the findings about its steps, in order."""

from collections.abc import Iterator
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.kit.terminal import printable
from kajitori.kit.translations import Message, translate
from kajitori.why.explanation import STATES, Ref, State
from kajitori.why.findings import Cause
from kajitori.why.hops import CHECK, describe_place
from kajitori.why.text import FIX, cause_lines, label_line, note_lines


@dataclass(slots=True)
class Chain:
    subject: str
    hops: list[Cause]
    """The steps, and then the finding of a check that stops the traffic although they let it pass."""
    notes: list[str]
    causes: list[Cause]
    """What the checks have found in and behind the objects of the steps."""

    @property
    def state(self) -> State:
        return max((each.state for each in self.hops), key=STATES.index)

    @property
    def ok(self) -> bool:
        """Whether every hop is known to pass the traffic."""
        return self.state == "healthy"

    @property
    def summary(self) -> str:
        if self.ok:
            return Message(t"reaches {_name(self.hops[-1])}")
        worst = [each for each in self.hops if each.state == self.state]
        if self.state == "broken":
            return Message(t"fails at {_name(worst[0])}")
        if not worst[-1].verdict.is_gap:
            return Message(t"reaches {_name(worst[-1])}, which has a problem")
        return Message(t"could not be checked completely at {_name(worst[0])}")

    def document(self) -> Object:
        hops = list(map(_summarize, self.hops))
        details = {"hops": hops, "notes": self.notes, "causes": [each.document() for each in self.causes]}
        return {"subject": self.subject, "ok": self.ok, "summary": self.summary, **details}

    def text(self, language: str = "en") -> str:
        return "\n".join(map(printable, self._lines(language)))

    def _lines(self, language: str) -> Iterator[str]:
        yield translate(self.subject + Message(t" {self.summary}."), language)
        yield ""
        for hop in self.hops:
            shown = _summarize(hop)
            yield f"  {shown['state']:8}{_name(hop)}: {translate(hop.message, language)}"
            if shown["fix"]:
                yield f"  {'':8}{label_line(FIX, shown['fix'], language)}"
        for cause in self.causes:
            yield from ("", *(f"  {line}" for line in cause_lines(cause, language)))
        if self.notes:
            yield ""
        yield from (f"  {line}" for line in note_lines(self.notes, language))


def _place(hop: Cause) -> Ref:
    return hop.root or Ref("", "Object", "", "")


def _name(hop: Cause) -> str:
    return describe_place(_place(hop))


def _summarize(hop: Cause) -> Object:
    """The finding of a check is also listed in full, with its own reason and its fix."""
    place, is_step = _place(hop), hop.check == CHECK
    return {
        "kind": place.kind,
        "namespace": place.namespace,
        "name": place.name,
        "state": "ok" if hop.state == "healthy" else hop.state,
        "reason": hop.reason if is_step or hop.state == "broken" else "Doubtful",
        "message": hop.message,
        "fix": hop.fix if is_step else "",
    }
