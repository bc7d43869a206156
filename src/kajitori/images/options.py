"""The options of `image build`."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class DockerfileOptions:
    """The options of `image build` for a Dockerfile. Only `tags` also applies to an image.toml."""

    tags: tuple[str, ...] = ()
    file: Path | None = None
    build_args: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    target: str | None = None
    no_cache: bool = False
    platform: str | None = None
    builder: str = "auto"
