"""An evaluated Dockerfile: stages and their steps, without variables or relative paths."""

from dataclasses import dataclass, field

from kajitori.api.meta import Object
from kajitori.images.dockerfile.syntax import Instruction


@dataclass(frozen=True, slots=True)
class Image:
    id: str
    """In buildah's storage."""
    document: Object
    """The image's configuration blob."""


@dataclass(frozen=True, slots=True)
class Mount:
    kind: str
    target: str
    """Absolute. A secret that is only a variable has none."""
    origin: Stage | None
    """The stage or image of `from`."""
    is_writable: bool
    options: dict[str, str]
    """The remaining options, by their full names."""


@dataclass(frozen=True, slots=True)
class Run:
    instruction: Instruction
    command: tuple[str, ...]
    environment: dict[str, str]
    user: str
    directory: str
    mounts: tuple[Mount, ...]
    has_network: bool
    script: tuple[str, str] | None
    """The path and content of a heredoc that begins with `#!`."""


@dataclass(frozen=True, slots=True)
class Copy:
    """COPY or ADD."""

    instruction: Instruction
    sources: tuple[str, ...]
    documents: tuple[tuple[str, str], ...]
    """The names and contents of heredocs."""
    destination: str
    """Absolute. It ends with a slash if it was written as a directory."""
    origin: Stage | None
    chown: str
    chmod: str
    checksum: str
    excluded: tuple[str, ...]
    keeps_parents: bool


@dataclass(frozen=True, slots=True)
class MakeDirectory:
    """WORKDIR."""

    instruction: Instruction
    path: str
    user: str


Step = Run | Copy | MakeDirectory


@dataclass(eq=False, slots=True)
class Stage:
    base: Stage | Image | None
    """None is `scratch`."""
    document: Object
    """The fields of the configuration blob that do not depend on layers: `config`, `author` and the platform."""
    environment: dict[str, str]
    """The variables of ENV and of ARG."""
    steps: list[Step] = field(default_factory=list)
    has_own_command: bool = False

    @property
    def config(self) -> Object:
        config: Object = self.document["config"]
        return config

    @property
    def user(self) -> str:
        return self.config.get("User") or ""

    @property
    def directory(self) -> str:
        return self.config.get("WorkingDir") or "/"

    def in_shell(self, command: str) -> list[str]:
        return [*(self.config.get("Shell") or ("/bin/sh", "-c")), command]
