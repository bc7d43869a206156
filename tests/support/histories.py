"""Turns a history in words into the record of an exploration's run.

A history consists of these sentences, separated by semicolons:

    test ANYTHING                                  a write of the test
    test deletes [ANYTHING]                        the same, and a deletion
    test pauses                                    a checkpoint, as before a write
    test pauses long                               one at which the test's client may have given up
    test pauses in vain                            one at which the time for recovery ran out
    test is stopped
    test fails
    fault happens                                  the checkpoints before it are not recorded
    watch lags ... watch catches up                the two ends of LAG
    user deletes the parent                        as after OUTAGE
    test overtakes                                 a write that did not wait until the operator was idle
    operator|cluster creates KIND NAME
    operator creates KIND NAME for KIND            with a controller of the second kind
    operator sets KIND NAME FIELD=VALUE
    operator sets KIND NAME FIELD=VALUE every N s  for the last ten seconds of the run
    operator rewrites KIND NAME every N s          the same, without an effect
    operator|cluster|fault deletes KIND NAME
"""

from copy import deepcopy
from dataclasses import replace

from kajitori.explore.verdict.checkpoints import Checkpoint, Step
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.loops import Attempt, find_hot_loops
from kajitori.explore.verdict.losses import Lifetime, Moment
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import Write

END_S = 10.0
LONG_S = 60.0
NEXT_WRITE = Write("delete", "parents", "db")


def record(history, reached=None):
    run = _Run(Outcome(reached=reached))
    for sentence in history.split(";"):
        run.revision += 1
        run.read(sentence.split())
    run.take_checkpoint(is_end=not run.outcome.failure and not run.outcome.is_stopped)
    run.outcome.written = {each.key for each in run.outcome.lifetimes}
    run.outcome.loops = find_hot_loops(run.attempts, END_S)
    return run.outcome


class _Run:
    def __init__(self, outcome):
        self.outcome = outcome
        self.objects = {}
        self.attempts = []
        self.step = 0
        self.revision = 0
        self.elapsed_s = 1.0
        self.steps = []
        self.details = {}

    def take_checkpoint(self, *, is_end=False, has_differed=False):
        objects = deepcopy(list(self.objects.values()))
        next_write = None if is_end or self.outcome.failure or "before_parent" in self.details else NEXT_WRITE
        place = Checkpoint(objects, tuple(self.steps), next_write, is_end=is_end, revision=self.revision)
        self.outcome.checkpoints.append(
            replace(place, has_differed=has_differed, elapsed_s=self.elapsed_s, **self.details)
        )

    def read(self, words):
        if words[0] in ("test", "user", "watch") or words == ["fault", "happens"]:
            self._read_about_test(words)
        else:
            self._read_about_objects(words)

    def _read_about_test(self, words):
        match words:
            case ["test", "fails"]:
                self.outcome.failure = "the test exited with code 1"
            case ["test", "pauses", *long]:
                self.outcome.was_delayed |= bool(long)
                self.elapsed_s += LONG_S * bool(long)
                self.take_checkpoint(has_differed="vain" in long)
            case ["test", "is", "stopped"]:
                self.outcome.is_stopped = True
            case ["test", verb, *_]:
                self.step += 1
                self.steps.append(Step(NEXT_WRITE if verb == "deletes" else Write("patch", "parents", "db")))
                self.outcome.has_overtaken |= verb == "overtakes"
            case ["fault", "happens"]:
                self.outcome.checkpoints.clear()
                self.outcome.steps_before_fault = len(self.steps)
            case ["watch", "lags"]:
                self.outcome.lag = range(self.revision, self.revision)
            case ["watch", "catches", "up"]:
                self.outcome.lag = range(self.outcome.lag.start, self.revision)
            case ["user", "deletes", "the", "parent"]:
                self.read(["test", "deletes"])
                self.outcome.is_stopped = True
                self.details = {"before_parent": []} if self.outcome.reached else {}
            case _:
                raise ValueError(f"not a sentence of a history: {words}")

    def _read_about_objects(self, words):
        match words:
            case [actor, "creates", kind, name]:
                self._create(actor, Key(kind, "default", name))
            case ["operator", "creates", kind, name, "for", controller_kind]:
                self._create("operator", Key(kind, "default", name), controller_kind)
            case [actor, "deletes", kind, name]:
                self._delete(actor, Key(kind, "default", name))
            case ["operator", "sets", kind, name, assignment]:
                self._set(Key(kind, "default", name), assignment)
            case ["operator", "sets", kind, name, assignment, "every", period, "s"]:
                for attempt in self._repeat(Key(kind, "default", name), float(period), has_effect=True):
                    self._set(attempt.key, assignment)
            case ["operator", "rewrites", kind, name, "every", period, "s"]:
                self._repeat(Key(kind, "default", name), float(period), has_effect=False)
            case _:
                raise ValueError(f"not a sentence of a history: {words}")

    def _create(self, actor, key, controller_kind=None):
        metadata = {"name": key.name, "namespace": key.namespace, "uid": "none"}
        self.objects[key] = {"apiVersion": "v1", "kind": key.kind, "metadata": metadata, "spec": {}}
        if actor == "operator":
            self.outcome.writes.append(_write("create", key))
        lifetime = Lifetime(key, Moment(self.step, self.revision), controller_kind=controller_kind)
        self.outcome.lifetimes.append(replace(lifetime, is_from_operator=actor == "operator"))

    def _set(self, key, assignment):
        field, value = assignment.split("=")
        self.objects[key]["spec"][field] = value
        self.outcome.writes.append(_write("patch", key))

    def _delete(self, actor, key):
        del self.objects[key]
        if actor == "operator":
            self.outcome.writes.append(_write("delete", key))
        if actor == "fault":
            self.details = {"deleted_child": key}
        lifetimes = self.outcome.lifetimes
        at = next(at for at, each in enumerate(lifetimes) if each.key == key and each.deleted is None)
        deleted = Moment(self.step, self.revision)
        lifetimes[at] = replace(
            lifetimes[at], deleted=deleted, write=self.outcome.writes[-1], is_direct=actor == "operator"
        )

    def _repeat(self, key, period_s, has_effect):
        times_s = (number * period_s for number in range(int(END_S / period_s) + 1))
        attempts = [Attempt(_write("patch", key), key, at_s, has_effect) for at_s in times_s]
        self.attempts += attempts
        return attempts


def _write(verb, key):
    return Write(verb, f"{key.kind.lower()}s", key.name)
