"""Writes the files that are generated from upstream, or checks them. It fetches and builds nothing.

    ./run upstream [SOURCE_TREE [--preview API_TREE]] [--envoy-python PYTHON] [--check]

The `_pb2` modules need no input. `docs/internals/upgrading-kubernetes.md` describes the other files.
"""

import argparse
import json
import re
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from kajitori.upstream.features import Features, using
from kajitori.upstream.release import PREVIEW, RELEASE
from kajitori.upstream.tables import Table, table_path
from tools.harness.cluster import ROOT
from tools.upstream import api_types, messages
from tools.upstream.gates import feature_gates, preview_gates
from tools.upstream.go_source import GoSource
from tools.upstream.internal_types import internal_shapes
from tools.upstream.roles import roles

_VERSION_FILE = "staging/src/k8s.io/component-base/version/base.go"


def tables(tree: Path) -> Iterator[tuple[Path, str]]:
    source = GoSource(tree)
    yield table_path("field_numbers"), _lines(api_types.field_numbers(source), separators=(",", ":"))
    yield table_path("go_shapes"), _lines(api_types.go_shapes(source))
    yield table_path("internal_shapes"), _lines(internal_shapes(source))
    yield table_path("enums"), _lines(api_types.enums(source), indent=" ")
    yield table_path("feature_gates"), _lines(feature_gates(source))
    yield table_path("roles"), roles(tree)


def preview_tables(tree: Path, api: Path) -> Iterator[tuple[Path, str]]:
    """The entries that the next release adds or changes."""
    present, upcoming = GoSource(tree), GoSource(tree, api)
    gates = feature_gates(present)
    makers: dict[Table, tuple[dict[str, Any], Callable[[GoSource], dict[str, Any]]]] = {
        "field_numbers": (api_types.field_numbers(present), api_types.field_numbers),
        "go_shapes": (api_types.go_shapes(present), api_types.go_shapes),
        "feature_gates": (gates, partial(preview_gates, gates)),
    }
    with using(Features(PREVIEW)):
        for name, (before, make) in makers.items():
            changed = {key: entry for key, entry in make(upcoming).items() if before.get(key) != entry}
            yield table_path(name, PREVIEW), _lines(changed)


def _lines(table: dict[str, Any], indent: str = "", separators: tuple[str, str] | None = None) -> str:
    """JSON with one entry per line, for readable diffs."""
    lines = (f"{indent}{json.dumps(name)}: {json.dumps(entry, separators=separators)}" for name, entry in table.items())
    return "{\n" + ",\n".join(lines) + "\n}\n"


def release_of(tree: Path) -> str | None:
    file = tree / _VERSION_FILE
    found = re.search(r'DefaultKubeBinaryVersion = "(.+)"', file.read_text()) if file.is_file() else None
    return found[1] if found else None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tree", metavar="SOURCE_TREE", nargs="?", type=Path, help=f"the source of Kubernetes {RELEASE}")
    parser.add_argument("--preview", metavar="API_TREE", type=Path, help="the module k8s.io/api of the next release")
    parser.add_argument("--envoy-python", metavar="PYTHON", type=Path, help="a Python with the package xds-protos")
    parser.add_argument("--check", action="store_true", help="write nothing; exit with 1 if a file would change")
    arguments = parser.parse_args()
    files: dict[Path, str] = {}
    if arguments.tree:
        if (release := release_of(arguments.tree)) is None:
            parser.error(f"{arguments.tree} is not a Kubernetes source tree: it has no version in {_VERSION_FILE}")
        if release != RELEASE:
            parser.error(f"{arguments.tree} is Kubernetes {release}, not {RELEASE}: first change upstream/release.py")
        files |= dict(tables(arguments.tree))
    if arguments.preview:
        if not arguments.tree or not (arguments.preview / "core/v1/types.go").is_file():
            parser.error("--preview needs SOURCE_TREE, and a checkout of the module k8s.io/api")
        files |= dict(preview_tables(arguments.tree, arguments.preview))
    files |= dict(messages.protobuf_modules())
    files |= dict([messages.envoy_types(arguments.envoy_python)] if arguments.envoy_python else [])
    changed = {path: text for path, text in files.items() if not path.exists() or path.read_text() != text}
    for path, text in changed.items():
        if not arguments.check:
            path.write_text(text)
        print(f"{'outdated' if arguments.check else 'wrote'}: {path.relative_to(ROOT)}")
    print(f"{len(files) - len(changed)} of {len(files)} files were up to date")
    if not arguments.tree:
        print("skipped: the tables, which need SOURCE_TREE")
    if not arguments.preview:
        print("skipped: the tables of the preview, which need --preview")
    if not arguments.envoy_python:
        print("skipped: Envoy's types, which need --envoy-python")
    sys.exit(1 if arguments.check and changed else 0)


if __name__ == "__main__":
    main()
