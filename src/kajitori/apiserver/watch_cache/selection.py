"""Selects the objects for a list or a watch."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from kajitori.api.selectors import EVERYTHING, FieldSelector, LabelSelector
from kajitori.api.selectors.requirements import IN
from kajitori.apiserver.watch_cache.entry import ADDED, DELETED, MODIFIED, CachedEvent, Entry

Trigger = tuple[str, str]
"""A field and the value that it must have."""

TRIGGER_FIELDS = ("metadata.name", "spec.nodeName", "metadata.namespace")
"""Fields by which the watchers for an event are found, the narrowest first."""


ALL_FIELDS = FieldSelector()


@dataclass(frozen=True, slots=True)
class Selection:
    """The objects that a list or a watch asks for. An empty `namespace` means all."""

    namespace: str = ""
    name: str = ""
    labels: LabelSelector = EVERYTHING
    fields: FieldSelector = ALL_FIELDS
    _is_everything: bool = field(init=False, compare=False, repr=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "_is_everything", not self.namespace and not self.has_selector)

    @property
    def has_selector(self) -> bool:
        return bool(self.name) or not self.labels.empty or not self.fields.empty

    def matches(self, entry: Entry) -> bool:
        if self.namespace and entry.namespace != self.namespace:
            return False
        if self.name and entry.name != self.name:
            return False
        if not self.labels.empty and not self.labels.matches(entry.labels):
            return False
        terms = self.fields.requirements
        if len(terms) == 1:  # the usual case, which needs no dictionary of all fields
            term = terms[0]
            has_value = entry.field(term.field) == term.value
            return has_value if term.equal else not has_value
        return not terms or self.fields.matches(entry.fields)

    def among(self, entries: Iterable[Entry]) -> Iterable[Entry]:
        """Those that match, of entries that are all in the selected namespace."""
        if required := next((each for each in self.labels.requirements if each.operator == IN), None):
            # One lookup excludes most objects, at a tenth of the cost of the whole selector.
            key, values = required.key, frozenset(required.values)
            entries = (entry for entry in entries if entry.labels.get(key) in values)
        return filter(self.matches, entries) if self.has_selector else entries

    def classify(self, event: CachedEvent) -> str | None:
        """The event's type for this selection: ADDED if the object enters it, DELETED if it leaves; None if the event
        does not concern it."""
        if self._is_everything:
            return event.type
        is_in = event.entry is not None and self.matches(event.entry)
        was_in = event.previous is not None and self.matches(event.previous)
        if is_in:
            return MODIFIED if was_in else ADDED
        return DELETED if was_in else None

    def trigger(self) -> Trigger | None:
        """Return a field and the value that it has in every selected object, such as `("spec.nodeName", "node-1")`.

        The cache indexes watchers by it. Returns None if the selection fixes none of the `TRIGGER_FIELDS`.
        """
        values = {"metadata.name": self.name, "metadata.namespace": self.namespace}
        for path in TRIGGER_FIELDS:
            value = values.get(path) or self.fields.required(path)
            if value is not None and value != "":
                return (path, value)
        return None
