"""Takes an image from the user's Docker or Podman, for `kajitori image load NAME`."""

import os
import shutil
import subprocess
from pathlib import Path

from kajitori.api.values.images import full_repository, parse_image
from kajitori.images.archive_input import STANDARD_INPUT
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import TRANSFER_S, waiting_for

ENGINES = ("docker", "podman")


def names_image(argument: Path) -> bool:
    """A file comes first. A directory does not, because a build context often has its image's name."""
    return argument != STANDARD_INPUT and (argument.is_dir() or not os.path.lexists(argument))


def _with_tag(name: str) -> str:
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def name_in_pods(name: str) -> str:
    """The full name under which a node looks for this image. Podman calls its own builds `localhost/NAME` instead."""
    repository, _, tag = _with_tag(name).rpartition(":")
    return f"{full_repository(repository)}:{tag}"


def save_image(name: str, archive: Path) -> None:
    """Write the image of the first engine that has it. Raises CommandError."""
    if not parse_image(name):
        raise CommandError(f"{name} is neither an archive nor the name of an image: check its spelling")
    tagged = _with_tag(name)  # without one, Docker would save every tag of the repository
    failures = []
    for engine in filter(shutil.which, ENGINES):
        progress(f"reading {tagged} from {engine}")
        with archive.open("wb") as output, waiting_for(f"`{engine} save {tagged}`", f"check `{engine} info`"):
            done = subprocess.run(
                (engine, "save", tagged),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.PIPE,
                timeout=TRANSFER_S,
            )
        if done.returncode == 0:
            return
        failures.append(f"{engine}: {' '.join(done.stderr.decode(errors='replace').split())}")
    reason = "; ".join(failures) or "neither docker nor podman is installed"
    raise CommandError(
        f"{name} is neither a file nor a local image ({reason}): check its name, or build or pull it first"
    )
