"""Selects the certificate for an SNI name: by exact match, or by a wildcard for its first label."""


class ServerNames[T]:
    """Entries by server name. If a name is added twice, the first entry counts."""

    def __init__(self) -> None:
        self._by_name: dict[str, T] = {}

    def add(self, served: T, names: tuple[str, ...]) -> None:
        for name in names:
            self._by_name.setdefault(name.lower().rstrip("."), served)

    def of(self, name: str | None) -> T | None:
        if not name or not self._by_name:
            return None
        name = name.lower().rstrip(".")
        return self._by_name.get(name) or self._by_name.get(f"*.{name.partition('.')[2]}")
