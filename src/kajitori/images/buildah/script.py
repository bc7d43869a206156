"""The generated instructions of one stage. They are built in parts, each on the image of the part before."""

import hashlib
import json
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from kajitori.images.buildah.program import Buildah
from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.syntax import Instruction
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError

FILES = "kajitori-files"
"""The name of the copied files for `COPY --from`, which keeps setuid bits, unlike a COPY from buildah's context."""
LINE_BYTES_MAX = 65_000
_STEP = re.compile(rb"STEP (\d+)/\d+: (\w+) .*\n")
_BOOKKEEPING = re.compile(rb"(COMMIT|--> [0-9a-f]{11,12}|[0-9a-f]{64})\n")


@dataclass(slots=True)
class Workspace:
    buildah: Buildah
    directory: Path
    dockerfile: Path
    """The user's, for messages."""
    flags: Sequence[str]
    count: int = 0
    """The number of directories so far."""

    @property
    def files(self) -> Path:
        """buildah's context."""
        return self.directory / "files"

    def new_directory(self) -> Path:
        """The names are the same in each build, because the cache key of a RUN includes them."""
        path = self.files / str(self.count)
        self.count += 1
        path.mkdir(parents=True)
        path.chmod(0o755)
        return path

    def source(self, path: Path) -> str:
        return str(path.relative_to(self.files))


@dataclass(slots=True)
class Settings:
    """The values that an image's configuration gives to the next RUN."""

    environment: dict[str, str]
    user: str
    directory: str


class Script:
    """Methods raise CommandError and Rejected."""

    def __init__(self, workspace: Workspace, image: str, settings: Settings) -> None:
        """`image` is an ID, or `scratch`."""
        self.workspace = workspace
        self.settings = settings
        self._image = image
        self._lines: list[tuple[str, Instruction]] = []
        self._unsaved: Instruction | None = None
        """A WORKDIR whose directory is in no layer yet."""

    def add(self, text: str, origin: Instruction) -> None:
        if len(text.encode(errors="surrogateescape")) > LINE_BYTES_MAX:
            raise Rejected(f"the instruction is longer than {LINE_BYTES_MAX} bytes: move its text into a file")
        if text.startswith("RUN "):
            self._unsaved = None
        elif not text.startswith("ENV "):
            self._save_directory()
        self._lines.append((text, origin))

    def _save_directory(self) -> None:
        """WORKDIR makes no layer, so the next step would create the directory again, with another owner."""
        if origin := self._unsaved:
            self._unsaved = None
            self.add(f"COPY {self.workspace.source(self.workspace.new_directory())} /", origin)

    def make_directory(self, path: str, user: str, origin: Instruction) -> None:
        self.enter(self.settings.directory, user, origin)
        self.add(f"WORKDIR {quoted(path)}", origin)
        self.settings.directory, self._unsaved = path, origin if path != "/" else None

    def enter(self, directory: str, user: str, origin: Instruction) -> None:
        if user != self.settings.user:
            self.add(f"USER {quoted(user or '0')}", origin)
        if directory != self.settings.directory:
            self.add(f"WORKDIR {quoted(directory)}", origin)
        self.settings.user, self.settings.directory = user, directory

    def set_environment(self, environment: Mapping[str, str], origin: Instruction) -> None:
        changed = {name: value for name, value in environment.items() if self.settings.environment.get(name) != value}
        self.settings.environment |= changed
        plain = {name: value for name, value in changed.items() if value.isprintable()}
        if plain:
            self.add("ENV " + " ".join(f"{quoted(name)}={quoted(value)}" for name, value in plain.items()), origin)
        for name, value in sorted(changed.items() - plain.items()):
            # A line break can only come from an argument, which ends with this part. Its name is the cache key.
            argument = f"value_{hashlib.sha256(json.dumps(value).encode()).hexdigest()}"
            self.add(f"ARG {argument}", origin)
            self.add(f"ENV {quoted(name)}=${argument}", origin)
            self.build(f"--build-arg={argument}={value}")

    def existing_paths(self, paths: Sequence[str]) -> dict[str, bool]:
        """Those of the paths that exist after the steps so far, and whether each is a directory."""
        return self.workspace.buildah.existing_paths(self.build(), paths)

    def resolve_links(self, path: str) -> str:
        is_empty = self._image == "scratch" and not self._lines
        return path if is_empty else self.workspace.buildah.resolve_links(self.build(), path)

    def remove_empty_directories(self, paths: Collection[str]) -> None:
        self._image = self.workspace.buildah.remove_empty_directories(self.build(), paths)

    def build_base(self) -> str:
        """Like `build`, but `scratch` needs no image."""
        return self.build() if self._lines or self._unsaved else self._image

    def skip(self, origin: Instruction, image: str, directories: int) -> None:
        """Take an instruction's result from an earlier build, whose workspace then had so many directories."""
        progress(f"{self.workspace.dockerfile}:{origin.line}: {origin.text}")
        self._image, self.workspace.count = image, directories

    def build(self, *flags: str) -> str:
        """Build the instructions that were added since the last call. Returns the image's ID."""
        self._save_directory()
        if not self._lines and self._image != "scratch":
            return self._image
        workspace, lines = self.workspace, self._lines
        file, id_file = workspace.directory / "Dockerfile", workspace.directory / "id"
        text = "".join(f"{line}\n" for line in (f"FROM {self._image}", *(line for line, _ in lines)))
        file.write_text(text, encoding="utf-8", errors="surrogateescape")
        workspace.files.mkdir(exist_ok=True)
        output = _Output(workspace.dockerfile, lines)
        options = (f"--file={file}", f"--iidfile={id_file}", f"--build-context={FILES}={workspace.files}")
        if not workspace.buildah.build(workspace.files, [*options, *workspace.flags, *flags], output.write):
            raise CommandError(f"{output.position}: the build failed: see buildah's message above")
        self._image, self._lines = id_file.read_text().strip().removeprefix("sha256:"), []
        return self._image


class _Output:
    """Shows the user's instructions instead of the generated ones."""

    def __init__(self, dockerfile: Path, lines: Sequence[tuple[str, Instruction]]) -> None:
        self._dockerfile, self._lines = dockerfile, lines
        self._step = 0
        self.position = str(dockerfile)

    def write(self, line: bytes) -> None:
        found = _STEP.fullmatch(line)
        if found and int(found[1]) == self._step + 1 <= len(self._lines) + 1:
            self._step += 1
            if self._step > 1:
                self._show(self._lines[self._step - 2][1])
        elif line.startswith(b"--> Using cache "):
            if self._step > 1 and self._lines[self._step - 2][0].startswith("RUN "):
                progress("(cached)")
        elif not _BOOKKEEPING.fullmatch(line):
            progress(line.decode(errors="replace").removesuffix("\n"))

    def _show(self, origin: Instruction) -> None:
        if (position := f"{self._dockerfile}:{origin.line}") != self.position:
            progress(f"{position}: {origin.text}")
        self.position = position


def quoted(text: str) -> str:
    """A word that buildah does not expand."""
    if "\n" in text:
        raise Rejected(f"{text!r} has a line break: remove it")
    return "'" + text.replace("'", "'\"'\"'") + "'"


def flag(name: str, value: str) -> str:
    """buildah removes escapes from a flag twice: when it reads the line, and when it expands variables."""
    if not value.isascii() or not value.isprintable():
        raise Rejected(
            f"buildah cannot read {value!r} in --{name}: use printable ASCII characters, or install BuildKit"
        )
    for _ in range(2):
        value = re.sub(r"""([\\$'" ])""", r"\\\1", value)
    return f"--{name}={value}"


def exec_form(words: Sequence[str]) -> str:
    return json.dumps(list(words))
