"""Runs `kajitori history KIND/NAME` with the user's kubeconfig."""

from kajitori.api.meta import Object
from kajitori.app.commands.why import query_cluster
from kajitori.cli.interface import CommandError, HistoryQuery, WhyOptions
from kajitori.client.interface import Client
from kajitori.history.objects import object_history
from kajitori.history.reading import NoJournal


def history_of(options: WhyOptions, query: HistoryQuery) -> Object:
    """Raises CommandError."""

    async def ask(client: Client, namespace: str) -> Object:
        try:
            return await object_history(
                client,
                query.kind,
                query.name,
                namespace,
                after=query.since,
                before=query.until + 1 if query.until else 0,
                limit=query.limit,
                with_status=query.with_status,
            )
        except (NoJournal, LookupError) as error:
            raise CommandError(str(error)) from error

    return query_cluster(options, ask)
