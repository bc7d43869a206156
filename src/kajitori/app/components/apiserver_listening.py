"""The messages of an API server that cannot listen, with one process or several."""

import logging

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.addresses import with_port
from kajitori.kit.errors import CommandError

log = logging.getLogger("kajitori.app")


def cannot_listen(record: ClusterRecord, error: OSError) -> CommandError:
    where = with_port(record.listen_addresses[0], record.port)
    return CommandError(f"the API server cannot listen on {where} ({error.strerror}): choose another --port")


def log_missing_socket(layout: Layout, error: OSError) -> None:
    log.info("cannot create the socket %s (%s): the components use TCP", layout.api_socket, error)
