"""The members of etcd that a server remembers in its data directory."""

import json

from kajitori.cluster.datadir.layout import Layout


def other_members(layout: Layout) -> list[str]:
    """Return the client addresses of the members on other servers."""
    try:
        members = json.loads(layout.etcd.members.read_text())
    except OSError, ValueError:
        return []
    return [each for each in members if isinstance(each, str)]
