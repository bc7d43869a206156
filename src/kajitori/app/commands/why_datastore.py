"""Explains why `kajitori why` gets no responses: without a quorum of etcd, the API server lets each read wait."""

from contextlib import suppress

from kajitori.client.interface import Client, Disconnected
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import read_record
from kajitori.kit.clock import Clock, within
from kajitori.kit.console import warn
from kajitori.why.questions import ReadFailed

PATIENCE_S = 2.0
"""Most questions are answered within this time, and so cost no check."""
CHECK_LIMIT_S, CHECK_EVERY_S = 6.0, 10.0


async def watch_datastore(client: Client, layout: Layout | None, clock: Clock) -> None:
    """Runs until cancelled. Raises ReadFailed if the etcd of the cluster on this machine has no quorum. Of any other
    cluster, only the API server's check is known, which also fails if etcd is slow, so that is a warning."""
    await clock.sleep(PATIENCE_S)
    runs_etcd = layout is not None and (record := read_record(layout)) is not None and record.runs_etcd
    has_warned = False
    while True:
        if layout is not None and runs_etcd:
            await _require_quorum(layout, clock)
        elif not has_warned and await _fails_etcd_check(client, clock):
            warn(
                "the API server gets no response from etcd, which may have no quorum: see `kajitori status` on a server"
            )
            has_warned = True
        await clock.sleep(CHECK_EVERY_S)


async def _require_quorum(layout: Layout, clock: Clock) -> None:
    from kajitori.cluster.etcd.cluster import has_quorum  # slow to import
    from kajitori.cluster.etcd.member import known_members

    with suppress(TimeoutError):
        if await within(clock, CHECK_LIMIT_S, has_quorum(layout, clock, known_members(layout))):
            return
    raise ReadFailed(
        "the state is unknown, because etcd has no quorum: most of its members must run and reach each other; "
        "`kajitori status` shows which do not"
    )


async def _fails_etcd_check(client: Client, clock: Clock) -> bool:
    try:
        _, _, body = await within(clock, CHECK_LIMIT_S, client.raw("GET", "/readyz"))
    except TimeoutError, Disconnected:
        return False
    return b"[-]etcd" in body
