"""Records what the real Node.js and PostgreSQL do with `programs.txt` and `packages.txt`.

The tests of the playground's engines expect the same. The programs run in order, with one database. A result is the
exit code and the standard output, and for psql also the errors.
"""

import argparse
import os
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.app.playground.linking import installed_packages

PROGRAMS, PACKAGES, RECORDED = (
    Path(__file__).with_name(f"{name}.txt") for name in ("programs", "packages", "recorded")
)
PASSWORD = "example"


def read_sections(path: Path) -> dict[str, str]:
    _, *parts = re.split(r"(?m)^## (.*)\n", path.read_text("utf-8"))
    return dict(zip(parts[::2], parts[1::2], strict=True))


def read_programs() -> dict[str, str]:
    """The sources by their paths. Those below `express4/` find Express 4 there, and all others Express 5."""
    uses = read_sections(PACKAGES).items()
    return read_sections(PROGRAMS) | {f"express{major}/{name}": text for major in (4, 5) for name, text in uses}


def command_for(name: str) -> str:
    return (f"psql -X -f {name} 2>&1" if name.endswith(".sql") else f"node {name}") + '; echo "[exit code $?]"'


@contextmanager
def _real_postgres() -> Iterator[int]:
    """Yields its port on loopback."""
    if not (programs := sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))):
        raise SystemExit("PostgreSQL is missing: ./run packages postgresql")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with TemporaryDirectory() as folder:

        def run(name: str, *arguments: str) -> None:
            command = [str(programs[-1].with_name(name)), "-D", "data", *arguments]
            subprocess.run(command, cwd=folder, user=user, check=True, stdout=subprocess.DEVNULL)

        if user := "nobody" if os.geteuid() == 0 else None:
            shutil.chown(folder, user)
        Path(folder, "password").write_text(PASSWORD)
        run("initdb", "-N", "-U", "postgres", "--pwfile=password", "--auth=scram-sha-256", "--locale=C.UTF-8")
        run("pg_ctl", "start", "-l", "log", "-o", f"-F -h 127.0.0.1 -p {port} -k {folder} -c timezone=UTC")
        try:
            yield port
        finally:
            run("pg_ctl", "stop", "-m", "immediate")


def main(argv: list[str]) -> int:
    argparse.ArgumentParser("compare programs", description=__doc__).parse_args(argv)
    with _real_postgres() as port, TemporaryDirectory() as folder:
        env = {"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "TZ": "UTC", "PGHOST": "127.0.0.1", "PGPORT": str(port)}
        env |= {"PGUSER": "postgres", "PGPASSWORD": PASSWORD}

        def run(line: str) -> str:
            return subprocess.run(["sh", "-c", line], cwd=folder, env=env, capture_output=True, text=True).stdout

        shutil.copytree(installed_packages(), Path(folder, "node_modules"))
        Path(folder, "express4/node_modules").mkdir(parents=True)
        Path(folder, "express4/node_modules/express").symlink_to("../../node_modules/express4")
        Path(folder, "express5").mkdir()
        results = [run('echo "Recorded with Node.js $(node -v) and $(psql -V)."')]
        for name, source in read_programs().items():
            Path(folder, name).write_text(source, "utf-8")
            results.append(f"## {name}\n{run(command_for(name))}")
    RECORDED.write_text("".join(results), "utf-8")
    return 0
