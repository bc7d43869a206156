"""The CEL expressions of lessons. They read values, have a bounded cost, and can do nothing else."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import orjson

from kajitori.api.cel import types
from kajitori.api.cel.errors import EvaluationError
from kajitori.api.cel.json_values import plain
from kajitori.api.cel.kubernetes import kubernetes_environment
from kajitori.api.cel.program import Program, compile
from kajitori.api.kinds import core, discovery, networking
from kajitori.api.registry import BUILTIN

_PLURALS = ("deployments", "replicasets", "statefulsets", "daemonsets", "jobs", "cronjobs", "poddisruptionbudgets")
KINDS = {
    each.plural: each
    for each in (
        *(core.POD, core.SERVICE, core.CONFIG_MAP, core.PERSISTENT_VOLUME_CLAIM, core.NODE),
        *(discovery.ENDPOINT_SLICE, networking.INGRESS, networking.NETWORK_POLICY),
        *(each for each in BUILTIN if each.plural in _PLURALS and each.version == "v1"),
        *(each for each in BUILTIN if each.api_version == "autoscaling/v2"),
    )
}
"""Variables that map the names of objects to the objects."""
VARIABLES = (*KINDS, "readyPods", "responses", "remembered", "etcd")
_PLACEHOLDER = re.compile(r"\{\{ (.+?) \}\}")


@dataclass(frozen=True)
class Expression:
    source: str

    @cached_property
    def program(self) -> Program:
        """Raises CompileError."""
        return compile(self.source, kubernetes_environment(dict.fromkeys(VARIABLES, types.DYN)))

    def value(self, variables: Mapping[str, Any]) -> Any:
        """As JSON. Raises EvaluationError, also for an object or field that does not exist."""
        return plain(self.program.evaluate(variables))

    def text(self, variables: Mapping[str, Any]) -> str | None:
        """None if there is no value now."""
        try:
            found = self.value(variables)
        except EvaluationError:
            return None
        return found if isinstance(found, str) else orjson.dumps(found).decode()


@dataclass(frozen=True)
class Template:
    """Text with expressions between `{{ ` and ` }}`."""

    source: str

    @cached_property
    def expressions(self) -> dict[str, Expression]:
        return {each: Expression(each) for each in _PLACEHOLDER.findall(self.source)}

    def text(self, variables: Mapping[str, Any]) -> str:
        return _PLACEHOLDER.sub(lambda found: self.expressions[found[1]].text(variables) or "…", self.source)
