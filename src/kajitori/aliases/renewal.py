"""The renewal of certificates for a supervisor of the first release, which runs until the cluster is started again with
this one. It expects the names of components that must start again, one on each line.
"""

import sys
import time
from pathlib import Path

from kajitori.cluster.certificates.renewal import renew
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.host.processes import components_of
from kajitori.kit.errors import CommandError


def main() -> None:
    layout = Layout(Path(sys.argv[1]))
    try:
        record, before = require_record(layout), _certificates(layout)
        renew(layout, record, time.time())
        # The components of that release read their certificates only at their start.
        changed = _certificates(layout) != before
        sys.stdout.writelines(f"{component.name}\n" for component in components_of(record) if changed)
    except CommandError as error:
        sys.exit(str(error))


def _certificates(layout: Layout) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in layout.pki.rglob("*.crt")}


if __name__ == "__main__":
    main()
