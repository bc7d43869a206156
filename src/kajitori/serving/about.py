"""The /statusz and /flagz pages of a component (KEP-4827 and KEP-4828)."""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from kajitori.api.errors import NotAcceptable
from kajitori.api.times import timestamp
from kajitori.api.yaml_documents import dump_yaml
from kajitori.kit.clock import Clock
from kajitori.kit.http_messages import Response
from kajitori.kit.media_types import alternatives_of
from kajitori.kit.version import GO_VERSION

STATUS, FLAGS = "/statusz", "/flagz"
_FOR_PEOPLE = (
    "Warning: This endpoint is not meant to be machine parseable, has no formatting compatibility guarantees and is "
    "for debugging purposes only."
)
_GROUP = "config.k8s.io"
_VERSIONS = ("v1beta1", "v1alpha1")


class About:
    """`version` is the component's ("v1.36.2"); `flags` are as given, `--name=value`; `paths` are those that it
    serves."""

    def __init__(self, clock: Clock, name: str, version: str, flags: Sequence[str], paths: Sequence[str]) -> None:
        self._clock = clock
        self._began_s = clock.now()
        self._name = name
        self._version = version.lstrip("v")
        self._flags = dict(flag.removeprefix("--").partition("=")[::2] for flag in sorted(flags))
        self._paths = sorted({*paths, STATUS, FLAGS})

    def page(self, path: str, accept: str) -> tuple[Response, str] | None:
        """The page and a warning, or ""; None for other paths. Raises NotAcceptable."""
        if path == STATUS:
            return self._shown("Statusz", accept, self._status, self._status_text)
        if path == FLAGS:
            return self._shown("Flagz", accept, lambda: {"flags": self._flags}, self._flags_text)
        return None

    def _status(self) -> dict[str, Any]:
        return {
            "startTime": timestamp(self._began_s),
            "uptimeSeconds": int(self._clock.now() - self._began_s),
            "goVersion": GO_VERSION,
            "binaryVersion": self._version,
            "emulationVersion": ".".join(self._version.split(".")[:2]),
            "paths": self._paths,
        }

    def _status_text(self) -> list[str]:
        status = self._status()
        minutes, seconds = divmod(status["uptimeSeconds"], 60)
        hours, minutes = divmod(minutes, 60)
        return [
            "",
            f"Started: {status['startTime']}",
            f"Up: {hours} hr {minutes:02} min {seconds:02} sec",
            f"Go version: {status['goVersion']}",
            f"Binary version: {status['binaryVersion']}",
            f"Emulation version: {status['emulationVersion']}",
            f"Paths: {' '.join(self._paths)}",
        ]

    def _flags_text(self) -> list[str]:
        return [f"{name}={value}" for name, value in self._flags.items()]

    def _shown(
        self, kind: str, accept: str, document: Callable[[], Mapping[str, Any]], text: Callable[[], list[str]]
    ) -> tuple[Response, str]:
        """The page as text for people, or as an object, depending on the Accept header."""
        for media, parameters in alternatives_of(accept or "*/*"):
            if media in ("*/*", "text/*", "text/plain"):
                lines = [f"\n{self._name} {kind.lower()}", _FOR_PEOPLE, *text()]
                return Response(("\n".join(lines) + "\n").encode()), ""
            version = parameters.get("v", "")
            asks = (parameters.get("g"), parameters.get("as")) == (_GROUP, kind)
            if media in ("application/json", "application/yaml") and asks and version in _VERSIONS:
                shown = {
                    "kind": kind,
                    "apiVersion": f"{_GROUP}/{version}",
                    "metadata": {"name": self._name},
                    **document(),
                }
                body = dump_yaml(shown) if media == "application/yaml" else json.dumps(shown).encode()
                old = f"This version of the {kind.lower()} endpoint is deprecated. Please use a newer version."
                form = f"{media};g={_GROUP};v={version};as={kind}"
                return Response(body, form), "" if version == _VERSIONS[0] else old
        raise NotAcceptable(
            "only the following media types are accepted: application/json, application/yaml, text/plain", None
        )
