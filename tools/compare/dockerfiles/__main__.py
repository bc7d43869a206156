"""python -m tools.compare.dockerfiles [--reference buildctl|buildx] [--busybox FILE] [--patterns COUNT] [NAME...]

Builds each case of `cases.txt`, and random `.dockerignore` files, with both builders. Requires root, buildah, a running
BuildKit and a static busybox. Exits with 1 if a file or the configuration differs.
"""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from itertools import chain
from pathlib import Path

from kajitori.images.dockerfile.context import Context
from kajitori.images.dockerfile.ignore import read_ignore_file
from tools.compare.dockerfiles.contents import configuration_of, files_of

BASE = """FROM scratch
COPY busybox /bin/
RUN ["/bin/busybox", "--install", "-s", "/bin"]
RUN mkdir -p /etc; mkdir -m 1777 /tmp; echo root:x:0:0::/:/bin/sh > /etc/passwd
ENV BASE=1 PATH=/bin
CMD ["sh"]
"""
CONTEXT = """
mkdir -p d/sub/deep e empty 'sp ace' cmd; echo a > a.txt; echo b > b.txt; echo m > m.md; echo x > d/x.txt; echo h > d/.h
echo y > d/sub/y.go; echo z > d/sub/deep/z.txt; echo e > e/x.txt; echo s > 'sp ace/$f[1]'; echo main > cmd/main.go
echo t > cmd/main_test.go; printf 'one\\ntwo\\n' > secret; echo r > run.sh; ln -s d link; ln -s /a.txt absolute
ln -s ../../a.txt d/up; tar --owner=7 --group=8 -czf t.tgz d; gzip -k m.md; chown -R 1234:1234 .
chmod 4755 run.sh; chmod 750 d; chmod 600 b.txt
"""
MOUNT_POINTS = re.compile(r"(dev|proc|sys|run)(/.*)?|etc(/(hosts|hostname|resolv.conf))?")
"""Both builders leave some of these behind, as empty files and directories."""
NAMES = (
    "d",
    "sub",
    "deep",
    "e",
    "cmd",
    "*",
    "**",
    "*.txt",
    "*.go",
    "**.go",
    "x.txt",
    "?",
    "[a-d]*",
    "[^d]",
    "d**",
    ".",
)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--reference", default="buildctl")
    parser.add_argument("--busybox", default="/bin/busybox")
    parser.add_argument("--patterns", type=int, default=0)
    parser.add_argument("names", nargs="*")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (base := directory / "base").mkdir()
        shutil.copy(given.busybox, base / "busybox")
        (base / "Dockerfile").write_text(BASE)
        if isinstance(output := _build(base, given.reference, "-t", "base:1"), str):
            sys.exit(output)
        differences = 0
        for case, problems in chain(
            _cases(directory, given.reference, given.names), _patterns(directory, given.reference, given.patterns)
        ):
            differences += bool(problems)
            print("\n    ".join((f"{'DIFFERS' if problems else 'same   '} {case}", *problems[:12])), flush=True)
    return int(differences > 0)


def _build(context: Path, builder: str, *options: str) -> Path | str:
    """The archive, or the output of a failed build."""
    state = {"XDG_CACHE_HOME": str(context.parent / "cache"), "KAJITORI_DATA_DIR": str(context.parent / "none")}
    output = context.parent / f"{builder}.tar"
    command = (sys.executable, "-m", "kajitori", "image", "build", ".", f"--builder={builder}", f"--output={output}")
    done = subprocess.run(
        (*command, *options), cwd=context, env=os.environ | state, capture_output=True, text=True, check=False
    )
    return done.stderr if done.returncode else output


def _new_context(directory: Path) -> Path:
    shutil.rmtree(context := directory / "context", ignore_errors=True)
    context.mkdir()
    subprocess.run(("sh", "-ec", CONTEXT), cwd=context, check=True)
    return context


def _cases(directory: Path, reference: str, names: list[str]) -> Iterator[tuple[str, list[str]]]:
    """A case is `=== NAME [OPTION...]` and a Dockerfile. After a line `--- COMMAND`, it is built once more."""
    for case in re.split(r"(?m)^=== ", Path(__file__).with_name("cases.txt").read_text())[1:]:
        head, _, body = case.partition("\n")
        name, *options = head.split()
        if names and name not in names:
            continue
        dockerfile, *commands = re.split(r"(?m)^--- ", body)
        context = _new_context(directory)
        (context / "Dockerfile").write_text(dockerfile)
        for number, command in enumerate(("", *commands)):
            subprocess.run(("sh", "-ec", command), cwd=context, check=True)
            results = [_build(context, builder, "-t", f"{name}:1", *options) for builder in (reference, "buildah")]
            yield f"{name} {number + 1}", list(_differences(name, *results))


def _differences(name: str, expected: Path | str, found: Path | str) -> Iterator[str]:
    if isinstance(expected, Path) and isinstance(found, Path):
        for read in (files_of, configuration_of):
            one, other = read(expected), read(found)
            for key in sorted(one.keys() | other.keys()):
                if one.get(key) != other.get(key) and not MOUNT_POINTS.fullmatch(key):
                    yield f"{key}: {one.get(key)!r} instead became {other.get(key)!r}"
        return
    failures = [isinstance(each, str) for each in (expected, found)]
    if failures != {"invalid": [True, True], "rejected": [False, True]}.get(name.partition("-")[0]):
        yield from (f"{side}: {str(each)[-700:]}" for side, each in (("BuildKit", expected), ("buildah", found)))
    elif not re.search(r"(Dockerfile|ignore):\d+: ", str(found).splitlines()[-1]):
        yield f"the error names no line: {found}"


def _patterns(directory: Path, reference: str, count: int) -> Iterator[tuple[str, list[str]]]:
    context = _new_context(directory)
    (context / "Dockerfile").write_text("FROM scratch\nCOPY . /\n")
    for generator in map(random.Random, range(count)):
        lines = [
            generator.choice(("", "", "/", "!", "!")) + "/".join(generator.choices(NAMES, k=generator.randint(1, 3)))
            for _ in range(generator.randint(2, 7))
        ]
        (file := context / ".dockerignore").write_text("\n".join(lines))
        archive = _build(context, reference, "-t", "patterns:1")
        found = set(Context(context, read_ignore_file(file), directory / "none").below(""))
        yield " ".join(lines), sorted(found ^ files_of(archive).keys()) if isinstance(archive, Path) else [archive]


if __name__ == "__main__":
    sys.exit(main())
