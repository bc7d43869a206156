"""Makes a test cluster the default cluster of this process: for environment variables and for client libraries.

Libraries remember a kubeconfig's path, a default configuration or whole clients. Each cluster has its own copy of that
state, and so has the process itself, which gets it back when the last cluster ends.
"""

import os
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

from kajitori.app.test_cluster.environment import environment_for
from kajitori.testing.other_clusters import blocked, other_servers


class _Remembered(NamedTuple):
    """An attribute of a module, or of a class in it. `fresh` returns its value for a kubeconfig's path."""

    module: str
    owner: str
    name: str
    fresh: Callable[[str], object]


_PACKAGES = ("kubernetes", "kubernetes.aio", "kubernetes_asyncio")
_REMEMBERED = (
    *(
        _Remembered(f"{package}.{module}", "", "KUBE_CONFIG_DEFAULT_LOCATION", str)
        for package in _PACKAGES
        for module in ("config", "config.kube_config")
    ),
    *(_Remembered(f"{name}.client.configuration", "Configuration", "_default", lambda _: None) for name in _PACKAGES),
    *(_Remembered(f"{name}.client.api_client", "ApiClient", "_default", lambda _: None) for name in _PACKAGES),
    _Remembered("kr8s._api", "Api", "_instances", lambda _: {}),
)


@dataclass(eq=False, slots=True)
class _Default:
    kubeconfig: Path | None = None
    """None for the process's own state."""
    server: str = ""
    remembered: dict[_Remembered, object] = field(default_factory=dict)


class _Defaults:
    """The clusters that claim this process; the last one in the list is the default."""

    def __init__(self) -> None:
        self._own = self._current = _Default()
        self._claims: list[_Default] = []
        self._patches = ExitStack()
        self._lock = threading.RLock()

    @contextmanager
    def claimed(self, kubeconfig: Path, server: str, *, first: bool = True) -> Iterator[None]:
        """Without `first`, the cluster becomes the default only if there is none."""
        claim = _Default(kubeconfig, server)
        with self._lock:
            self._claims.insert(len(self._claims) if first else 0, claim)
            self._switch()
        try:
            yield
        finally:
            with self._lock:
                self._claims.remove(claim)
                self._switch()

    def prefer(self, server: str) -> None:
        """Make a claimed cluster the default. Its claims keep their order."""
        with self._lock:
            self._claims.sort(key=lambda claim: claim.server == server)
            self._switch()

    def _switch(self) -> None:
        old, new = self._current, self._claims[-1] if self._claims else self._own
        if new is old:
            return
        self._current = new
        self._patches.close()
        if new.kubeconfig is not None:
            others = other_servers(os.environ)
            self._patches.enter_context(blocked(others, lambda: [claim.server for claim in self._claims]))
            self._patches.enter_context(_variables(environment_for(new.kubeconfig, os.environ)))
            self._patches.enter_context(_lightkube(new.kubeconfig))
        _exchange(old, new)


def _exchange(old: _Default, new: _Default) -> None:
    """Store the libraries' state with the old default, and give them that of the new one."""
    path = os.environ.get("KUBECONFIG", "~/.kube/config")
    for each in _REMEMBERED:
        module = sys.modules.get(each.module)
        owner = getattr(module, each.owner, None) if each.owner else module
        if hasattr(owner, each.name):
            old.remembered[each] = getattr(owner, each.name)
            setattr(owner, each.name, new.remembered.get(each, each.fresh(path)))
    # Code that has loaded its configuration when it was imported does not load it again.
    configuration = getattr(sys.modules.get("kubernetes.client.configuration"), "Configuration", None)
    load = getattr(sys.modules.get("kubernetes.config"), "load_kube_config", None)
    if new.kubeconfig is not None and load is not None and getattr(configuration, "_default", "") is None:
        load(path)


@contextmanager
def _variables(wanted: dict[str, str]) -> Iterator[None]:
    """Restores only the variables that it has changed."""
    before = {name: os.environ.get(name) for name in {*os.environ, *wanted} if os.environ.get(name) != wanted.get(name)}

    def put(values: dict[str, str | None]) -> None:
        for name, value in values.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value

    put({name: wanted.get(name) for name in before})
    try:
        yield
    finally:
        put(before)


@contextmanager
def _lightkube(kubeconfig: Path) -> Iterator[None]:
    """lightkube prefers a mounted service account whatever the variables say, and may skip KUBECONFIG."""
    with ExitStack() as patches:
        if module := sys.modules.get("lightkube.config.kubeconfig"):

            def from_env(*_: Any, **__: Any) -> Any:
                return module.KubeConfig.from_file(os.environ.get("KUBECONFIG", kubeconfig))

            patches.enter_context(patch.object(module.KubeConfig, "from_env", staticmethod(from_env)))
        if client := sys.modules.get("lightkube.core.generic_client"):
            patches.enter_context(patch.object(client, "DEFAULT_KUBECONFIG", str(kubeconfig), create=True))
        yield


DEFAULTS = _Defaults()
"""One for the process, like the environment that it changes."""
